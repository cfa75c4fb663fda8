#include "features/sharding/node/moves/mover.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>

#include "base/log.h"
#include "engine/core/released_versions.h"
#include "features/backup/state/records.h"
#include "features/sharding/node/gossip.h"
#include "features/sharding/node/messages.h"
#include "features/sharding/node/moves/slot_sender.h"
#include "features/sharding/node/moves/slot_sizes.h"
#include "features/sharding/state/move_target.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/participant.h"
#include "machine/shards/published.h"
#include "machine/shards/recovery_requests.h"
#include "machine/shards/removed_shard.h"
#include "machine/space_limit.h"
#include "types/core/loads.h"

namespace metastore::sharding {
namespace {

using shards::EncodeFields;
using shards::kMoveItem;
using shards::MoveRequest;
using shards::Outgoing;

constexpr int64_t kIdleMs = 1000;
// Pauses before a request is repeated: while clients wait for the move, and otherwise.
constexpr int64_t kUrgentRetryMs = 2;
constexpr int64_t kRetryMs = 50;
constexpr int64_t kMaxBackoffMs = 5000;
constexpr int64_t kOfferTimeoutMs = 1000;
// After this long, one side of a move no longer waits for the other.
constexpr int64_t kSilenceMs = 2000;
constexpr char kWithdrawn[] = "the move was cancelled";

// A freeze spans a read and a write here, and the last steps and Prepare at the target.
int64_t ExtraFreezeMs(Port& port, ShardId to) {
  constexpr int64_t kRounds = 4;
  return kRounds * port.RoundMs(to);
}

// The slots that the order moves away from this shard.
SlotSet OwnPart(const shards::ShardMap& map, const shards::MoveOrder& order) {
  SlotSet slots = map.Pending(order);
  slots &= map.SlotsOf(map.own);
  return slots;
}

bool IsStillOrdered(const shards::Published& published, const Outgoing& move) {
  const std::shared_ptr<const shards::ShardMap> map = published.map();
  if (map == nullptr) return false;
  SlotSet ordered;
  for (const shards::MoveOrder& order : map->orders) {
    if (order.to == move.to) ordered |= OwnPart(*map, order);
  }
  return ordered.ContainsAll(move.slots);
}

Status TellDecision(Port& port, const Outgoing& move) {
  const std::string message =
      MessageFor(kMoveItem, EncodeFields(MoveRequest::kDecide, move.Encode()));
  for (;;) {
    Status told = port.Call(move.to, message, kOfferTimeoutMs).status();
    // A removed shard has no open move. The slots of one that was given up get a new owner first.
    const std::shared_ptr<const shards::ShardMap> map = shards::PublishedOf(port.interest()).map();
    if (!IsAnswer(told) && map != nullptr && shards::IsRemoved(*map, move.to) &&
        !map->SlotsOf(move.to).Overlaps(move.slots)) {
      return Status::Ok();
    }
    if (told.code() != Code::kBusy || !port.Sleep(kUrgentRetryMs)) return told;
  }
}

// The source presumes an abort for a move that it does not remember.
void AskForDecision(Port& port, const shards::Incoming& move, const shards::ShardMap& map) {
  const Result<std::string> answer = port.Call(
      move.from, MessageFor(Method::kAskDecision, EncodeFields(map.own, move.id)), kOfferTimeoutMs);
  if (!answer.ok()) return;
  if (answer->empty()) {
    // The map shows a release that a source which was rolled back has forgotten.
    const bool is_released = move.prepared && map.SlotsOf(map.own).ContainsAll(move.slots);
    Outgoing decision;
    decision.id = move.id;
    decision.from = move.from;
    decision.slots = move.slots;
    decision.phase = is_released ? Outgoing::Phase::kReleased : Outgoing::Phase::kAborted;
    std::ignore = port.Propose(kMoveItem, EncodeFields(MoveRequest::kDecide, decision.Encode()));
    return;
  }
  // This shard has ended the move before, so it can have the move only after a rollback.
  const Result<std::unique_ptr<engine::View>> view = port.Read();
  const auto open = view.ok() ? shards::ReadIncoming(**view) : std::nullopt;
  if (!open || open->from != move.from || open->id != move.id) return;
  std::ignore = port.Propose(shards::kRecoveryItem,
                             EncodeFields(shards::RecoveryRequest::kDetach, raft::Term{0}));
}

class Mover {
 public:
  explicit Mover(Port* port) : port_(*port), published_(shards::PublishedOf(port->interest())) {}

