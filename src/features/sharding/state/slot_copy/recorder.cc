#include "features/sharding/state/slot_copy/recorder.h"

#include <bit>
#include <exception>
#include <optional>
#include <utility>

#include "commands/core/write_rules.h"
#include "features/sharding/state/slot_copy/replayed_slot.h"
#include "machine/space_limit.h"
#include "types/core/collection.h"

namespace metastore::sharding {

constexpr size_t kMaxStepHeadBytes = 32;

class SlotRecorder::Running {
 public:
  Running(SlotRecorder* recorder, Cause cause)
      : recorder_(*recorder), outer_(std::exchange(recorder->cause_, cause)) {}
  ~Running() {
    // The rollback that follows an exception takes the failure back.
    if (recorder_.cause_ == Cause::kRecordedCommand && std::uncaught_exceptions() > 0) {
      recorder_.Fail("a command was interrupted");
    }
    recorder_.cause_ = outer_;
  }
  Running(const Running&) = delete;
  Running& operator=(const Running&) = delete;

 private:
  SlotRecorder& recorder_;
  const Cause outer_;
};

SlotRecorder::SlotRecorder(engine::Txn* txn, replica::SpoolQueue* queue, uint64_t move_id,
                           const SlotSet& slots)
    : txn_(*txn),
      queue_(*queue),
      move_id_(move_id),
      slots_(slots),
      settings_(engine::SettingsOf(*txn)) {
  BeginEntry();
}

void SlotRecorder::BeginEntry() {
  commands::RulesOf(txn_).recorder = this;
  txn_.observers().Add(this);
}

bool SlotRecorder::EndEntry() {
  commands::RulesOf(txn_).recorder = nullptr;
  txn_.observers().Remove(this);
  std::string().swap(body_);  // it may have held a large value
  if (!failure_.empty()) {
    queue_.Break(failure_);
    return false;
  }
  return steps_.empty() || queue_.Push(move_id_, {txn_.entry_index(), std::exchange(steps_, {})});
}

void SlotRecorder::OnSettingsChanged() {
  const engine::ClusterSettings& settings = engine::SettingsOf(txn_);
  if (settings.change_stream != settings_.change_stream ||
      ReplaySettings(settings) != ReplaySettings(settings_)) {
    Fail("an option that affects the copy was changed");
  }
}

void SlotRecorder::AddRecord(int slot, uint8_t tag, std::string_view record) {
  if (!slots_.Contains(slot)) return;
  body_.clear();
  PutFields(&body_, tag);
  Add({Step::Kind::kRecord, 0, txn_.last_revision(), body_.append(record)});
}

bool SlotRecorder::IsReplayed(const commands::CommandSpec& spec, commands::Args args) const {
  const std::optional<int> slot = ReplayedSlot(txn_, spec, args);
  return slot && slots_.Contains(*slot);
}

Status SlotRecorder::Record(const commands::WriteCall& call) {
  const auto& [spec, ctx, args, reply] = call;
  const bool is_replayed = ctx.db() == 0 && IsReplayed(spec, args);
  const Running running(this, is_replayed ? Cause::kRecordedCommand : Cause::kOtherCommand);
  if (!is_replayed) return call.Run();

  const uint64_t effects = txn_.digest().value();
  revision_ = txn_.last_revision();
  removals_.clear();
  const Random random = txn_.random();
  const int protocol = reply.protocol();
  const size_t reply_start = reply.out()->size();
  Status status = call.Run();
  // Even a command that fails may have deleted an expired key.
  if (txn_.digest().value() == effects) return status;

  const std::string_view written = std::string_view(*reply.out()).substr(reply_start);
  const bool has_drawn =
      std::bit_cast<RandomWords>(random) != std::bit_cast<RandomWords>(txn_.random());
  body_.clear();
  PutFields(&body_, protocol, ctx.in_script(), OutcomeOf(status, written, txn_.last_revision()),
            has_drawn ? EncodeRandom(random) : std::string(), removals_);
  for (const std::string_view arg : args) PutBytes(&body_, arg);
  Add({Step::Kind::kCommand, txn_.now_ms(), revision_, body_});
  return status;
}

bool SlotRecorder::NeedsStep(int db, std::string_view key) {
  if (replica::IsExempt(settings_, db, key)) return false;
  const bool is_moving = db == 0 && slots_.ContainsKey(key);
  if (cause_ != Cause::kRecordedCommand) return is_moving;
  if (!is_moving) Fail("a command changed a key of another slot");
  return false;
}

void SlotRecorder::OnPut(int db, std::string_view key, const types::Header& header,
                         std::string_view payload) {
  if (!NeedsStep(db, key)) return;
  // The only background work that rewrites a key is the expiry of fields, as the target verifies.
  if (cause_ != Cause::kBackground || header.type != types::Type::kHash) {
    return Fail("a key was written by a command that does not name it, such as IMPORT");
  }
  body_.clear();
  PutFields(&body_, key, types::CollectionHeader::Take(&payload).count);
  Add({Step::Kind::kExpireFields, txn_.now_ms(), txn_.last_revision() - 1, body_});
}

void SlotRecorder::OnRemove(int db, std::string_view key, engine::Removal /*cause*/) {
  // The change stream observes first, and may have given this removal a revision.
  if (cause_ == Cause::kRecordedCommand) PutFields(&removals_, txn_.last_revision() - revision_);
  if (NeedsStep(db, key)) Add({Step::Kind::kDelete, 0, txn_.last_revision(), key});
}

void SlotRecorder::OnFlush(int db) {
  if (db == 0) Fail("the source was flushed");
}

void SlotRecorder::OnSwap(int /*db*/, int /*other_db*/) { Fail("SWAPDB ran on the source"); }

void SlotRecorder::OnAllRevised() { Fail("RAISEREV ran on the source"); }

void SlotRecorder::Add(const Step& step) {
  if (!replica::ReserveSteps(kMaxStepHeadBytes + step.body.size(), &steps_))
    return Fail(replica::kQueueOverflow);
  txn_.OnRollback([this, size = steps_.size()] { steps_.resize(size); });
  step.AppendTo(&steps_);
}

void SlotRecorder::Fail(std::string_view reason) {
  if (!failure_.empty()) return;
  txn_.OnRollback([this] { failure_ = {}; });
  failure_ = reason;
}

}  // namespace metastore::sharding
