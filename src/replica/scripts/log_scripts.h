// LogScripts: the Referee of a live node. It holds a long run until a committed verdict decides
// it, and proposes that verdict: commit when the script ends here, abort on SCRIPT KILL or at a
// limit. Any node may propose, and the first record in the log counts.
//
// Time and entries are passed in and proposals are returned, so the simulator runs it unchanged.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "machine/verdicts/referee.h"
#include "replica/scripts/running_script.h"
#include "replica/scripts/verdict_index.h"

namespace metastore::replica {

// A proposal can time out before it reaches a leader, so it is repeated.
inline constexpr int64_t kVerdictRetryNs = 1'000'000'000;

enum class KillOutcome : uint8_t {
  kKilled,
  kNotBusy,      // the script ended first
  kCommitted,    // another node has completed it, and this one is catching up
  kOldVersion,   // its entry is older than state machine 10
  kUnstoppable,  // it is background work, or a command older than state machine 11
  kNoQuorum,     // no verdict was committed in time
};

class LogScripts final : public Referee {
 public:
  struct Limits {
    int64_t timeout_ms = 0;  // 0: none
    uint64_t steps = UINT64_MAX;
  };
  using KillDone = std::function<void(KillOutcome)>;

  // `wake` asks for a call of Poll. The clock outlives the object.
  LogScripts(const Clock* clock, std::function<void()> wake)
      : clock_(clock), wake_(std::move(wake)) {}

  // --- apply role ------------------------------------------------------------------------------
  void Begin(const ScriptRun& run) override;
  bool MayContinue(const commands::ScriptProgress& progress) override;
  Ruling End(const commands::ScriptProgress& progress, std::string_view limit_error) override;
  // End without the wait; empty while the verdict is outstanding.
  std::optional<Ruling> TryEnd(const commands::ScriptProgress& progress,
                               std::string_view limit_error);
  // A snapshot was installed, which ends one call of Abandon.
  void Resume();

  // --- raft role -------------------------------------------------------------------------------
  // Committed entries, in order. `shown` is the index that a View includes.
  void OnCommitted(std::span<const raft::Entry> entries, raft::Index shown);
  // Apply is inside a long run that has no verdict yet.
  bool IsHeld() const;
  // Returns a batch of one item to submit, or nothing.
  std::optional<std::string> Poll(const Limits& limits, raft::Index shown);

  // --- any thread ------------------------------------------------------------------------------
  // No replica has published anything after the visible state while the log up to this index was
  // all that was committed. A View therefore serves every read whose read index is at most this.
  raft::Index readable_through() const { return readable_through_.load(std::memory_order_acquire); }
  // False: no script is running. Otherwise `done` is called once, from Poll or Abandon.
  bool Kill(int64_t deadline_ns, KillDone done);
  // Makes a long run give up its entry, for a shutdown or a snapshot. Any other run does so after
  // kScriptAlarmNs.
  void Abandon();
  std::optional<RunningScript> running() const;
  uint64_t aborted() const { return aborted_.load(std::memory_order_relaxed); }

 private:
  struct Current {
    RunId id;
    RunningScript script;
    bool active = false;
    bool abortable = false;
    bool is_long = false;
    std::optional<std::string> proposal;  // Verdict::error
    std::optional<int64_t> proposed_ns;
  };
  struct KillRequest {
    RunId run;
    int64_t deadline_ns = 0;
    KillDone done;
    std::optional<KillOutcome> outcome;
  };

  std::optional<Ruling> Decide(const commands::ScriptProgress& progress,
                               std::string_view limit_error) REQUIRES(mutex_);
  // Other work than scripts is shown to operators only once it is long or slow.
  bool IsShown() const REQUIRES(mutex_);
  bool AwaitsVerdict() const REQUIRES(mutex_);
  // Publishes what follows from the current run and the index.
  void Update(raft::Index shown) REQUIRES(mutex_);
  void Settle(KillOutcome outcome) REQUIRES(mutex_);
  std::optional<std::string> AbortReason(const Limits& limits, int64_t now_ns) const
      REQUIRES(mutex_);

  const Clock* const clock_;
  const std::function<void()> wake_;
  bool told_long_ = false;  // apply role

  mutable Mutex mutex_;
  CondVar changed_;
  VerdictIndex index_ GUARDED_BY(mutex_);
  Current current_ GUARDED_BY(mutex_);
  std::vector<KillRequest> kills_ GUARDED_BY(mutex_);  // at most one for each client
  int abandonments_ GUARDED_BY(mutex_) = 0;

  std::atomic<bool> must_stop_{false};
  std::atomic<int64_t> abandon_at_ns_{INT64_MAX};
  std::atomic<uint64_t> steps_{0};
  std::atomic<uint64_t> aborted_{0};
  std::atomic<raft::Index> readable_through_{0};
};

}  // namespace metastore::replica
