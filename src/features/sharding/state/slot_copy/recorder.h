// SlotRecorder: turns what apply does to the slots of an outgoing move into steps (steps.h). Only
// the node that began the move has one, so it reads and writes no state. A change that it cannot
// express breaks the spool instead of being lost. Apply role.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/algorithms/slot_set.h"
#include "commands/core/write_rules.h"
#include "engine/core/txn.h"
#include "features/sharding/state/slot_copy/steps.h"
#include "machine/spool_queue.h"

namespace metastore::sharding {

class SlotRecorder final : public commands::WriteRecorder, private engine::KeyObserver {
 public:
  // Starts recording at once. The queue is open.
  SlotRecorder(engine::Txn* txn, replica::SpoolQueue* queue, uint64_t move_id,
               const SlotSet& slots);
  SlotRecorder(const SlotRecorder&) = delete;
  SlotRecorder& operator=(const SlotRecorder&) = delete;

  void BeginEntry();
  // Passes the entry's steps to the queue. False if that is broken. Call it before the recorder is
  // destroyed, because the Txn refers to it until then.
  bool EndEntry();

  void OnSettingsChanged();
  void AddRecord(int slot, uint8_t tag, std::string_view record) override;

  Status Record(const commands::WriteCall& call) override;

 private:
  // What accounts for the changes of keys at the moment.
  enum class Cause : uint8_t { kBackground, kRecordedCommand, kOtherCommand };
  class Running;

  void OnPut(int db, std::string_view key, const types::Header& header,
             std::string_view payload) override;
  void OnRemove(int db, std::string_view key, engine::Removal cause) override;
  void OnFlush(int db) override;
  void OnSwap(int db, int other_db) override;
  void OnAllRevised() override;

  bool IsReplayed(const commands::CommandSpec& spec, commands::Args args) const;
  // Whether the change of this key needs a step of its own.
  bool NeedsStep(int db, std::string_view key);
  // A rollback takes back both of these. The reason is a constant.
  void Add(const Step& step);
  void Fail(std::string_view reason);

  engine::Txn& txn_;
  replica::SpoolQueue& queue_;
  const uint64_t move_id_;
  const SlotSet slots_;
  const engine::ClusterSettings settings_;  // at the start of the move
  Cause cause_ = Cause::kBackground;
  std::string steps_;  // of the current entry
  std::string_view failure_;
  std::string body_;
  // Of the recorded command: the counter before it, and how far it had advanced at each removal.
  uint64_t revision_ = 0;
  std::string removals_;
};

}  // namespace metastore::sharding
