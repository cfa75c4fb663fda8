// PropagatedSettings: keeps this node's values of the propagated options in line with the log. Any
// thread.
//
// No replicated result depends on these options, so CONFIG SET changes them here at once and never
// fails for lack of a quorum. The value is then pending: it is proposed until it or a newer value
// has been applied (engine/core/propagated_names.h). In force is the pending value, else the
// cluster's, else the one that this node started with.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "commands/core/command_table.h"
#include "engine/core/cluster_settings.h"
#include "machine/batch.h"

namespace metastore::server {

class Server;
struct Settings;

// Whether the command is a CONFIG SET of at least one propagated option.
bool SetsPropagatedOption(const Command& command, commands::Args args);

class PropagatedSettings {
 public:
  // How long the reply to CONFIG SET waits for the log.
  static constexpr int64_t kMaxReplyDelayNs = 2'000'000'000;

  using PutInForce = std::function<void(Server&, const Settings& before, const Settings& now)>;

  // Before the replica starts. The server outlives the object, and the replica stops first.
  PropagatedSettings(Server* server, const engine::View& state, PutInForce put_in_force);

  // CONFIG SET has changed these values on this node. True, only if `can_wait`: they have been
  // submitted, and the caller must use ReplyWhenApplied. I/O role.
  bool Propose(const engine::SettingValues& values, bool can_wait);
  // Answers the ticket with OK once nothing is pending, no leader is known or kMaxReplyDelayNs have
  // passed. A connection waits for one reply at a time, so maxclients limits the tickets.
  void ReplyWhenApplied(replica::Lane lane, uint64_t ticket);
  // At the end of each turn of a loop.
  void Poll() {
    if (has_pending_.load(std::memory_order_relaxed)) [[unlikely]]
      Retry();
  }

 private:
  struct DelayedReply {
    replica::Lane lane;
    uint64_t ticket;
    int64_t deadline_ns;
  };

  // The cluster's values of all options, after a change or a snapshot. Apply role.
  void OnStored(const engine::SettingValues& stored);
  void Retry();
  bool TrySubmit(int64_t now_ns) REQUIRES(mutex_);
  void ReplyUpTo(int64_t deadline_ns) REQUIRES(mutex_);
  void Adopt(const std::string& name, const std::string& value);

  Server* const server_;
  const PutInForce put_in_force_;
  std::atomic<bool> has_pending_{false};
  Mutex mutex_;
  engine::SettingValues at_start_ GUARDED_BY(mutex_);
  engine::SettingValues stored_ GUARDED_BY(mutex_);
  engine::SettingValues pending_ GUARDED_BY(mutex_);  // with stamps
  // The pending options whose CONFIG SET has certainly not been answered yet.
  std::set<std::string> unanswered_ GUARDED_BY(mutex_);
  std::vector<DelayedReply> replies_ GUARDED_BY(mutex_);
  int64_t submit_at_ns_ GUARDED_BY(mutex_) = 0;
  int64_t poll_at_ns_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::server
