// ScriptTrace: reports the commands that the scripts of this node's clients call: as events for key
// tracking, MONITOR and the audit log, and as sums for INFO commandstats. No script's result
// depends on it.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "acl/selector.h"
#include "base/clock.h"
#include "commands/core/call_stats.h"
#include "commands/core/notify.h"
#include "engine/core/events.h"

namespace metastore::commands {

class ScriptTrace {
 public:
  // The pointers outlive the object.
  void Attach(engine::Events* events, const Clock* clock) {
    events_ = events;
    clock_ = clock;
  }

  void Rejected(const NamedCommand& command) {
    if (active() && command.spec != nullptr) ++StatsOf(command).rejected;
  }
  void Begin(const NamedCommand& command, int db, Args args) {
    if (!active()) return;
    if (events_->WantsCalls() && !command.spec->Has(Trait::kAudited)) events_->Call(db, args);
    NotifyReads(*command.spec, args, events_);
    began_ns_ = clock_->BootNs();
  }
  void End(const NamedCommand& command, int db, Args args, std::string_view reply) {
    if (!active()) return;
    CallStats& stats = StatsOf(command);
    ++stats.calls;
    stats.ns += static_cast<uint64_t>(clock_->BootNs() - began_ns_);
    stats.failed += reply.starts_with('-');
    if (!command.spec->Has(Trait::kAudited) || node() == nullptr) return;
    // No number of other events may hide it from the audit log, which takes only so many.
    constexpr uint64_t kMaxAudited = 1000;
    const bool is_due = !reply.starts_with('-') && stats.calls - stats.failed <= kMaxAudited;
    if (is_due || events_->WantsCalls()) events_->Call(db, args);
  }

  // Null unless the script's client is this node's.
  const engine::Interest* node() const { return active() ? events_->listeners() : nullptr; }
  bool has_stats() const { return !stats_.empty(); }
  std::vector<CallStats> TakeStats() { return std::exchange(stats_, {}); }

 private:
  bool active() const { return events_ != nullptr && !events_->origin().elsewhere(); }
  CallStats& StatsOf(const NamedCommand& command) {
    for (CallStats& stats : stats_) {
      if (stats.spec == command.spec) return stats;
    }
    return stats_.emplace_back(CallStats{command.spec, command.container});
  }

  engine::Events* events_ = nullptr;
  const Clock* clock_ = nullptr;
  int64_t began_ns_ = 0;
  std::vector<CallStats> stats_;
};

}  // namespace metastore::commands
