#include "replica/scripts/log_scripts.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "script/vm.h"

namespace metastore::replica {

void LogScripts::Begin(const ScriptRun& run) {
  const int64_t now_ns = clock_->BootNs();
  told_long_ = false;
  steps_.store(0, std::memory_order_relaxed);
  const MutexLock lock(mutex_);
  current_.id = run.id;
  current_.script.name = run.name;
  current_.script.kind = run.kind;
  if (!run.continues) current_.script.began_ns = now_ns;
  current_.active = true;
  current_.abortable = run.abortable;
  current_.is_long = false;
  current_.proposal.reset();
  current_.proposed_ns.reset();
  const Verdict* verdict = run.abortable ? index_.Find(run.id) : nullptr;
  must_stop_.store(verdict != nullptr && verdict->aborts(), std::memory_order_relaxed);
}

bool LogScripts::MayContinue(const commands::ScriptProgress& progress) {
  steps_.store(progress.steps, std::memory_order_relaxed);
  if (progress.is_long && !std::exchange(told_long_, true)) {
    {
      const MutexLock lock(mutex_);
      current_.is_long = true;
      if (abandonments_ > 0) must_stop_.store(true, std::memory_order_relaxed);
    }
    wake_();
  }
  const int64_t abandon_at_ns = abandon_at_ns_.load(std::memory_order_relaxed);
  if (abandon_at_ns != INT64_MAX && clock_->BootNs() >= abandon_at_ns) must_stop_.store(true);
  return !must_stop_.load(std::memory_order_relaxed);
}

// Replicas must reach the same outcome however far each has got. An abort in the log therefore
// always holds, but a commit holds only if this replica has not stopped the run. One that has, for
// a shutdown or a snapshot, gives up the entry instead. Without a verdict, a long run that can be
// aborted waits for one, and any other run stands.
std::optional<Ruling> LogScripts::Decide(const commands::ScriptProgress& progress,
                                         std::string_view limit_error) {
  const Verdict* verdict = current_.abortable ? index_.Find(current_.id) : nullptr;
  const bool aborts = verdict != nullptr && verdict->aborts();
  const bool was_stopped = must_stop_.load(std::memory_order_relaxed);
  Ruling ruling;
  if (aborts || (verdict != nullptr && !was_stopped)) {
    ruling = index_.RulingOn(current_.id);
  } else if (was_stopped) {
    ruling.abandons = true;
  } else if (progress.is_long && current_.abortable) {
    if (abandonments_ == 0) {
      current_.is_long = true;
      // Aborting a script that met a limit spares slower replicas, and replays, the rest of it.
      if (!current_.proposal) current_.proposal = limit_error;
      return std::nullopt;
    }
    ruling.abandons = true;
  }
  if (aborts) aborted_.fetch_add(1, std::memory_order_relaxed);
  Settle(aborts ? KillOutcome::kKilled : KillOutcome::kNotBusy);
  current_.active = false;
  return ruling;
}

std::optional<Ruling> LogScripts::TryEnd(const commands::ScriptProgress& progress,
                                         std::string_view limit_error) {
  const MutexLock lock(mutex_);
  return Decide(progress, limit_error);
}

Ruling LogScripts::End(const commands::ScriptProgress& progress, std::string_view limit_error) {
  std::optional<Ruling> ruling = TryEnd(progress, limit_error);
  if (!ruling) {
    wake_();
    const MutexLock lock(mutex_);
    while (!(ruling = Decide(progress, limit_error))) changed_.Wait(mutex_);
  }
  return std::move(*ruling);
}

void LogScripts::Settle(KillOutcome outcome) {
  for (KillRequest& kill : kills_) {
    if (!kill.outcome && kill.run == current_.id) kill.outcome = outcome;
  }
}

bool LogScripts::IsShown() const {
  return current_.active && (current_.script.kind <= RunKind::kFunction || current_.is_long ||
                             clock_->BootNs() - current_.script.began_ns >= kScriptAlarmNs);
}

bool LogScripts::AwaitsVerdict() const {
  return current_.active && current_.abortable && current_.is_long &&
         index_.Find(current_.id) == nullptr;
}

void LogScripts::Update(raft::Index shown) {
  if (!current_.active) return;
  if (!current_.abortable) {
    const bool is_script = current_.script.kind <= RunKind::kFunction;
    return Settle(is_script ? KillOutcome::kOldVersion : KillOutcome::kUnstoppable);
  }
  if (const Verdict* verdict = index_.Find(current_.id)) {
    if (verdict->aborts()) must_stop_.store(true, std::memory_order_relaxed);
    const bool has_ended = current_.proposal == "";
    if (!verdict->aborts() && !has_ended) Settle(KillOutcome::kCommitted);
    changed_.NotifyAll();
  } else if (current_.is_long && shown + 1 >= current_.id.entry) {
    // The log up to this index has no verdict on the run, so it lets no replica get past it. All
    // earlier entries are visible here, so the visible state is current for reads up to that index.
    readable_through_.store(index_.last_index(), std::memory_order_release);
  }
}

void LogScripts::OnCommitted(std::span<const raft::Entry> entries, raft::Index shown) {
  const MutexLock lock(mutex_);
  index_.OnApplied(shown);
  for (const raft::Entry& entry : entries) index_.Add(entry);
  Update(shown);
}

bool LogScripts::IsHeld() const {
  const MutexLock lock(mutex_);
  return AwaitsVerdict();
}

std::optional<std::string> LogScripts::AbortReason(const Limits& limits, int64_t now_ns) const {
  const auto is_for_current = [id = current_.id](const KillRequest& kill) {
    return kill.run == id;
  };
  if (std::ranges::any_of(kills_, is_for_current)) return std::string(kScriptKilledError);
  if (HasTimedOut(current_.script, limits.timeout_ms, now_ns)) {
    return ScriptTimeoutError(limits.timeout_ms);
  }
  if (steps_.load(std::memory_order_relaxed) > limits.steps) {
    return script::StepLimitError(limits.steps);
  }
  return std::nullopt;
}

std::optional<std::string> LogScripts::Poll(const Limits& limits, raft::Index shown) {
  const int64_t now_ns = clock_->BootNs();
  std::optional<std::string> batch;
  std::vector<KillRequest> answered;
  {
    const MutexLock lock(mutex_);
    Update(shown);
    if (AwaitsVerdict()) {
      if (!current_.proposal) current_.proposal = AbortReason(limits, now_ns);
      const bool is_due =
          !current_.proposed_ns || now_ns - *current_.proposed_ns >= kVerdictRetryNs;
      if (current_.proposal && is_due) {
        current_.proposed_ns = now_ns;
        batch = VerdictBatch(EncodeVerdict({current_.id, *current_.proposal}));
      }
    }
    std::erase_if(kills_, [&](KillRequest& kill) {
      if (!kill.outcome && now_ns < kill.deadline_ns) return false;
      answered.push_back(std::move(kill));
      return true;
    });
  }
  for (const KillRequest& kill : answered) kill.done(kill.outcome.value_or(KillOutcome::kNoQuorum));
  return batch;
}

bool LogScripts::Kill(int64_t deadline_ns, KillDone done) {
  {
    const MutexLock lock(mutex_);
    if (!IsShown() || abandonments_ > 0) return false;
    kills_.push_back({current_.id, deadline_ns, std::move(done), std::nullopt});
  }
  wake_();
  return true;
}

void LogScripts::Abandon() {
  std::vector<KillRequest> answered;
  {
    const MutexLock lock(mutex_);
    if (abandonments_++ == 0) abandon_at_ns_.store(clock_->BootNs() + kScriptAlarmNs);
    if (current_.active && current_.is_long) must_stop_.store(true, std::memory_order_relaxed);
    answered.swap(kills_);
    changed_.NotifyAll();
  }
  for (const KillRequest& kill : answered) kill.done(kill.outcome.value_or(KillOutcome::kNoQuorum));
}

void LogScripts::Resume() {
  const MutexLock lock(mutex_);
  CHECK_GT(abandonments_, 0);
  if (--abandonments_ == 0) abandon_at_ns_.store(INT64_MAX);
}

std::optional<RunningScript> LogScripts::running() const {
  const MutexLock lock(mutex_);
  return IsShown() ? std::optional(current_.script) : std::nullopt;
}

}  // namespace metastore::replica
