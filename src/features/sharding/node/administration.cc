#include "features/sharding/node/administration.h"

#include <fmt/format.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <tuple>
#include <vector>

#include "base/log.h"
#include "base/text/encodings.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "features/sharding/node/gossip.h"
#include "features/sharding/node/messages.h"
#include "features/sharding/state/cluster_name.h"
#include "features/sharding/state/directory.h"
#include "features/sharding/state/directory_edits.h"
#include "features/sharding/state/link_secret.h"
#include "machine/shards/copy.h"
#include "machine/shards/items.h"
#include "machine/shards/participant.h"
#include "machine/shards/published.h"

namespace metastore::sharding {
namespace {

// As long as the IDs of Redis Cluster.
std::string RandomName() {
  std::array<unsigned char, replica::kNodeNameSize / 2> bytes{};
  CHECK_EQ(RAND_bytes(bytes.data(), bytes.size()), 1);
  return EncodeHex(bytes);
}

template <class... Fields>
Result<std::string> AskDirectory(Port& port, ShardId shard, DirectoryRequest request,
                                 const Fields&... fields) {
  const std::shared_ptr<const shards::ShardMap> map = shards::PublishedOf(port.interest()).map();
  if (map != nullptr && map->detached) return Detached();
  return port.Call(shard,
                   MessageFor(shards::kDirectoryItem, shards::EncodeFields(request, fields...)));
}

// Afterwards this node shows the change too, unless its own shard has no quorum.
template <class... Fields>
Result<shards::ShardMap> ChangeDirectory(Port& port, DirectoryRequest request,
                                         const Fields&... fields) {
  const Result<std::string> reply = AskDirectory(port, shards::kFirstShard, request, fields...);
  RETURN_IF_ERROR(reply.status());
  const std::optional<shards::ShardMap> map = shards::ShardMap::Decode(*reply);
  if (!map) return shards::Malformed();
  std::ignore = LearnFrom(port, *map);
  return *map;
}

// The first shard's map as of now.
Result<shards::ShardMap> ReadDirectory(Port& port) {
  const Result<std::unique_ptr<engine::View>> view = port.Read();
  RETURN_IF_ERROR(view.status());
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(**view);
  if (!map) return NotSharded();
  if (map->detached) return Detached();
  if (map->own != shards::kFirstShard) return shards::Refusal("send this command to shard 0");
  return *map;
}

Result<shards::ShardStatus> StatusIn(const Result<shards::ShardMap>& map, ShardId id) {
  RETURN_IF_ERROR(map.status());
  const shards::Shard* const shard = map->Find(id);
  if (shard == nullptr) return shards::Refusal(fmt::format("there is no shard {}", id));
  return shard->status;
}

}  // namespace

Result<std::string> DescribeCandidate(Port& port) {
  const Result<std::unique_ptr<engine::View>> view = port.Read();
  RETURN_IF_ERROR(view.status());
  RETURN_IF_ERROR(CheckMayJoin(**view));
  std::string record;
  (*view)->Get(engine::Family::kSystem, engine::kTopologyKey, &record);
  const std::optional<replica::Topology> topology = replica::DecodeTopology(record);
  if (!topology || topology->nodes.empty()) {
    return shards::NotYet("no member of the new group has announced its address yet");
  }
  return record;
}

Result<std::string> RegisterShard(Port& port, std::string_view candidate) {
  return AskDirectory(port, shards::kFirstShard, DirectoryRequest::kRegister,
                      NewClusterName(*port.Peek(), RandomName()), RandomName(), RandomName(),
                      RandomName(), candidate);
}

void RecallCluster(Port& port, std::string_view name) {
  if (!HasForgottenCluster(*port.Peek(), name)) return;
  const Result<std::string> detached =
      port.Propose(shards::kDirectoryItem, shards::EncodeFields(DirectoryRequest::kRecall, name));
  if (detached.code() == Code::kReply && !HasForgottenCluster(*port.Peek(), name)) return;
  log::error("this group was rolled back to before its first shard add, and {}",
             detached.ok() ? "is now detached; run metaStore shard attach"
                           : "must be stopped: " + detached.status().message());
}

Status JoinCluster(Port& port, std::string_view map) {
  return port.Propose(shards::kDirectoryItem, shards::EncodeFields(DirectoryRequest::kJoin, map))
      .status();
}

Status ActivateShard(Port& port, ShardId id) {
  const Result<shards::ShardStatus> status = StatusIn(ReadDirectory(port), id);
  RETURN_IF_ERROR(status.status());
  if (*status == shards::ShardStatus::kJoining) {
    std::string requirements;
    const std::unique_ptr<engine::View> view = port.Peek();
    for (const shards::Participant* participant : shards::ParticipantsOf(replica::Features())) {
      const std::string required = participant->Requirements(*view);
      if (!required.empty()) PutFields(&requirements, participant->tag(), required);
    }
    RETURN_IF_ERROR(port.Call(id, MessageFor(Method::kCheckJoined, requirements)).status());
  }
  RETURN_IF_ERROR(ChangeDirectory(port, DirectoryRequest::kActivate, id).status());
  return ReconcileWith(port, id);
}

Result<std::string> AnswerCheckJoined(Port& port, std::string_view requirements) {
  if (const Status reached = ReconcileWith(port, shards::kFirstShard); !reached.ok()) {
    return shards::NotYet("from the new shard, " + reached.message());
  }
  const Result<std::unique_ptr<engine::View>> view = port.Read();
  RETURN_IF_ERROR(view.status());
  if (!shards::ReadHoldings(**view).has_code) {
    return shards::NotYet("the new shard is still copying users, functions and scripts");
  }
  const std::vector<shards::Participant*> participants =
      shards::ParticipantsOf(replica::Features());
  while (!requirements.empty()) {
    uint8_t tag = 0;
    std::string_view required;
    if (!TakeFields(&requirements, tag, required)) return shards::Malformed();
    const auto found = std::ranges::find(participants, tag, &shards::Participant::tag);
    if (found == participants.end()) return shards::Refusal("the new shard runs an older version");
    const Status met = (*found)->CheckRequirements(**view, required);
    if (!met.ok()) return shards::NotYet(met.message());
  }
  return std::string();
}

Result<uint64_t> OrderMove(Port& port, const SlotSet& slots, ShardId to) {
  const Result<shards::ShardMap> map =
      ChangeDirectory(port, DirectoryRequest::kOrder, to, slots.Encode());
  RETURN_IF_ERROR(map.status());
  const bool is_listed = !map->orders.empty() && slots.ContainsAll(map->orders.back().slots);
  return is_listed ? map->orders.back().id : map->directory_version;
}

Status CancelOrders(Port& port, uint64_t id) {
  return ChangeDirectory(port, DirectoryRequest::kCancel, id).status();
}

Status LetShardLeave(Port& port, ShardId id) {
  return ChangeDirectory(port, DirectoryRequest::kLeave, id).status();
}

Status GiveUpShard(Port& port, ShardId id) {
  return ChangeDirectory(port, DirectoryRequest::kGiveUp, id).status();
}

Status MeetShard(Port& port, std::string_view map) {
  const std::optional<shards::ShardMap> other = shards::ShardMap::Decode(map);
  const std::shared_ptr<const shards::ShardMap> own = shards::PublishedOf(port.interest()).map();
  if (!other || own == nullptr || other->detached || other->cluster != own->cluster) {
    return shards::Refusal("the two groups are not attached shards of one cluster");
  }
  RETURN_IF_ERROR(LearnFrom(port, *other));
  const Status reached = ReconcileWith(port, other->own);
  return reached.ok() ? reached : shards::NotYet(reached.message());
}

Status RemoveShard(Port& port, ShardId id) {
  const Result<shards::ShardMap> map = ReadDirectory(port);
  const Result<shards::ShardStatus> status = StatusIn(map, id);
  if (!status.ok() || *status == shards::ShardStatus::kRemoved) return status.status();
  if (*status == shards::ShardStatus::kJoining) {
    return ChangeDirectory(port, DirectoryRequest::kAbandon, id).status();
  }
  const Result<std::string> confirmed =
      AskDirectory(port, id, DirectoryRequest::kConfirmEmpty, EncodeWithoutSecret(*map));
  RETURN_IF_ERROR(confirmed.status());
  RETURN_IF_ERROR(ChangeDirectory(port, DirectoryRequest::kRemove, *confirmed).status());
  // It would also learn of its removal by itself.
  std::ignore = ReconcileWith(port, id);
  return Status::Ok();
}

Result<std::string> ReadLinkSecret(Port& port) {
  const Result<std::unique_ptr<engine::View>> view = port.Read();
  RETURN_IF_ERROR(view.status());
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(**view);
  if (!map) return NotSharded();
  if (map->detached) return Detached();
  return map->secret;
}

Result<std::string> ChangeLinkSecret(Port& port, std::string_view request) {
  RETURN_IF_ERROR(ReadLinkSecret(port).status());
  return port.Propose(kLinkSecretItem, request);
}

}  // namespace metastore::sharding