  void Run() {
    // Only a linearizable read shows what an earlier leader has left open.
    for (bool may_have_move = true; port_.Leads();) {
      if (may_have_move || shards::ReadOutgoing(*port_.Peek())) {
        may_have_move = !Conclude().ok();
        port_.Sleep(may_have_move ? kRetryMs : backoff_ms_);
        continue;
      }
      const uint64_t seen = published_.version();
      bool has_orders = false;
      may_have_move = MoveOneBatch(&has_orders);
      if (!may_have_move) port_.AwaitChange(seen, has_orders ? 2 * kRetryMs : kIdleMs);
    }
  }

 private:
  // True if a move may have begun.
  bool MoveOneBatch(bool* has_orders) {
    const std::shared_ptr<const shards::ShardMap> map = published_.map();
    const engine::SlotStates::Pointer states = published_.states();
    if (map == nullptr || states == nullptr || map->orders.empty()) {
      first_order_ = 0;
      return false;
    }
    const SlotSet owned = states->In(engine::SlotState::kOwned);
    for (size_t i = 0; i < map->orders.size(); ++i) {
      const size_t position = (first_order_ + i) % map->orders.size();
      const shards::MoveOrder& order = map->orders[position];
      if (!order.slots.Overlaps(owned)) continue;
      SlotSet slots = OwnPart(*map, order);
      slots &= owned;
      if (slots.empty()) continue;
      *has_orders = true;
      slots &= Offer(order.to, slots);
      if (slots.empty()) continue;
      const Status moved = Move(order, slots);
      backoff_ms_ = moved.ok() ? 0 : std::clamp(2 * backoff_ms_, kRetryMs, kMaxBackoffMs);
      abort_reason_ = moved.message();
      if (moved.ok()) return true;
      log::warn("no slots moved to shard {}: {}", order.to, moved.message());
      // An order that keeps failing, as with a full target, must not hold back the others.
      first_order_ = position + 1;
      return true;
    }
    return false;
  }

  // The slots that are worth a move. A refusal lets the move begin, so that its cause is recorded.
  SlotSet Offer(ShardId to, const SlotSet& slots) {
    const Result<std::string> answer =
        port_.Call(to, MessageFor(Method::kOfferSlots, slots.Encode()), kOfferTimeoutMs);
    if (answer.ok()) return SlotSet::Decode(*answer).value_or(SlotSet());
    return answer.code() == Code::kReply ? slots : SlotSet();
  }

  Result<Outgoing> Propose(const std::string& request) {
    const Result<std::string> reply = port_.Propose(kMoveItem, request);
    RETURN_IF_ERROR(reply.status());
    const std::optional<Outgoing> move = Outgoing::Decode(*reply);
    if (!move) return shards::Malformed();
    if (move->phase == Outgoing::Phase::kAborted) return shards::Refusal(move->reason);
    return *move;
  }

  // A slot that does not fit begins a move too, so that the abort records the cause.
  Result<Outgoing> Begin(const shards::MoveOrder& order, const SlotSet& slots) {
    const Result<std::string> answer = port_.Call(order.to, MessageFor(Method::kAskRoom, ""));
    RETURN_IF_ERROR(answer.status());
    uint64_t room = 0;
    std::string_view in = *answer, cause;
    if (!TakeFields(&in, room, cause)) return shards::Malformed();
    const uint64_t limit = std::min(room, port_.facts().move_batch_bytes);
    SlotSet batch;
    uint64_t bytes = 0;
    const std::unique_ptr<engine::View> view = port_.Peek();
    for (const int slot : slots.Slots()) {
      const uint64_t more = MeasureSlot(*view, slot).bytes;
      if (bytes > 0 && bytes + more > limit) break;
      batch.Add(slot);
      bytes += more;
    }
    Result<Outgoing> move =
        Propose(EncodeFields(MoveRequest::kBegin, order.to, batch.Encode(), order.epoch, bytes));
    if (!move.ok() || bytes <= room) return move;
    return shards::Refusal(
        fmt::format("{}: the next slot has {} bytes, and {} fit", cause, bytes, room));
  }

  // Takes a batch of the slots as far as Release. Conclude does the rest, also after an error.
  //
  // This is a two-phase commit that the source decides. The slots are copied and verified while
  // they still take writes, and are frozen only for the last of those writes and the target's
  // Prepare. The decision is the Release in this shard's log, so any failure before it can end in
  // an abort.
  Status Move(const shards::MoveOrder& order, const SlotSet& slots) {
    // A source that was rolled back may still have an order for slots that it gave away long ago.
    RETURN_IF_ERROR(ReconcileWith(port_, order.to));
    const Result<Outgoing> move = Begin(order, slots);
    RETURN_IF_ERROR(move.status());
    RETURN_IF_ERROR(HaveAccepted(*move));
    const std::unique_ptr<SlotSender> sender = MakeSlotSender(&port_, *move);
    RETURN_IF_ERROR(sender->Copy());
    RETURN_IF_ERROR(sender->Verify());
    RETURN_IF_ERROR(Freeze(*move, sender.get()));
    const Result<uint64_t> steps = sender->Finish();
    RETURN_IF_ERROR(steps.status());
    const Result<std::string> prepared = HavePrepared(*move, *steps);
    RETURN_IF_ERROR(prepared.status());
    return Release(*move, *prepared);
  }

