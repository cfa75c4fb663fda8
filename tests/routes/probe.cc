#include "tests/routes/probe.h"

#include <fmt/format.h>

#include "base/memory_budget.h"
#include "base/work_watch.h"
#include "machine/prefix.h"

namespace metastore::routes {
namespace {

using replica::RunKind;

void LeaveOnly(uint64_t bytes) {
  uint64_t left = 0;
  for (uint64_t bit = uint64_t{1} << 40; bit > 0; bit /= 2) {
    if (MemoryBudget::Fits(left + bit)) left += bit;
  }
  if (left > bytes) MemoryBudget::Hold(left - bytes);
}

}  // namespace

void Probe::BeginEntry() {
  txn().observers().Add(this);
  WatchItems();
  if (uses != nullptr) host().uses = uses;
}

void Probe::BeginBatch(const replica::BatchHeader& header) {
  stop_ = header.ticket == 0 || header.ticket > stops.size() ? nullptr : &stops[header.ticket - 1];
}

void Probe::BeforeItem(const replica::Item& item) {
  in_transaction_ = item.kind == replica::ItemKind::kTransaction;
  commands::Args args = item.args;
  runs_script_ =
      item.kind == replica::ItemKind::kWrite &&
      (replica::SkipPrefixes(&args, host().find_command)->flags & commands::kRunsScript) != 0;
  steps_before_ = txn().script_steps();
}

void Probe::BetweenItems(const replica::Item* /*next*/) {
  save_points_ = 0;
  if (charges == nullptr) return;
  charges->push_back(fmt::format("item: digest {:x}, written {}, revision {}",
                                 txn().digest().value(), txn().weight().bytes(),
                                 txn().last_revision()));
}

// The referee hears of a command at its first poll, which short commands would never reach.
void Probe::BeginCommand() {
  ++save_points_;
  steps_before_ = txn().script_steps();
  may_stop_ = false;  // the save point is not complete yet
  WorkWatch::Poll();
  may_stop_ = true;
  if (stop_ != nullptr && stop_->short_command > 0 && --stop_->short_command == 0) {
    LeaveOnly(stop_->memory_bytes);
  }
}

void Probe::OnPut(int /*db*/, std::string_view key, const types::Header& /*header*/,
                  std::string_view /*payload*/) {
  if (stop_ != nullptr && key == Stop::kLastKey) stop_->polls = 0;
  // Upkeep before a command cannot be stopped, so its weight decides nothing and may differ.
  if (save_points_ > 0) NoteCharges("put", txn().script_steps() - steps_before_);
}

bool Probe::IsScript() const { return kind_ == RunKind::kScript || kind_ == RunKind::kFunction; }

bool Probe::MayContinue(const commands::ScriptProgress& /*progress*/) {
  if (stop_ == nullptr || kind_ == RunKind::kBackground) return true;
  WorkWatch::PollSoon();
  // A script that is stopped inside a transaction fails alone.
  if (!may_stop_ || (in_transaction_ && IsScript())) return true;
  if (stop_->polls == 0) return false;
  --stop_->polls;
  return true;
}

replica::Ruling Probe::End(const commands::ScriptProgress& progress,
                           std::string_view /*limit_error*/) {
  if (kind_ == RunKind::kBackground) return {};
  NoteCharges(progress.is_long ? "long run" : "run",
              kind_ == RunKind::kCommand ? txn().script_steps() - steps_before_ : progress.steps);
  if (stop_ == nullptr) return {};
  if (in_transaction_ && IsScript()) return {};
  // The start of a script ends the run before it, and then more is to come.
  const bool starts_script = runs_script_ && save_points_ == 2;
  const bool goes_on = stop_->polls > 0 && (kind_ == RunKind::kTransaction ||
                                            (starts_script && kind_ == RunKind::kCommand));
  return {goes_on ? "" : std::string(replica::kScriptKilledError)};
}

void Probe::NoteCharges(std::string_view when, uint64_t steps) {
  if (charges == nullptr) return;
  const MemoryBudget::Charges memory = MemoryBudget::CurrentCharges();
  charges->push_back(fmt::format("{}: steps {}, weight {}, held {}, written {}", when, steps,
                                 WorkWatch::CurrentWeight(), memory.held_bytes,
                                 memory.written_bytes));
}

}  // namespace metastore::routes
