// ReadScripts: the read-only scripts that run on this node for more than a moment. They change
// nothing, so the node ends them by itself, without the log. Any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>

#include "base/clock.h"
#include "base/mutex.h"
#include "commands/script_watcher.h"
#include "replica/scripts/running_script.h"

namespace metastore::replica {

class ReadScripts {
 public:
  // Watches one script at a time, and lists it from Begin to End.
  class Watch final : public commands::ScriptWatcher {
   public:
    // `scripts` outlives the object. `in_apply` is what it watches, if the apply role runs that.
    explicit Watch(ReadScripts* scripts, std::optional<RunKind> in_apply = {})
        : scripts_(scripts), in_apply_(in_apply) {}
    ~Watch() override { Leave(); }
    Watch(const Watch&) = delete;
    Watch& operator=(const Watch&) = delete;

    // May be called early for a script that waits for a thread, so that a kill reaches it too.
    void Begin(std::string_view name, bool is_function) override;
    bool MayContinue(const commands::ScriptProgress& progress) override;
    Status End(const commands::ScriptProgress& progress, std::string_view limit_error) override;
    // Ends the listing without an End.
    void Leave();
    // Ends this script and all later ones. Any thread.
    void Cancel() { cancelled_.store(true, std::memory_order_relaxed); }
    // Whether a script has ended because of a kill, a cancellation or the timeout.
    bool has_stopped_one() const { return has_stopped_one_; }

   private:
    friend class ReadScripts;

    ReadScripts* const scripts_;
    const std::optional<RunKind> in_apply_;
    RunningScript script_;  // written under the lock of scripts_
    Status error_;
    std::atomic<bool> killed_{false};
    std::atomic<bool> cancelled_{false};
    bool has_stopped_one_ = false;
  };

  explicit ReadScripts(const Clock* clock) : clock_(clock) {}

  // 0: none.
  void set_timeout_ms(int64_t ms) { timeout_ms_.store(ms, std::memory_order_relaxed); }
  int64_t timeout_ms() const { return timeout_ms_.load(std::memory_order_relaxed); }

  // Returns whether there was any.
  bool KillAll(bool only_in_apply = false);
  size_t size() const;
  std::optional<RunningScript> Oldest() const;

 private:
  const Clock* const clock_;
  std::atomic<int64_t> timeout_ms_{0};
  mutable Mutex mutex_;
  std::set<Watch*> watches_ GUARDED_BY(mutex_);
};

}  // namespace metastore::replica
