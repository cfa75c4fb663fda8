// ScriptGate: the state machine's side of stopping work. It divides an entry into runs, numbers
// them and carries out the Referee's rulings. Apply role.
//
// The Referee hears of a script at once, and of other work at its first poll. Runs never overlap: a
// long script divides its transaction into parts, each with a verdict of its own if it is long, and
// an abort of any part rolls back the whole transaction.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>

#include "base/unwind.h"
#include "base/work_watch.h"
#include "commands/script_watcher.h"
#include "machine/batch.h"
#include "machine/verdicts/dropped_commands.h"
#include "machine/verdicts/referee.h"

namespace metastore::replica {

class ScriptGate final : public commands::ScriptWatcher, public WorkWatch {
 public:
  // Both outlive the object. `reads` watches the reads that only this node runs, and may be null.
  void set_referee(Referee* referee, commands::ScriptWatcher* reads) {
    referee_ = referee;
    reads_ = reads;
  }
  WorkWatch* watch() { return referee_ == nullptr ? nullptr : this; }
  DroppedCommands& dropped() { return dropped_; }

  void BeginEntry(uint64_t index, uint8_t machine_version);
  // What is not inside Run is background work, which can be abandoned but not aborted.
  void BeginItem(ItemKind kind) {
    Settle();
    item_ = kind;
  }

  // Returns the status of `body`, or the error with which it was aborted and unwound. Inside a
  // transaction, `body` is part of that run.
  template <class Body>
  Status Run(RunKind kind, std::string_view name, size_t arguments, Body body) {
    if (kind_ != RunKind::kBackground) {
      name_ = name;
      tally().named_reads += arguments;
      return body();
    }
    Switch(kind, name);
    BeginPart();
    tally().named_reads = arguments;
    Status status;
    try {
      status = body();
      Settle();
    } catch (unwind::RunAborted& aborted) {
      status = std::move(aborted.error);
    }
    Switch(RunKind::kBackground, {});
    return status;
  }
  // Ends the run so far, and waits for its verdict if it is long. An abort is thrown.
  void Settle() {
    if (read_is_listed_ || announced_ || IsLong()) [[unlikely]] {
      Conclude();
    }
  }
  // For a read that only this node runs, and therefore stops by itself. The error then also
  // replaces the later reads of its transaction.
  template <class Body>
  Status RunRead(std::string_view name, Body body) {
    if (read_error_.ok()) {
      read_name_ = name;
      std::swap(tally(), read_tally_);
      try {
        body();
      } catch (const unwind::Interrupted&) {
        read_error_ = EndReads();
      }
      std::swap(tally(), read_tally_);
      read_name_ = {};
    }
    if (kind_ != RunKind::kBackground) return read_error_;
    Settle();
    read_tally_ = {};
    return std::exchange(read_error_, Status::Ok());
  }

  void Begin(std::string_view name, bool is_function) override;
  bool MayContinue(const commands::ScriptProgress& progress) override;
  Status End(const commands::ScriptProgress& progress, std::string_view limit_error) override;

 private:
  void OnPoll() override;
  void OnKeep() override {
    if (kind_ == RunKind::kCommand) Settle();
  }
  bool IsLong() const { return weight() > kLongWeight && CanAbort(); }
  bool CanAbort() const { return stoppable_ && kind_ != RunKind::kBackground; }
  void Switch(RunKind kind, std::string_view name);
  void BeginPart() {
    ++part_;
    Restart();
  }
  void Announce();
  void Conclude();
  // Throws unless the ruling lets the run stand.
  void Enforce(const Ruling& ruling);
  void NoteProgress(const commands::ScriptProgress& progress);
  Status EndReads();

  Referee* referee_ = nullptr;
  commands::ScriptWatcher* reads_ = nullptr;
  DroppedCommands dropped_;
  RunId next_;              // of a script
  uint64_t part_ = 0;       // of the entry's commands and transactions
  bool abortable_ = false;  // scripts are
  bool stoppable_ = false;  // commands and transactions are
  bool leaves_tokens_ = false;

  ItemKind item_ = ItemKind::kWrite;
  RunKind kind_ = RunKind::kBackground;
  std::string_view name_;
  bool announced_ = false;  // the Referee's current run is this part
  bool continues_ = false;  // see ScriptRun
  int stopped_scripts_ = 0;

  ScriptRun script_;
  commands::ScriptProgress progress_;
  uint64_t weight_before_script_ = 0;
  bool in_script_ = false;
  bool deferred_ = false;  // the script is still short, and counts as work of a long part
  Ruling part_ruling_;     // if deferred_ and not announced_

  std::string_view read_name_;  // empty unless RunRead is running
  Tally read_tally_;
  bool read_is_listed_ = false;
  Status read_error_;
};

}  // namespace metastore::replica
