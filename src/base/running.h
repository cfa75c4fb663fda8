// Running: the context of the command that this thread runs, for code far below the handler. The
// Txn charges a write to the budget and the keyspace counts a hit without being passed either.
//
// This is the only thread-local variable that carries such context. commands::RunCommand sets the
// fields that belong to one command, and a thread sets those that say how it may wait. A null field
// switches its mechanism off. A fiber has its own copy, which it swaps in while it runs.
#pragma once

#include <cstdint>
#include <type_traits>
#include <utility>

namespace metastore {

class DryRun;
class GlobPoll;
class MemoryBudget;
class ReadTurn;
class WorkWatch;
namespace engine {
class DiskWait;
class SlowReadListener;
}  // namespace engine
namespace script {
class HeapLoan;
}
namespace types {
class Lookups;
class UseRecorder;
}  // namespace types

// Why the current work is not charged to the command (engine/core/uncharged.h).
enum class Exemption : uint8_t { kNone, kUnpaid, kNodeLocal };

struct Running {
  // What the command is charged.
  MemoryBudget* budget = nullptr;
  script::HeapLoan* heap_loan = nullptr;
  WorkWatch* watch = nullptr;
  GlobPoll* glob_poll = nullptr;
  uint64_t glob_work = 0;  // so far
  Exemption exemption = Exemption::kNone;
  bool needs_whole_pages = false;

  // What it adds to the statistics.
  bool counts_uses = false;
  types::UseRecorder* uses = nullptr;
  types::Lookups* lookups = nullptr;

  // How it waits for memory and for the disk.
  bool is_client_read = false;
  ReadTurn* turn = nullptr;
  engine::DiskWait* disk_wait = nullptr;
  engine::SlowReadListener* slow_reads = nullptr;
  DryRun* dry_run = nullptr;
};

constinit inline thread_local Running this_run;

// Sets one field of this_run until it is destroyed.
template <auto kField>
class RunningScope {
 public:
  using Value = std::remove_reference_t<decltype(std::declval<Running&>().*kField)>;

  explicit RunningScope(Value value) : outer_(std::exchange(this_run.*kField, value)) {}
  ~RunningScope() { this_run.*kField = outer_; }
  RunningScope(const RunningScope&) = delete;
  RunningScope& operator=(const RunningScope&) = delete;

 private:
  const Value outer_;
};

}  // namespace metastore
