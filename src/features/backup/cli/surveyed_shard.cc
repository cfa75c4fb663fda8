#include "features/backup/cli/surveyed_shard.h"

#include <fmt/format.h>
#include <openssl/rand.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "base/text/encodings.h"
#include "disk/stream_files.h"
#include "resp/refusal.h"
#include "server/routing/members.h"

namespace metastore::backup {
namespace {

constexpr std::string_view kHoldMs = "30000";
constexpr auto kBusyPause = std::chrono::milliseconds(20);
constexpr auto kBusyPatience = std::chrono::seconds(20);

bool IsTransient(const Status& status) {
  return status.code() == Code::kReply &&
         resp::Refusal::OfRemote(status).row().retry == resp::Retry::kLater;
}

}  // namespace

Result<resp::Value> SurveyedShard::Call(client::Client::ArgList args) const {
  const auto deadline = std::chrono::steady_clock::now() + kBusyPatience;
  Result<resp::Value> reply = client->Call(args);
  while (IsTransient(reply.status()) && std::chrono::steady_clock::now() < deadline &&
         !WasInterrupted()) {
    std::this_thread::sleep_for(kBusyPause);
    reply = client->Call(args);
  }
  if (reply.code() != Code::kReply) return reply;
  return Status(Code::kReply, client->endpoint().Name() + " replied: " + reply.status().message());
}

Status SurveyedShard::Refresh() {
  const Result<resp::Value> reply = Call({"ARCHIVE", "SURVEY"});
  if (!reply.ok()) return reply.status();
  const std::string name = client->endpoint().Name();
  if (reply->text.empty()) return {Code::kNotFound, name + " is not a member of a shard"};
  std::optional<Survey> decoded = Survey::Decode(reply->text);
  if (!decoded) return Status::InvalidArgument(name + " runs another version; use its binary");
  survey = std::move(*decoded);
  return Status::Ok();
}

Result<SurveyedShard> SurveyedShard::Open(const client::Endpoint& endpoint) {
  Result<std::unique_ptr<client::Client>> connected = client::Client::Connect(endpoint);
  if (!connected.ok()) return connected.status();
  SurveyedShard shard{std::move(*connected)};
  RETURN_IF_ERROR(shard.Refresh());
  return shard;
}

Result<SurveyedShard> SurveyedShard::Reach(const shards::ShardMap& map, shards::ShardId id,
                                           const client::Endpoint& like) {
  std::string causes;
  for (const client::Endpoint& endpoint : server::MembersLike(map.Find(id)->topology, like)) {
    Result<SurveyedShard> shard = Open(endpoint);
    if (!shard.ok()) {
      causes += "\n  " + shard.status().message();
    } else if (shard->survey.id() != id || shard->survey.map.cluster != map.cluster) {
      causes += "\n  " + endpoint.Name() + " belongs to another shard or cluster";
    } else if (shard->survey.map.detached) {
      causes += "\n  " + endpoint.Name() + " is detached; run metaStore shard attach for it";
    } else {
      return shard;
    }
  }
  return Status(Code::kUnavailable, fmt::format("no member of shard {} answers:{}", id, causes));
}

Status ReachOthers(const client::Endpoint& like, SurveyedShards* reached, const LeftOut& except) {
  for (size_t before = 0; before != reached->size();) {
    before = reached->size();
    Surveys attached = SurveysOf(*reached);
    std::erase_if(attached, [](const auto& shard) { return shard.second.map.detached; });
    if (attached.empty()) break;
    const shards::ShardMap map = MergedMap(attached);
    for (const shards::ShardId id : ShardsWithData(map)) {
      if (reached->contains(id) || except.contains(id)) continue;
      Result<SurveyedShard> shard = SurveyedShard::Reach(map, id, like);
      if (!shard.ok()) return shard.status();
      reached->emplace(id, std::move(*shard));
    }
  }
  return Status::Ok();
}

Surveys SurveysOf(const SurveyedShards& reached) {
  Surveys surveys;
  for (const auto& [id, shard] : reached) surveys.emplace(id, shard.survey);
  return surveys;
}

MoveHold::MoveHold(const SurveyedShards* held) : held_(held), id_(RandomHex(16)) {}

Status MoveHold::Begin() {
  is_begun_ = true;
  for (const auto& [id, shard] : *held_) {
    if (shard.survey.map.detached) continue;
    RETURN_IF_ERROR(shard.Call({"ARCHIVE", "HOLD", id_, kHoldMs}).status());
  }
  return Status::Ok();
}

void MoveHold::End() {
  if (!std::exchange(is_begun_, false)) return;
  for (const auto& [id, shard] : *held_) {
    // After a failure, the hold ends at its deadline.
    if (!shard.survey.map.detached) (void)shard.Call({"ARCHIVE", "HOLD", id_, "0"});
  }
}

std::string RandomHex(size_t digits) {
  std::vector<unsigned char> bytes(digits / 2);
  CHECK_EQ(RAND_bytes(bytes.data(), static_cast<int>(bytes.size())), 1);
  return EncodeHex(bytes);
}

}  // namespace metastore::backup
