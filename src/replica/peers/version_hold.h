// VersionHold: whether the shard keeps its state-machine version (the option hold-version).
//
// The log cannot carry it, because the entries must stay readable by the release before. Instead,
// each member has a counter that is odd while it asks for the hold. All members store all counters
// and exchange them, and the higher one wins. A request therefore outlasts the member that made it,
// and any member can end it. Any thread.
//
//   holds  := (node:varint counter:varint)*
//   record := declared_at:byte holds      the binary's version if the file asked for it, else 0
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "raft/types.h"

namespace metastore::replica {

// Its name in the log store.
inline constexpr char kHoldRecord[] = "hold";

class VersionHold {
 public:
  // Only a change of `is_declared`, or a binary with another version, changes this node's request.
  void Open(raft::NodeId self, bool is_declared, std::string_view record);

  bool is_held() const;
  // CONFIG SET. False ends the requests of all members.
  void Set(bool holds);

  std::string Encode() const;
  void Merge(std::string_view holds);
  // The record, if it has changed since the last call.
  std::optional<std::string> TakeRecord();

 private:
  static constexpr size_t kMaxCounters = 1024;

  void SetRequest(raft::NodeId node, bool holds) REQUIRES(mutex_);
  std::string Holds() const REQUIRES(mutex_);

  mutable Mutex mutex_;
  raft::NodeId self_ GUARDED_BY(mutex_) = raft::kNoNode;
  char declared_at_ GUARDED_BY(mutex_) = 0;
  std::map<raft::NodeId, uint64_t> counters_ GUARDED_BY(mutex_);
  bool has_changed_ GUARDED_BY(mutex_) = false;
};

}  // namespace metastore::replica
