// DeclaredSettings: brings the cluster-wide and propagated options of this node's file, environment
// and flags into the replicated state. machine/settings_item.h decides which take effect. Any
// thread.
//
// Removing a declaration normally restores the default. After a restore or new-cluster, though, the
// stored declarations describe the configuration files of another cluster. The first start drops
// those that it does not repeat, and their values stay in force as if CONFIG SET had set them.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "engine/core/cluster_settings.h"
#include "replica/replica.h"

namespace metastore::server {

class Config;
struct Command;

// The state-machine version that the options of a CONFIG SET need; 0 for any other command, or if
// none of them is cluster-wide.
uint8_t ClusterOptionsVersion(const Command& command, commands::Args args);

class DeclaredSettings {
 public:
  // The configuration outlives the object.
  DeclaredSettings(const Config* config, raft::NodeId node);

  bool stored() const { return stored_.load(std::memory_order_relaxed); }
  // For a node that has caught up, until stored(). Returns false while clients should wait for it;
  // they do not wait for the upgrade of other members. I/O role. It may be stopped at any read.
  bool Store(replica::Replica* replica, int64_t now_ns);
  // Reads what Store reads.
  static void Load(const engine::View& view);
  // What a node that has not yet reached the cluster expects to be in force.
  engine::ClusterSettings Expected(const engine::View& view);
  // CONFIG REWRITE has saved these values, so the next start must not take them for a change.
  void OnRewrite(replica::Replica* replica, const engine::ClusterSettings& saved);

 private:
  uint8_t NeededVersion() const REQUIRES(mutex_);
  // Returns true once no declaration of a former cluster is left.
  bool DropInherited(replica::Replica* replica, const engine::View& view, int64_t now_ns)
      REQUIRES(mutex_);
  bool MaySubmit(int64_t now_ns) REQUIRES(mutex_);
  void WarnOfOverrides(const engine::View& view) const REQUIRES(mutex_);

  const Config* const config_;
  const raft::NodeId node_;
  std::atomic<bool> stored_{false};
  Mutex mutex_;
  engine::SettingValues declared_ GUARDED_BY(mutex_);
  bool inherits_ GUARDED_BY(mutex_);
  // All declarations that this state-machine version knows are stored.
  std::optional<uint8_t> stored_at_version_ GUARDED_BY(mutex_);
  int64_t submit_at_ns_ GUARDED_BY(mutex_) = 0;
  int64_t await_version_until_ns_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::server
