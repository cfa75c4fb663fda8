// DeclaredSettings: connects this node's configuration with the options of the cluster. It stores
// what the file, environment and flags declare, and puts the cluster's values in force. Any thread.
//
// The node's Origin decides what a declaration does. A member's edits change the cluster
// (machine/settings_item.h). A node that has joined only records its declarations. After a restore,
// values that a member of the former cluster declared too are no edits. Founders, upgraded members
// and a restored node give first values, once each. A stand-in undoes every CONFIG SET.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "base/mutex.h"
#include "engine/core/cluster_settings.h"
#include "server/node/resubmitter.h"
#include "server/node/user_changes.h"

namespace metastore::server {

struct Command;
struct OptionSpec;

// For a CONFIG SET of an option of the cluster: the state-machine version that stores all of them.
std::optional<uint8_t> ClusterOptionsVersion(const Command& command, commands::Args args);

class DeclaredSettings {
 public:
  // Before the replica starts. The server outlives the object, and the replica stops first.
  DeclaredSettings(Server* server, raft::NodeId node, Origin origin, const engine::View& state);

  bool stored() const { return stored_.load(std::memory_order_relaxed); }
  // For a node that has caught up, until stored(). Returns false while clients should wait for it;
  // they do not wait for the upgrade of other members. I/O role. It may be stopped at any read.
  bool Store();
  // Reads what Store reads.
  static void Load(const engine::View& view);
  // CONFIG REWRITE has saved these values, so the next start must not take them for a change.
  void OnRewrite(const Settings& saved);

 private:
  struct Items;

  // Whether the version is about to rise, for a bounded time.
  bool AwaitsVersion(uint8_t version) REQUIRES(store_mutex_);
  // What has to go through the log next; nothing once all is stored.
  Items NextItems(const engine::View& view, uint8_t version) REQUIRES(store_mutex_);
  Items DropInherited(const engine::View& view, const engine::SettingValues& declared) const;
  Items FirstValues(const engine::View& view, const engine::SettingValues& stored,
                    bool is_late) const REQUIRES(store_mutex_);
  // Logs the values of the configuration that are not in force: all, or those that were `before`.
  void ReportOverrides(const Settings* before) const;

  // The cluster's values, after a change or a snapshot. Apply role.
  void OnStored(const engine::SettingValues& stored);
  void PutInForce(const engine::SettingValues& stored) REQUIRES(mutex_);
  // Nullopt if the node keeps its present value.
  std::optional<std::string> ValueInForce(const OptionSpec& option, const Settings& present,
                                          const engine::SettingValues& stored) const
      REQUIRES(mutex_);

  Server& server_;
  const raft::NodeId node_;
  const bool is_restored_;
  std::atomic<bool> stored_{false};

  Mutex store_mutex_;  // held while reading the state, so apply never takes it
  engine::SettingValues declared_ GUARDED_BY(store_mutex_);
  Origin origin_ GUARDED_BY(store_mutex_);
  bool is_rewritten_ GUARDED_BY(store_mutex_) = false;  // and not yet recorded
  // All declarations that this state-machine version knows are stored.
  std::optional<uint8_t> stored_at_version_ GUARDED_BY(store_mutex_);
  int64_t await_version_until_ns_ GUARDED_BY(store_mutex_) = 0;
  Resubmitter resubmitter_ GUARDED_BY(store_mutex_);

  Mutex mutex_;  // taken after store_mutex_
  engine::SettingValues values_ GUARDED_BY(mutex_);
  // The edits are in force on this node from its start, before a quorum has stored them.
  std::set<std::string, std::less<>> edited_ GUARDED_BY(mutex_);
  bool has_given_first_values_ GUARDED_BY(mutex_) = false;
};

}  // namespace metastore::server
