#include "server/routing/known_slots.h"

#include <fmt/format.h>

#include <algorithm>

#include "commands/core/errors.h"
#include "machine/routing/gate.h"
#include "resp/refusal.h"
#include "server/session/open_transactions.h"

namespace metastore::server {
namespace {

// Every member accepts its shard's commands, so another one stands in for an unknown leader.
const replica::TopologyNode* NodeToAsk(const replica::Topology& topology) {
  if (const replica::TopologyNode* leader = FindNode(topology, topology.leader)) return leader;
  const auto up = std::ranges::find(topology.nodes, false, &replica::TopologyNode::down);
  return up == topology.nodes.end() ? nullptr : &*up;
}

}  // namespace

KnownSlots::KnownSlots(const engine::Interest& node)
    : published_(shards::PublishedOf(node)), stream_(node.Shared<routing::StreamKey>()) {
  Reload();
}

void KnownSlots::Reload() {
  version_ = published_.version() + stream_.version();
  states_ = published_.states();
  // A joining group has its map a moment before its slot states.
  has_map_ = published_.map() != nullptr && states_ != nullptr;
  stream_key_ = stream_.Get();
}

routing::Demand KnownSlots::DemandOf(const Session& session, const Command& command,
                                     commands::Args args) const {
  routing::Demand demand = NewDemand();
  // HTTP watches the name of a route only for the sake of a linearizable read, on any shard.
  if (session.kind() == SessionKind::kHttp && (command.spec->flags & commands::kWatches) != 0 &&
      args[1].starts_with("/-/")) {
    return demand;
  }
  if ((command.spec->flags & commands::kExecutes) == 0 || !OpenTransactions::IsOpen(session)) {
    demand.Add(*command.spec, args);
    return demand;
  }
  const Transaction& transaction = *session.transaction;
  if (transaction.broken()) return demand;
  for (const replica::WatchedKey& watched : transaction.watched()) demand.AddWatched(watched.key);
  for (size_t i = 0; i < transaction.size(); ++i) {
    const Transaction::Queued queued = transaction.at(i);
    if (queued.kind != Transaction::Kind::kRefused) demand.Add(*queued.command->spec, queued.args);
  }
  return demand;
}

// The map is not copied at Refresh, because it has to be as new as the View that led here.
Status KnownSlots::Redirect(const Session& session, int slot) const {
  const std::shared_ptr<const shards::ShardMap> map = published_.map();
  const shards::Shard* owner = map == nullptr ? nullptr : map->Find(map->OwnerOf(slot).shard);
  const replica::TopologyNode* node = owner == nullptr ? nullptr : NodeToAsk(owner->topology);
  if (node == nullptr) return resp::kSlotNotServed.ToStatus();
  return commands::errors::Custom(
      fmt::format("MOVED {} {}:{}", slot, node->host, node->PortFor(session.identity.by_tls)));
}

Status KnownSlots::CheckRead(const engine::SlotStates& states, const Session& session,
                             const Command& command, commands::Args args) const {
  const routing::Demand demand = DemandOf(session, command, args);
  const routing::Verdict verdict = demand.Judge(states);
  if (verdict == routing::Verdict::kRefused) return demand.Refusal();
  // A slot that is prepared now was owned when the read arrived. Its present owner either serves
  // the read, or sends the client back to be held.
  const int slot = demand.slot();
  if (slot < 0 || engine::IsReadable(states.Of(slot))) return Status::Ok();
  return Redirect(session, slot);
}

}  // namespace metastore::server