  Status HaveAccepted(const Outgoing& move) {
    const Result<std::string> reply = port_.Call(
        move.to, MessageFor(kMoveItem, EncodeFields(MoveRequest::kAccept, move.Encode())));
    RETURN_IF_ERROR(reply.status());
    const std::optional<shards::Prepared> target = shards::Prepared::Decode(*reply);
    if (!target) return shards::Malformed();
    if (shards::ClocksAgree(target->at_ms, move.begun_ms, port_.Peek()->now_ms())) return {};
    return shards::Refusal(std::string(shards::kClocksDiffer));
  }

  Status Freeze(const Outgoing& move, SlotSender* sender) {
    for (;;) {
      RETURN_IF_ERROR(sender->CatchUp());
      if (!IsStillOrdered(published_, move)) return shards::Refusal(kWithdrawn);
      Status frozen = Propose(EncodeFields(MoveRequest::kFreeze, move.id)).status();
      if (frozen.code() != Code::kBusy || !port_.Sleep(kRetryMs)) return frozen;
    }
  }

  // Returns the target's encoded shards::Prepared.
  Result<std::string> HavePrepared(const Outgoing& move, uint64_t steps) {
    const Result<std::unique_ptr<engine::View>> view = port_.Read();
    RETURN_IF_ERROR(view.status());
    std::string request = EncodeFields(MoveRequest::kPrepare, move.from, move.id, steps,
                                       port_.interest().machine_version());
    for (const shards::Participant* participant : shards::ParticipantsOf(replica::Features())) {
      const std::string requirements = participant->Requirements(**view);
      if (!requirements.empty()) PutFields(&request, participant->tag(), requirements);
    }
    for (int64_t waited_ms = 0;; waited_ms += kRetryMs) {
      Result<std::string> reply =
          port_.Call(move.to, MessageFor(kMoveItem, request), shards::kMaxFreezeMs);
      if (reply.code() != Code::kBusy || waited_ms >= kRetryMs || !port_.Sleep(kRetryMs)) {
        return reply;
      }
    }
  }

  Status Release(const Outgoing& move, const std::string& prepared) {
    for (;;) {
      Status released = Propose(EncodeFields(MoveRequest::kRelease, move.id, prepared,
                                             ExtraFreezeMs(port_, move.to)))
                            .status();
      if (released.code() != Code::kBusy || !port_.Sleep(kUrgentRetryMs)) return released;
    }
  }

  // Ends the open move, if there is one: decides it, tells the target, and forgets it.
  Status Conclude() {
    // The target learns of Release only when no read here can miss it any more.
    const Result<std::unique_ptr<engine::View>> view = port_.Read();
    RETURN_IF_ERROR(view.status());
    const std::optional<Outgoing> move = shards::ReadOutgoing(**view);
    if (!move) return Status::Ok();
    if (!move->decided()) {
      const std::string reason = abort_reason_.empty() ? "the leader changed" : abort_reason_;
      const std::string request = EncodeFields(MoveRequest::kAbort, move->id, reason);
      RETURN_IF_ERROR(port_.Propose(kMoveItem, request).status());
      return Conclude();
    }
    if (Status told = TellDecision(port_, *move); !told.ok()) {
      if (port_.Peek()->now_ms() - move->decided_ms < kSilenceMs) return told;
      // A silent target must not hold up other moves. It asks for the decision when it returns.
      if (move->phase == Outgoing::Phase::kReleased) {
        return port_.Propose(kMoveItem, EncodeFields(MoveRequest::kPark, move->id)).status();
      }
    }
    if (move->phase == Outgoing::Phase::kReleased) {
      log::info("moved slots {} ({} bytes) to shard {} in {} ms, with writes held for {} ms",
                move->slots.ToString(), move->bytes, move->to, move->decided_ms - move->begun_ms,
                move->decided_ms - move->frozen_ms);
    }
    return port_.Propose(kMoveItem, EncodeFields(MoveRequest::kForget, move->id)).status();
  }

