// AclLog: commands and logins that this node has refused, for ACL LOG and INFO. Any thread.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"

namespace metastore::server {

// What is kept of a key's name.
inline constexpr size_t kMaxAclObjectBytes = 1024;

struct AclLogEntry {
  std::string reason;   // "command", "database", "key", "channel", "auth"
  std::string context;  // "toplevel", "multi", "lua"
  std::string object;   // which command, key or channel
  std::string user;
  std::string client;  // a line of CLIENT LIST
  uint64_t id = 0;
  uint64_t count = 1;  // of the same within a minute
  int64_t created_ms = 0;
  int64_t updated_ms = 0;
};

class AclLog {
 public:
  // `most` entries are kept. Of the entry its id, count and times are set here.
  void Add(AclLogEntry entry, int64_t now_ms, size_t most);
  // The newest first.
  std::vector<AclLogEntry> Entries(size_t most) const;
  void Reset();
  // Since the start.
  uint64_t Refused(std::string_view reason) const;

 private:
  std::array<std::atomic<uint64_t>, 5> refused_{};
  mutable Mutex mutex_;
  std::deque<AclLogEntry> entries_ GUARDED_BY(mutex_);
  uint64_t next_id_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::server
