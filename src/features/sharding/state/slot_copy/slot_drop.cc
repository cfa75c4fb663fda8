#include "features/sharding/state/slot_copy/slot_drop.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "features/sharding/state/slot_copy/hidden_work.h"
#include "features/sharding/state/slot_copy/slot_keys.h"
#include "machine/cleanup_job.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/participant.h"
#include "machine/shards/published.h"

namespace metastore::sharding {
namespace {

using engine::SlotState;

// The source keeps its copy until the target has acknowledged the release.
SlotSet DroppableSlots(const engine::View& view) {
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  if (states == nullptr || !states->Any(SlotState::kDropping)) return {};
  SlotSet slots = states->In(SlotState::kDropping);
  if (const std::optional<shards::Outgoing> move = shards::ReadOutgoing(view)) slots -= move->slots;
  for (const shards::Outgoing& move : shards::ReadParked(view)) slots -= move.slots;
  return slots;
}

engine::KeyCounts ArrivedCounts(const engine::View& view) {
  return shards::ReadIncoming(view).value_or(shards::Incoming()).counts;
}

DropPass CurrentPass(const engine::View& view) {
  const SlotSet droppable = DroppableSlots(view);
  std::string value;
  std::optional<DropPass> pass;
  if (view.Get(engine::Family::kSystem, kDropPassKey, &value)) pass = DropPass::Decode(value);
  if (pass) pass->slots &= droppable;
  return pass && !pass->slots.empty() ? *pass : DropPass{droppable, 0, {}};
}

// Returns the slots that are empty now.
SlotSet DropNextPart(replica::Host& host, DropPass* pass) {
  engine::Txn& txn = host.engine.txn();
  const HiddenWork work(&txn);
  const std::vector<shards::Participant*> participants = shards::ParticipantsOf(host.features);
  for (; pass->participants_done < participants.size(); ++pass->participants_done) {
    if (!participants[pass->participants_done]->DropSlots(pass->slots)) return {};
  }
  SlotKeys batch = ReadSlotKeys(txn, pass->slots, pass->position);
  for (const SlotKey& key : batch.keys) types::WritableKey(txn, 0, key.name()).Delete();
  shards::AddHiddenCounts(txn, work.added());
  SlotSet emptied = pass->slots;
  if (batch.next) {
    pass->position = std::move(*batch.next);
    emptied -= SlotSet(SlotAt(pass->position), kSlots - 1);
  }
  return emptied;
}

// Writers add nothing to its backlog, so it does not slow them. Beside other writes it works a
// quarter of the time, as the copy does.
class DropJob final : public replica::jobs::Job {
 public:
  DropJob() : Job({.name = "slot_drop", .scales = false}) {}

  replica::jobs::Backlog Measure(const replica::jobs::Round& round) override {
    if (DroppableSlots(round.view).empty()) return replica::jobs::Steady(round, 0);
    const int64_t keys =
        engine::SlotStatesOf(round.view)->hidden().keys - ArrivedCounts(round.view).keys;
    return replica::jobs::Steady(round, static_cast<uint64_t>(std::max<int64_t>(keys, 1)));
  }

  replica::jobs::Step Plan(const replica::jobs::Round& round, uint64_t /*shares*/,
                           bool /*stuck*/) override {
    const int64_t now_ns = round.node.now_ns;
    const std::optional<Start> last = std::exchange(last_, std::nullopt);
    if (last && last->was_large && round.node.applied > last->applied + 1) {
      resume_ns_ = now_ns + std::min(kPausePerWork * (now_ns - last->ns), kMaxPauseNs);
    }
    replica::jobs::Step step;
    if (now_ns < resume_ns_) return step;
    last_ = {now_ns, round.node.applied, Measure(round).size >= kLargeStepKeys};
    step.items.Add(shards::kDropItem, 2, 0, {});
    return step;
  }

 private:
  static constexpr int64_t kPausePerWork = 3;
  static constexpr int64_t kMaxPauseNs = 250'000'000;
  static constexpr uint64_t kLargeStepKeys = 256;

  struct Start {
    int64_t ns = 0;
    raft::Index applied = 0;
    bool was_large = false;
  };

  std::optional<Start> last_;  // of the previous step
  int64_t resume_ns_ = 0;
};

}  // namespace

std::string DropPass::Encode() const {
  return shards::EncodeFields(slots.Encode(), participants_done, position);
}

std::optional<DropPass> DropPass::Decode(std::string_view value) {
  DropPass pass;
  std::string_view encoded;
  if (!TakeFields(&value, encoded, pass.participants_done, pass.position)) return std::nullopt;
  const std::optional<SlotSet> slots = SlotSet::Decode(encoded);
  if (!slots) return std::nullopt;
  pass.slots = *slots;
  return pass;
}

void DropSome(replica::Host& host) {
  engine::Txn& txn = host.engine.txn();
  DropPass pass = CurrentPass(txn);
  if (pass.slots.empty()) return;
  const SlotSet emptied = DropNextPart(host, &pass);
  pass.slots -= emptied;
  if (pass.slots.empty()) {
    txn.Delete(engine::Family::kSystem, kDropPassKey);
  } else {
    txn.Put(engine::Family::kSystem, kDropPassKey, pass.Encode());
  }
  if (emptied.empty()) return;
  shards::SetSlotStates(txn, emptied, SlotState::kElsewhere);
  const engine::SlotStates& states = *engine::SlotStatesOf(txn);
  if (states.Any(SlotState::kDropping) || states.Any(SlotState::kUnverified)) return;
  // Remains were counted by the other shard, or by a restore. No error of theirs may outlast them.
  const engine::KeyCounts hidden = engine::SlotStatesOf(txn)->hidden();
  shards::AddHiddenCounts(txn, hidden, -1);
  shards::AddHiddenCounts(txn, ArrivedCounts(txn));
}

std::unique_ptr<replica::jobs::Job> MakeDropJob() { return std::make_unique<DropJob>(); }

}  // namespace metastore::sharding