  Port& port_;
  const shards::Published& published_;
  int64_t backoff_ms_ = 0;
  size_t first_order_ = 0;    // where the search among the orders begins
  std::string abort_reason_;  // why the last move of this mover failed
};

}  // namespace

void RunMover(Port& port) { Mover(&port).Run(); }

void WatchMoves(Port& port) {
  const shards::Published& published = shards::PublishedOf(port.interest());
  for (int64_t wait_ms = 0; port.Sleep(wait_ms);) {
    const engine::SlotStates::Pointer states = published.states();
    wait_ms = shards::kMaxFreezeMs / 4;
    using enum engine::SlotState;
    if (states == nullptr ||
        !(states->Any(kCopying) || states->Any(kFrozen) || states->Any(kImporting))) {
      continue;
    }
    const std::unique_ptr<engine::View> view = port.Peek();
    std::string request;
    const std::optional<Outgoing> out = shards::ReadOutgoing(*view);
    const std::optional<shards::Incoming> in = shards::ReadIncoming(*view);
    if (out && out->phase == Outgoing::Phase::kFrozen) {
      const int64_t left_ms =
          out->frozen_ms + shards::kMaxFreezeMs + ExtraFreezeMs(port, out->to) - view->now_ms();
      if (left_ms <= 0)
        request = EncodeFields(MoveRequest::kAbort, out->id, shards::kFreezeTooLong);
      wait_ms = std::clamp(left_ms, kUrgentRetryMs, wait_ms);
    } else if (out && !out->decided() && !IsStillOrdered(published, *out)) {
      request = EncodeFields(MoveRequest::kAbort, out->id, std::string_view(kWithdrawn));
    } else if (in && !in->prepared && view->now_ms() - in->touched_ms > types::kLoadTimeoutMs) {
      request = EncodeFields(MoveRequest::kGiveUp, in->from, in->id);
    }
    if (!request.empty() && !port.Propose(kMoveItem, request).ok()) wait_ms = kRetryMs;
  }
}

void SettleMoves(Port& port) {
  const shards::Published& published = shards::PublishedOf(port.interest());
  while (port.Sleep(kIdleMs)) {
    const std::shared_ptr<const shards::ShardMap> map = published.map();
    if (map == nullptr) continue;
    const std::vector<Outgoing> parked = shards::ReadParked(*port.Peek());
    for (const Outgoing& move : parked) {
      if (!TellDecision(port, move).ok()) continue;
      std::ignore = port.Propose(kMoveItem, EncodeFields(MoveRequest::kForget, move.id));
    }
    const std::optional<shards::Incoming> in = shards::ReadIncoming(*port.Peek());
    if (in && port.Peek()->now_ms() - in->touched_ms > kSilenceMs) {
      AskForDecision(port, *in, *map);
    }
  }
}

Result<std::string> AnswerDecision(Port& port, std::string_view request) {
  ShardId to = 0;
  uint64_t id = 0;
  if (!TakeFields(&request, to, id)) return shards::Malformed();
  const Result<std::unique_ptr<engine::View>> view = port.Read();
  RETURN_IF_ERROR(view.status());
  std::vector<Outgoing> open = shards::ReadParked(**view);
  if (const auto move = shards::ReadOutgoing(**view)) open.push_back(*move);
  if (std::ranges::count(open, id, &Outgoing::id) > 0) return shards::NotYet("the move is open");
  return std::string(backup::ReadRecovery(**view).decisions[to].released >= id ? "1" : "");
}

Result<std::string> AnswerRoom(Port& port, std::string_view /*request*/) {
  // The margin is for the shard's own clients. Data is stored twice until the log is truncated.
  constexpr uint64_t kMarginBytes = 64 << 20;
  const uint64_t disk = (std::max(port.facts().disk_room_bytes, kMarginBytes) - kMarginBytes) / 2;
  const std::unique_ptr<engine::View> view = port.Peek();
  const engine::ClusterSettings settings = engine::ReadClusterSettings(*view);
  const auto memory = static_cast<uint64_t>(
      std::max<int64_t>(0, settings.maxmemory_bytes - replica::UsedBytes(*view, settings)));
  const bool is_memory =
      settings.maxmemory_bytes > 0 && settings.maxmemory_policy == "noeviction" && memory < disk;
  return EncodeFields(is_memory ? memory : disk,
                      std::string_view(is_memory ? "the slots would exceed the target's maxmemory"
                                                 : "the target's disk is nearly full"));
}

Result<std::string> AnswerOffer(Port& port, std::string_view slots) {
  const std::optional<SlotSet> offered = SlotSet::Decode(slots);
  if (!offered) return shards::Malformed();
  if (port.facts().disk_nearly_full) return shards::Refusal("the target's disk is nearly full");
  Result<SlotSet> acceptable = AcceptableSlots(*port.Peek(), replica::Features());
  RETURN_IF_ERROR(acceptable.status());
  return (*acceptable &= *offered).Encode();
}

}  // namespace metastore::sharding
