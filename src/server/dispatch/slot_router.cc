#include "server/dispatch/slot_router.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "commands/core/errors.h"
#include "commands/slots/strict_rules.h"
#include "config/config.h"
#include "machine/prefix.h"
#include "machine/routing/gate.h"
#include "machine/shards/removed_shard.h"
#include "replica/patience.h"
#include "resp/refusal.h"
#include "server/session/open_transactions.h"

namespace metastore::server {
namespace {

using commands::Args;
using routing::Verdict;

constexpr resp::Refusal kNoShardMap = {
    resp::Cause::kClusterDown, "this group has cluster-slots assigned and is not a shard",
    "add a new group with 'metaStore shard add', or restore one that has lost its data"};

Status Wait() { return Status(Code::kBusy); }

bool IsQueued(const Session& session, const Command& command) {
  return OpenTransactions::IsOpen(session) &&
         (command.spec->flags & (commands::kExecutes | commands::kNeverQueued)) == 0;
}

// `cluster-enabled` alone refuses only the writes that put keys where SELECT cannot reach them.
Status CheckDatabases(const Command& command, Args args) {
  const commands::CommandSpec* spec = command.spec;
  if (replica::IsPrefix(*spec)) spec = replica::SkipPrefixes(&args, FindCommandSpec);
  return spec->handler.write != nullptr ? commands::CheckOneGroup(*spec, args) : Status::Ok();
}

// Of the Pub/Sub commands, only those that unsubscribe or inspect work on a shard that is cut off.
Status CheckMessaging(Server& server, const Command& command) {
  if ((command.spec->flags & commands::kPubsub) == 0 || command.spec->arity == -1 ||
      command.parent != nullptr ||
      !shards::IsCutOff(shards::PublishedOf(server.replica().interest()).map().get())) {
    return Status::Ok();
  }
  return resp::Refusal{resp::Cause::kClusterDown,
                       "this shard is removed or detached, and relays no messages",
                       "use another shard"}
      .ToStatus();
}

// Several cluster clients stay with a master that is cut off until they are redirected. The node
// does not know its successor, but any other member serves its slots. The write would fail here
// anyway, so a plain client only gets another error.
Status SendAway(Server& server, Session* session, const routing::Demand& demand) {
  if (!demand.writes() || demand.slot() < 0 || session->kind() != SessionKind::kResp ||
      session->replies.has_slots() || session->pipeline.in_write_pipeline()) {
    return Status::Ok();
  }
  const replica::ReplicaInfo info = server.replica().Info();
  if (info.leader != raft::kNoNode || info.cluster->topology.leader != info.id) return Status::Ok();
  std::vector<replica::TopologyNode> others = info.cluster->topology.nodes;
  std::erase_if(others, [&](const auto& node) { return node.down || node.id == info.id; });
  if (others.empty()) return Status::Ok();
  // It takes turns, because one of them may have failed since.
  const replica::TopologyNode& other = others[server.uptime_s() % others.size()];
  session->pipeline.RefuseWritesAfterRedirect();
  return commands::errors::Custom("MOVED " + std::to_string(demand.slot()) + " " + other.host +
                                  ":" + std::to_string(other.PortFor(session->identity.by_tls)));
}

}  // namespace

SlotRouter::SlotRouter(Server* server, const Settings* settings, const TurnClock* turn,
                       Batches* batches, PubSub* pubsub, std::function<uint64_t()> request_read)
    : server_(server),
      settings_(settings),
      turn_(turn),
      batches_(batches),
      pubsub_(pubsub),
      violations_(server->replica().interest().Shared<commands::StrictViolations>()),
      slots_(server->replica().interest()),
      catch_up_(&server->replica(), std::move(request_read)),
      held_(&slots_, batches) {}

Status SlotRouter::Route(Session* session, const Command& command, Args args) {
  Status status = Decide(session, command, args);
  if (status.code() == Code::kBusy) {
    stalled_[session].changes = changes_;
  } else if (!stalled_.empty()) {
    stalled_.erase(session);
  }
  return status;
}

bool SlotRouter::UsesData(const Session& session, const Command& command, Args args) const {
  return (command.spec->flags & (commands::kWrite | commands::kRunsScript)) != 0 ||
         slots_.DemandOf(session, command, args).slot() != routing::kNoSlot;
}

Status SlotRouter::Decide(Session* session, const Command& command, Args args) {
  if (settings_->needs_shard_map && !slots_.has_map() && UsesData(*session, command, args)) {
    if (!HasCaughtUp(session)) return Wait();
    slots_.Refresh();
    if (!slots_.has_map()) return kNoShardMap.ToStatus();
  }
  if (server_->was_cut_off && settings_->cluster_enabled) [[unlikely]] {
    RETURN_IF_ERROR(SendAway(*server_, session, slots_.DemandOf(*session, command, args)));
  }
  if (!slots_.has_map()) RETURN_IF_ERROR(redirects_.Check(session, command, args));
  if (slots_.states() == nullptr && held_.empty()) {
    return settings_->cluster_enabled ? CheckDatabases(command, args) : Status::Ok();
  }
  // The token of a transaction decides only if none of its commands has a key.
  if (replica::IsOnce(*command.spec) && IsQueued(*session, command)) return Status::Ok();
  const routing::Demand demand = slots_.DemandOf(*session, command, args);
  if (!held_.empty() && held_.Blocks(*session, demand.writes())) return Wait();
  const auto judge = [&](const engine::SlotStates* states) {
    return states == nullptr ? Verdict::kRun : demand.Judge(*states);
  };
  Verdict verdict = judge(slots_.states());
  if (verdict == Verdict::kMoved || verdict == Verdict::kRefused) {
    // A node that lags could send the client back to the shard that has sent it here.
    if (!HasCaughtUp(session)) return Wait();
    verdict = judge(engine::SlotStatesOf(*server_->replica().NewView()));
  }
  switch (verdict) {
    case Verdict::kRun:
      return CheckMessaging(*server_, command);
    case Verdict::kHold:
      return IsQueued(*session, command) ? Status::Ok() : AwaitDecision(*session);
    case Verdict::kMoved:
      return slots_.Redirect(*session, demand.slot());
    case Verdict::kRefused:
      return demand.Refusal();
  }
  return Status::Ok();
}

// One request covers the whole pipeline that the session had received when it joined.
bool SlotRouter::HasCaughtUp(Session* session) {
  const uint64_t bytes_in = session->usage.bytes_in;
  if (bytes_in != 0 && session->pipeline.HasCaughtUp(bytes_in)) return true;
  if (server_->replica().MayReadNow()) return true;
  Stall& stall = stalled_[session];
  if (stall.catch_up == 0) {
    stall.catch_up = catch_up_.Join();
    stall.bytes_in = bytes_in;
  }
  if (!catch_up_.IsOver(stall.catch_up)) return false;
  session->pipeline.OnCaughtUp(stall.bytes_in);
  return true;
}

Status SlotRouter::AwaitDecision(const Session& session) {
  if (timed_out_.contains(&session)) return resp::kMoveUndecided.ToStatus();
  int64_t& deadline_ns = stalled_[&session].deadline_ns;
  deadline_ns = std::min(deadline_ns, TimeoutFromNow());
  return Wait();
}

int64_t SlotRouter::TimeoutFromNow() const {
  return turn_->boot_ns() +
         replica::PatienceNs(server_->replica(), settings_->request_timeout_ms * 1'000'000);
}

bool SlotRouter::Stalls(const Session& session) const {
  const auto stall = stalled_.find(&session);
  return stall != stalled_.end() && stall->second.changes == changes_;
}

void SlotRouter::CountViolation(const Session& session, const Command& command, Args args) {
  if (slots_.states() != nullptr || IsQueued(session, command)) return;
  if (slots_.DemandOf(session, command, args).breaks_rules()) {
    violations_.count.fetch_add(1, std::memory_order_relaxed);
  }
}

void SlotRouter::Hold(Batches::Target&& target, std::string_view item, int64_t since_ns) {
  held_.Add(std::move(target), item, since_ns, TimeoutFromNow());
}

void SlotRouter::Close(const Session& session) {
  stalled_.erase(&session);
  timed_out_.erase(&session);
  redirects_.Close(session);
}

void SlotRouter::Refresh() {
  active_ |= settings_->cluster_enabled;
  slots_.Refresh();
  if (slots_.version() == seen_version_) return;
  seen_version_ = slots_.version();
  timed_out_.clear();
  ++changes_;
  active_ |= slots_.states() != nullptr;
  // Before that, a member may be too old to know rounds.
  if (slots_.states() != nullptr && !batches_->has_round()) batches_->BeginRound();
}

void SlotRouter::EndOfTurn() {
  Refresh();
  if (!active_) return;
  redirects_.EndOfTurn();
  const int64_t now_ns = turn_->boot_ns();
  if (catch_up_.EndOfTurn(now_ns)) ++changes_;
  if (held_.EndOfTurn(now_ns)) ++changes_;
  for (auto& [session, stall] : stalled_) {
    if (stall.deadline_ns > now_ns) continue;
    stall.deadline_ns = INT64_MAX;
    timed_out_.insert(session);
    ++changes_;
  }
}

int64_t SlotRouter::next_deadline_ns() const {
  int64_t next_ns = std::min(catch_up_.deadline_ns(), held_.deadline_ns());
  for (const auto& [session, stall] : stalled_) next_ns = std::min(next_ns, stall.deadline_ns);
  return next_ns;
}

void SlotRouter::Handle(const replica::ReadPermission& permission) {
  if (catch_up_.Handle(permission, turn_->boot_ns())) ++changes_;
}

size_t SlotRouter::Handle(const engine::Event& event) {
  if (event.kind != engine::EventKind::kSlotStates) return 0;
  Refresh();
  const engine::SlotStates* const states = slots_.states();
  if (states == nullptr) return 0;
  return pubsub_->DropShardChannels(
      [states](std::string_view channel) { return !engine::IsReadable(states->OfKey(channel)); });
}

}  // namespace metastore::server
