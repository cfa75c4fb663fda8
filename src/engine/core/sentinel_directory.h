// SentinelDirectory: the master names that Sentinel clients have asked for, and the Sentinel ports
// of the nodes. A client ignores a +switch-master message for another name than its own, and it may
// ask one node and listen at another, so the nodes exchange their names.
//
// It is not replicated state, and only affects what this node's clients are sent. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/mutex.h"

namespace metastore::engine {

// Beyond this number, the name that was asked for least recently is forgotten.
inline constexpr size_t kMaxMasterNames = 128;
inline constexpr size_t kMaxMasterNameBytes = 128;

class SentinelDirectory {
 public:
  // Each name has the logical time of its last request. Nodes that have merged each other's names
  // therefore keep the same ones.
  using Names = std::map<std::string, uint64_t, std::less<>>;

  // Both ignore a name that is too long, or that cannot be the first word of a message.
  void Ask(std::string_view name);
  void Merge(const Names& names);
  Names names() const;
  // Whether a Sentinel client has asked any node since all of them last started together.
  bool IsInUse() const;
  // Whether Ask has added a name since the last call.
  bool TakeNews();

  // The value of sentinel-master-name.
  void SetOwnName(std::string name) {
    const MutexLock lock(mutex_);
    own_name_ = std::move(name);
  }
  std::string own_name() const {
    const MutexLock lock(mutex_);
    return own_name_;
  }

  // A port of 0 means that the node has none.
  void SetPort(uint64_t node, uint16_t port);
  uint16_t PortOf(uint64_t node) const;

 private:
  void Keep(std::string_view name, uint64_t asked_at) REQUIRES(mutex_);

  mutable Mutex mutex_;
  Names names_ GUARDED_BY(mutex_);
  std::string own_name_ GUARDED_BY(mutex_);
  uint64_t now_ GUARDED_BY(mutex_) = 0;
  bool has_news_ GUARDED_BY(mutex_) = false;
  bool has_warned_ GUARDED_BY(mutex_) = false;
  std::map<uint64_t, uint16_t> ports_ GUARDED_BY(mutex_);
};

}  // namespace metastore::engine
