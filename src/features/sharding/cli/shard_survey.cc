// Extends the survey of `metaStore doctor` to the members of the other shards.
#include <algorithm>
#include <chrono>
#include <thread>

#include "base/parse.h"
#include "features/sharding/cli/shard_checks.h"

namespace metastore::sharding {
namespace {

constexpr std::string_view kShardMemberPrefix = "shard_member_";
constexpr auto kMapPatience = std::chrono::seconds(5);
constexpr auto kMapPollInterval = std::chrono::milliseconds(100);

// field := kShardMemberPrefix shard '_' id
void AddOtherShards(const doctor::Node& asked, std::vector<doctor::Node>* nodes) {
  for (const auto& [field, announced] : asked.fields) {
    if (!field.starts_with(kShardMemberPrefix)) continue;
    const std::vector<std::string> ids = SplitAtAny(field.substr(kShardMemberPrefix.size()), "_");
    int64_t shard = 0;
    if (ids.size() != 2 || !ParseInt64(ids[0], &shard)) continue;
    Result<doctor::Node> member = doctor::ExamineMember(ids[1], announced, asked.endpoint);
    if (member.ok() && member->shard != shard) {
      member = Status::IoError("the node at " + member->address + " does not belong to this shard");
    }
    nodes->push_back(doctor::Listed(member, ids[1], shard));
  }
}

// Maps differ briefly after every move, so a node gets some time to reach the newest that was seen.
void FindStaleMaps(std::vector<doctor::Node>* nodes) {
  int64_t newest = 0;
  for (const doctor::Node& node : *nodes) newest = std::max(newest, node.Number(kMapProgress));
  const auto deadline = std::chrono::steady_clock::now() + kMapPatience;
  for (doctor::Node& node : *nodes) {
    if (!node.error.empty() || node.Number(kMapProgress) == newest) continue;
    while (!node.has_stale_map && doctor::Rediagnose(node).Number(kMapProgress) < newest) {
      node.has_stale_map = std::chrono::steady_clock::now() > deadline;
      std::this_thread::sleep_for(kMapPollInterval);
    }
  }
}

}  // namespace

void SurveyShards(const doctor::Node& asked, std::vector<doctor::Node>* nodes) {
  AddOtherShards(asked, nodes);
  FindStaleMaps(nodes);
}

}  // namespace metastore::sharding
