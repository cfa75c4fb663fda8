#include "features/migration/cli/transfer/shard_layout.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <thread>

#include "client/server_info.h"
#include "disk/stream_files.h"
#include "resp/refusal.h"
#include "server/routing/members.h"

namespace metastore::migration {
namespace {

using shards::ShardMap;

constexpr int kMaxConfirmations = 50;
constexpr std::chrono::milliseconds kConfirmationPause(100);

// Empty if the node lacks the field, or denies the user INFO.
Result<std::string> AskShardField(client::Client* node, std::string_view name) {
  const Result<resp::Value> info = node->Call({"INFO", "shards"});
  if (info.code() == Code::kReply) return std::string();
  RETURN_IF_ERROR(info.status());
  return std::string(client::InfoField(info->text, name));
}

// A node that denies the user SHARD MAP may well have no shards. If it denies INFO too, IMPORT and
// SYNC still reveal that slots are missing.
Status CheckUnsharded(client::Client* node, const std::string& refusal) {
  const Result<std::string> count = AskShardField(node, "shard_count");
  if (!count.ok() || count->empty() || *count == "1") return count.status();
  return {Code::kReply, fmt::format("{} is in one of {} shards, and refused SHARD MAP: {}",
                                    node->endpoint().Name(), *count, refusal)};
}

Result<std::optional<ShardMap>> AskMap(client::Client* node) {
  const Result<resp::Value> reply = node->Call({"SHARD", "MAP"});
  RETURN_IF_ERROR(reply.code() == Code::kReply ? CheckUnsharded(node, reply.status().message())
                                               : reply.status());
  if (!reply.ok() || reply->IsNull()) return std::optional<ShardMap>();
  std::optional<ShardMap> map = ShardMap::Decode(reply->text);
  if (map) return map;
  return Status::InvalidArgument("cannot read the shard map of " + node->endpoint().Name() +
                                 "; use the binary of that node");
}

std::vector<shards::OwnedRange> RangesOf(const ShardMap& map, shards::ShardId shard) {
  std::vector<shards::OwnedRange> ranges = map.owners;
  std::erase_if(ranges, [shard](const auto& range) { return range.owner.shard != shard; });
  return ranges;
}

Status ConfirmGroup(const ShardLayout::Group& group, const ShardMap& expected) {
  client::Remote remote(group.members);
  const auto node = remote.Connect(WasInterrupted);
  RETURN_IF_ERROR(node.status());
  // A linearizable read first, because the map of a follower may be behind.
  const Status current = (*node)->Call({"DBSIZE"}).status();
  if (resp::Refusal::OfRemote(current).cause != resp::Cause::kNoPermission)
    RETURN_IF_ERROR(current);
  const Result<std::optional<ShardMap>> map = AskMap(*node);
  RETURN_IF_ERROR(map.status());
  const std::optional<ShardMap>& own = *map;
  if (!own || own->cluster != expected.cluster || own->own != group.id) {
    return Status::InvalidArgument(remote.name() + " is not one of its nodes");
  }
  // Its map can name it as the owner of slots whose keys it still hides.
  const Result<std::string> incoming = AskShardField(*node, "shard_incoming");
  RETURN_IF_ERROR(incoming.status());
  const bool is_prepared = incoming->find("prepared=1") != std::string::npos;
  if (!is_prepared && RangesOf(*own, group.id) == RangesOf(expected, group.id)) return Status::Ok();
  return {Code::kBusy, "slots have moved meanwhile; try again when the moves have ended"};
}

}  // namespace

ShardLayout::ShardLayout(std::vector<client::Endpoint> members)
    : groups_{{shards::kFirstShard, SlotSet::All(), std::move(members)}} {}

Result<ShardLayout> ShardLayout::Ask(client::Client* node) {
  Result<std::optional<ShardMap>> map = AskMap(node);
  RETURN_IF_ERROR(map.status());
  if (!*map) return ShardLayout({node->endpoint()});
  // The addresses in its map may be those of the cluster that the backup was taken from.
  if ((*map)->detached) {
    return Status::InvalidArgument(node->endpoint().Name() +
                                   " was restored, and is not attached to the other shards yet");
  }
  ShardLayout layout;
  layout.map_ = std::move(**map);
  for (const shards::Shard& shard : layout.map_.shards) {
    const SlotSet slots = layout.map_.SlotsOf(shard.id);
    if (slots.empty() && shard.status != shards::ShardStatus::kActive) continue;
    std::vector<client::Endpoint> addresses = server::MembersLike(shard.topology, node->endpoint());
    // The node that was asked is known to be reachable, so it precedes even its leader.
    if (shard.id == layout.map_.own) addresses.insert(addresses.begin(), node->endpoint());
    if (addresses.empty()) {
      return Status::IoError(fmt::format("no address of shard {} is known", shard.id));
    }
    layout.groups_.push_back({shard.id, slots, std::move(addresses)});
  }
  return layout;
}

Result<ShardLayout> ShardLayout::AskConfirmed(client::Client* node) {
  for (int attempt = 1;; ++attempt, std::this_thread::sleep_for(kConfirmationPause)) {
    Result<ShardLayout> layout = Ask(node);
    const Status confirmed = layout.ok() ? layout->Confirm() : layout.status();
    if (confirmed.ok()) return layout;
    if (confirmed.code() != Code::kBusy || attempt == kMaxConfirmations) return confirmed;
  }
}

Status ShardLayout::Confirm() const {
  if (!has_map()) return Status::Ok();
  for (const Group& group : groups_) {
    const Status status = ConfirmGroup(group, map_);
    if (status.ok()) continue;
    return {status.code(), fmt::format("shard {}: {}", group.id, status.message())};
  }
  return Status::Ok();
}

Status ShardLayout::CheckNoPendingMoves() const {
  const auto is_done = [this](const auto& order) { return map_.Pending(order).empty(); };
  if (std::ranges::all_of(map_.orders, is_done)) return Status::Ok();
  return Status::InvalidArgument(
      "slots are being moved between shards, which excludes an import; wait for that, or run SHARD "
      "CANCEL");
}

}  // namespace metastore::migration
