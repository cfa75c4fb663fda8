// Damage: what this process knows of damaged files in its data directory. Any thread.
//
// Damage to the state is also written to the file DAMAGED, because the next start would not read
// the same block by itself. A damaged log needs no marker, since every start reads all of it.
// cli/repair/README.md describes what the node does with this knowledge.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string>

#include "base/mutex.h"
#include "base/status.h"

namespace metastore::engine {

// The process exits with it when it cannot trust its disk, so that no supervisor restarts it.
inline constexpr int kExitBadDisk = 4;
// Ends the last message of a node that cannot repair itself.
inline constexpr char kDamageRemedy[] =
    ". Nothing has been deleted. Replace this member if another has a good copy, or else restore a "
    "backup with `metaStore restore` (docs/operating/repair.md)";
// The first begins the marker if the damage has stopped the process before any verification.
inline constexpr char kFatalPrefix[] = "fatal: ";
inline constexpr char kFoundPrefix[] = "found: ";

// Removes the files at `path` from the page cache, which can be bad while the disk is good.
void DropCachedPages(const std::string& path);
// Runs `attempt`, which reads the files at `path`. Its kCorruption counts only if it recurs
// after a pause and DropCachedPages, so a passing error or a bad page in the cache is no damage.
// The storage must also work before and after that second attempt; otherwise the call waits for it.
Status ConfirmDamage(const std::string& path, const std::function<Status()>& attempt);

class Damage {
 public:
  enum Part : uint8_t { kState, kLog, kIdentity };

  static Damage& OfProcess();

  // Returns the text of the marker, which the caller must confirm with Report or drop with Clear.
  // Without this call, as in tools, nothing is recorded.
  std::string Open(const std::string& data_directory);

  // A file has failed its verification. `finding` names it.
  void Report(Part part, const std::string& finding);
  // ConfirmDamage for the files of the state. It reports what is confirmed.
  Status VerifyState(const std::function<Status()>& attempt);
  void Clear(Part part);
  bool Has(Part part) const { return known_[part].load(std::memory_order_relaxed); }
  std::string Finding(Part part) const;
  // How often this process has found its log or its identity damaged.
  int64_t log_findings() const { return log_findings_; }

  // For a thread that has met a bad copy and cannot continue. It leaves `failure` in the marker,
  // for the next start to verify, and then restarts or aborts the process.
  [[noreturn]] void Stop(const std::string& failure);
  // The function by which Stop restarts the process; with null it aborts.
  void SetRestart(void (*restart)()) { restart_ = restart; }

 private:
  void WriteMarker(const std::string& text) REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::string directory_ GUARDED_BY(mutex_);
  std::array<std::string, 3> findings_ GUARDED_BY(mutex_);
  std::array<std::atomic<bool>, 3> known_ = {};
  std::atomic<int64_t> log_findings_ = 0;
  std::atomic<void (*)()> restart_ = nullptr;
};

}  // namespace metastore::engine
