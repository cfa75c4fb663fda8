#include "replica/scripts/read_scripts.h"

#include <utility>

#include "commands/core/errors.h"

namespace metastore::replica {

void ReadScripts::Watch::Begin(std::string_view name, bool is_function) {
  const MutexLock lock(scripts_->mutex_);
  const RunKind kind = is_function ? RunKind::kFunction : in_apply_.value_or(RunKind::kScript);
  script_ = {std::string(name), kind, scripts_->clock_->BootNs()};
  scripts_->watches_.insert(this);
}

bool ReadScripts::Watch::MayContinue(const commands::ScriptProgress&) {
  const int64_t timeout_ms = scripts_->timeout_ms();
  if (killed_.load(std::memory_order_relaxed)) {
    error_ = Status(Code::kReply, std::string(kScriptKilledError),
                    static_cast<uint8_t>(resp::Cause::kScriptKilled));
  } else if (cancelled_.load(std::memory_order_relaxed)) {
    error_ = commands::errors::Custom("ERR the script was stopped: the node is shutting down");
  } else if (HasTimedOut(script_, timeout_ms, scripts_->clock_->BootNs())) {
    error_ = Status(Code::kReply, ScriptTimeoutError(timeout_ms),
                    static_cast<uint8_t>(resp::Cause::kScriptRanTooLong));
  }
  return error_.ok();
}

Status ReadScripts::Watch::End(const commands::ScriptProgress&, std::string_view) {
  Leave();
  has_stopped_one_ |= !error_.ok();
  return std::exchange(error_, Status::Ok());
}

void ReadScripts::Watch::Leave() {
  const MutexLock lock(scripts_->mutex_);
  scripts_->watches_.erase(this);
  killed_.store(false, std::memory_order_relaxed);
}

bool ReadScripts::KillAll(bool only_in_apply) {
  const MutexLock lock(mutex_);
  bool found = false;
  for (Watch* watch : watches_) {
    if (only_in_apply && !watch->in_apply_) continue;
    watch->killed_.store(true, std::memory_order_relaxed);
    found = true;
  }
  return found;
}

size_t ReadScripts::size() const {
  const MutexLock lock(mutex_);
  return watches_.size();
}

std::optional<RunningScript> ReadScripts::Oldest() const {
  const MutexLock lock(mutex_);
  std::optional<RunningScript> oldest;
  for (const Watch* watch : watches_) {
    if (!oldest || watch->script_.began_ns < oldest->began_ns) oldest = watch->script_;
  }
  return oldest;
}

}  // namespace metastore::replica
