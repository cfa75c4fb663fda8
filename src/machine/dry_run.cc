// The part of StateMachine that runs entries in a dry run (engine/reads/dry_runner.h). A state
// machine of its own applies them to a scratch Txn, so it reads what the real one will read.
#include "base/dry_run.h"

#include <algorithm>

#include "base/memory_budget.h"
#include "commands/core/keys.h"
#include "engine/reads/dry_runner.h"
#include "machine/state_machine.h"
#include "types/core/keyspace.h"

namespace metastore::replica {
namespace {

constexpr script::Limits kDryScriptLimits{2'000'000, engine::DryRunner::kCommandBytes};

class ScratchEngine final : public engine::Engine {
 public:
  explicit ScratchEngine(const engine::View& base) : txn_(engine::NewScratchTxn(base)) {}
  engine::Txn& txn() override { return *txn_; }

  // Applying an entry needs none of these.
  std::unique_ptr<engine::View> NewView(int64_t /*now_ms*/) const override { return nullptr; }
  bool Commit(bool /*may_wait*/) override { return false; }
  std::optional<std::string> ReadFlushed(std::string_view /*key*/) const override { return {}; }
  Status Flush() override { return Status(Code::kUnavailable); }
  Status ReclaimSpace() override { return Flush(); }
  Status Checkpoint(const std::string& /*directory*/) override { return Flush(); }
  Status Install(const std::string& /*directory*/) override { return Flush(); }
  engine::EngineStats Stats() const override { return {}; }

 private:
  const std::unique_ptr<engine::Txn> txn_;
};

// Building a state machine costs more than running a few commands, which could get no further than
// their first missing record anyway. Returns whether a record that a write names is missing.
bool MissesNamedKeys(const DryEntries& work, const engine::View& view) {
  constexpr size_t kMaxBytes = 32 << 10;
  const raft::Entry& entry = work.entries.front();
  EntryReader reader(entry.Data());
  if (work.entries.size() > 1 || entry.Size() > kMaxBytes ||
      entry.type != raft::EntryType::kNormal || !reader.ReadHeader().ok()) {
    return false;
  }
  const uint64_t misses = DryRun::misses();
  Item item;
  for (BatchHeader header; reader.NextBatch(&header).ok();) {
    while (reader.NextItem(&item).ok()) {
      const Result<const commands::CommandSpec*> spec = CheckItem(item, work.find_command);
      if (item.kind != ItemKind::kWrite || !spec.ok() || (*spec)->keys.step == 0) return false;
      for (const commands::KeyUse& key : commands::FindKeys(**spec, item.args)) {
        types::Exists(view, item.db, item.args[static_cast<size_t>(key.position)]);
      }
    }
  }
  return DryRun::misses() != misses;
}

}  // namespace

void StateMachine::RunDry(const DryEntries& work, const engine::View& view,
                          const std::function<void()>& poll) {
  if (work.is_ahead && MissesNamedKeys(work, view)) return;
  ScratchEngine scratch(view);
  StateMachine machine(&scratch, work.node, /*incarnation=*/0, work.find_command);
  size_t unread_bytes = work.unread_bytes;
  machine.dry_run_ = [&](EntryReader* reader) { machine.RunItemsDry(reader, unread_bytes, poll); };
  for (const raft::Entry& entry : work.entries) {
    if (scratch.txn().bytes() > engine::DryRunner::kCommandBytes) return;
    if (entry.type == raft::EntryType::kNormal && EntryReader(entry.Data()).ReadHeader().ok()) {
      machine.applied_ = {entry.term, entry.index - 1};
      machine.host_.must_commit = false;
      machine.Apply(entry, /*replies=*/nullptr);
    }
    unread_bytes = SIZE_MAX;
  }
}

void StateMachine::RunItemsDry(EntryReader* reader, size_t unread_bytes,
                               const std::function<void()>& poll) {
  totals_.budget = commands::EntryBudget(engine::DryRunner::kCommandBytes);
  scripting_.set_limits(kDryScriptLimits);
  for (BatchHeader header; reader->NextBatch(&header).ok();) {
    for (Feature* feature : features_) feature->BeginBatch(header);
    while (reader->NextItem(&item_).ok()) {
      if (reader->unread_items().size() + reader->unread_batches().size() >= unread_bytes) continue;
      poll();
      try {
        const MemoryBudget budget(engine::DryRunner::kCommandBytes);
        for (Feature* watcher : host_.item_watchers) watcher->BetweenItems(&item_);
        RunItem(item_, header.node == node_, &unsent_);
        host_.Settle();
      } catch (...) {
        storing_reply_ = shares_reads_ = false;
      }
      unsent_.clear();
    }
  }
}

}  // namespace metastore::replica
