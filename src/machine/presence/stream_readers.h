// StreamReaders: this node's clients that are blocked in XREAD. Apply runs their commands right
// after a write to their streams, so they get an entry even if the next command removes it.
//
// XREAD changes nothing, so none of this is replicated and the writer does not wait. A client that
// the limits leave out still reads again after the commit (server/dispatch/blocked.h).
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "engine/core/txn.h"
#include "machine/presence/wait_records.h"

namespace metastore::replica {

inline constexpr size_t kMaxStreamReadsPerEntry = 128;
inline constexpr size_t kMaxStreamReadBytes = 64 << 10;  // of a reply
// Their IDs start here, above those of queued waits.
inline constexpr uint64_t kFirstStreamReaderId = uint64_t{1} << 63;

class StreamReaders {
 public:
  // Any thread. Add returns the ID of the kWaitEnded event that may bring the reply.
  uint64_t Add(Wait wait, const std::vector<std::string>& keys);
  void Remove(uint64_t id);
  bool any() const { return any_.load(); }

  // Apply role.
  void BeginEntry() { reads_left_ = kMaxStreamReadsPerEntry; }
  void OnTouch(int db, std::string_view key);
  bool has_woken() const { return !woken_.empty(); }
  void Serve(engine::Txn& txn);

 private:
  struct Reader {
    Wait wait;
    std::vector<std::string> keys;
  };
  // Shared, because apply may be running a reader while its client leaves.
  using ById = std::map<uint64_t, std::shared_ptr<const Reader>>;

  std::atomic<bool> any_{false};
  Mutex mutex_;
  uint64_t next_id_ GUARDED_BY(mutex_) = kFirstStreamReaderId;
  ById readers_ GUARDED_BY(mutex_);
  std::map<WaitKey, ById, WaitKeyOrder> by_key_ GUARDED_BY(mutex_);

  ById woken_;
  size_t reads_left_ = 0;
};

}  // namespace metastore::replica
