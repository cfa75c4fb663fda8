// HeldWrites: writes that timed out while the cluster had never had a leader. Their clients were
// told that the outcome is unknown, and the writes enter the log when the cluster is founded, so a
// client may start before the last founder does. They are in memory only. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/mutex.h"
#include "commands/core/command_spec.h"
#include "replica/replica.h"

namespace metastore::server {

inline constexpr uint32_t kMaxHeldWrites = 1024;
inline constexpr size_t kMaxHeldBytes = 4 << 20;

class HeldWrites {
 public:
  // False: a limit is reached, or they were released already.
  bool Hold(int db, commands::Args args);
  // Submits them in order, or drops them unless `permitted`. Later calls do nothing. io role.
  void Release(replica::Replica* replica, bool permitted);

 private:
  Mutex mutex_;
  replica::BatchBuilder batch_ GUARDED_BY(mutex_);
  bool released_ GUARDED_BY(mutex_) = false;
};

}  // namespace metastore::server
