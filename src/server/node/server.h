// Server: what all io loops of a node share: the replica, the configuration, the command table,
// the clients and the statistics. Any thread, unless a member says otherwise.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <typeindex>
#include <vector>

#include "acl/acl_log.h"
#include "base/clock.h"
#include "base/latency_events.h"
#include "base/mutex.h"
#include "commands/core/command_table.h"
#include "config/settings.h"
#include "replica/replica.h"
#include "server/node/audit_log.h"
#include "server/node/clients.h"
#include "server/node/group_commit.h"
#include "server/node/held_writes.h"
#include "server/node/monitors.h"
#include "server/node/queued_wait_ids.h"
#include "server/node/slow_log.h"
#include "server/node/stats.h"
#include "server/node/subscriptions.h"
#include "server/node/user_accounts.h"
#include "server/node/users.h"
#include "server/node/write_drain.h"
#include "server/polling/idle_writes.h"

namespace metastore::server {

class Config;            // config/config.h
class DeclaredUsers;     // server/node/declared_users.h
class DeclaredSettings;  // server/options/declared_settings.h
class KeyProfile;        // server/node/key_profile.h
class DiskReaders;       // server/node/disk_readers.h
class NodeService;       // server/node/node_service.h

// Of client-side caching, all loops together, for INFO.
struct TrackingTotals {
  std::atomic<int64_t> clients{0};
  std::atomic<int64_t> keys{0};   // that are remembered
  std::atomic<int64_t> items{0};  // clients of each of them
  std::atomic<int64_t> prefixes{0};
  std::atomic<int64_t> bytes{0};
};

// What the state machine needs to know of the options, for the commands of this node's clients.
replica::OwnClientSettings OwnClientsOf(const Settings& settings);

enum class PauseMode : uint8_t { kNone, kWrites, kAll };

class Server {
 public:
  // The pointers are borrowed and outlive the Server.
  Server(replica::Replica* replica, Config* config, const Clock* clock,
         const CommandTable* commands);
  ~Server();

  replica::Replica& replica() { return *replica_; }
  Config& config() { return *config_; }
  // request-timeout, extended for distant members and slow disks.
  int64_t PatienceMs() const;
  const Clock& clock() const { return *clock_; }
  const CommandTable& commands() const { return *commands_; }
  ClientRegistry& clients() { return clients_; }
  Subscriptions& subscriptions() { return subscriptions_; }
  Monitors& monitors() { return monitors_; }
  SlowLog& slow_log() { return slow_log_; }
  SlowLog& large_requests() { return large_requests_; }
  SlowLog& large_replies() { return large_replies_; }
  // A View in which keys expire by this node's estimate of the time, since a local read cannot wait
  // for a log entry.
  std::unique_ptr<engine::View> NewLocalView() {
    std::unique_ptr<engine::View> view = replica_->NewView();
    view->ExpireByEstimate();
    return view;
  }
  DiskReaders& disk_readers() { return *disk_readers_; }
  KeyProfile& key_profile() { return *key_profile_; }
  // For LATENCY: a command of this node's clients ran so long.
  void Ran(const Command& command, int64_t ns) {
    const bool fast = (command.spec->flags & commands::kFast) != 0;
    replica_->latency_events().Took(fast ? LatencyEvent::kFastCommand : LatencyEvent::kCommand, ns,
                                    *clock_);
  }

  // 40 hex digits, another one at each start.
  const std::string& run_id() const { return run_id_; }
  int64_t start_wall_ms() const { return start_wall_ms_; }
  int64_t uptime_s() const;
  uint64_t startup_memory_bytes() const { return startup_memory_bytes_; }

  // The present options. A loop keeps a copy, and renews it when the version has changed.
  std::shared_ptr<const Settings> settings() const;
  uint64_t settings_version() const { return settings_version_.load(std::memory_order_acquire); }

  // --- users -----------------------------------------------------------------------------------
  // As of now, or later.
  std::shared_ptr<const Users> users();
  // False from the start of a node until it has once been as far as the cluster: others may have
  // been told of changes that it has not applied yet, and a new node has none at all.
  std::atomic<bool> knows_users{true};
  // Until the node has applied this entry, its stored users say nothing about the cluster's,
  // and users() has only the passwords of the node's own configuration.
  std::atomic<raft::Index> trusts_users_from{0};
  bool LacksUsers();
  HeldWrites held_writes;
  UserAccounts accounts;
  DeclaredUsers* declared_users = nullptr;        // set before the loops start; null in tests
  DeclaredSettings* declared_settings = nullptr;  // likewise
  std::vector<NodeService*> services;             // likewise
  const AclLog& acl_log() const { return acl_log_; }
  AclLog& acl_log() { return acl_log_; }
  AuditLog& audit() { return audit_; }
  // Of the owning loop.
  void RecordRefusal(const Session& session, std::string_view reason, std::string_view context,
                     std::string object, std::string_view user);

  // --- statistics ------------------------------------------------------------------------------
  // For each loop, before it runs. Lives as long as the Server.
  LoopStats* AddLoop();
  int loops() const;
  StatsSnapshot Stats() const;
  void ResetStats();  // CONFIG RESETSTAT
  // What one of the replica's counters has gained since then. Metrics use the counter itself.
  uint64_t SinceReset(const replica::ReplicaInfo& info,
                      uint64_t replica::ReplicaInfo::*counter) const;

  // --- CLIENT PAUSE ----------------------------------------------------------------------------
  // A later call never shortens the pause, nor weakens its mode while it lasts, as in Redis.
  void Pause(PauseMode mode, int64_t until_wall_ms);
  void Unpause();
  PauseMode pause_mode() const;
  int64_t pause_until_wall_ms() const { return pause_until_ms_.load(); }

  // --- SHUTDOWN --------------------------------------------------------------------------------
  // Main sets what a request does (it wakes the main thread); the first request counts.
  void SetShutdownHook(std::function<void()> hook);
  void RequestShutdown();

  // Writes are refused although the replica would take them (DEBUG, tests); never by default.
  bool DiskNearlyFull() const { return replica_->DiskNearlyFull(); }
  // The disk space that removing the copy of the last SAVE would free. Set before the loops start.
  std::function<uint64_t()> saved_copy_bytes = [] { return uint64_t{0}; };

  // --- TLS -------------------------------------------------------------------------------------
  // Main sets what reads the files of the options tls-…; it fails with a sentence for an operator.
  void SetTlsHook(std::function<Status(const Settings&)> hook);
  Status ReloadTls(const Settings& settings);
  // Unix time, or 0 without TLS. Set before the loops start.
  std::function<int64_t()> certificate_expiry_s = [] { return int64_t{0}; };

  // A planned stop has been announced, and the boot time at which it is due. The time is 0 until
  // the node has handed over its leadership.
  std::atomic<bool> is_leaving{false};
  std::atomic<int64_t> stops_at_ns{0};
  std::atomic<bool> was_cut_off{false};  // IsCutOff, as of the last second

  // Ports that are open, for INFO; set by the listeners.
  std::atomic<int> redis_port{0};
  std::atomic<int> tls_port{0};
  std::atomic<int> http_port{0};

  std::string cluster_id;  // the identity that all members share; set before the loops start

  // What features offer to their commands and to the centre, by type. Provide before the loops
  // start. Find returns null for what no feature has provided, as in most unit tests.
  template <class T>
  void Provide(T* service) {
    provided_[typeid(T)] = service;
  }
  template <class T>
  T* Find() const {
    const auto found = provided_.find(typeid(T));
    return found == provided_.end() ? nullptr : static_cast<T*>(found->second);
  }

  QueuedWaitIds queued_wait_ids;
  IdleWrites idle_writes;
  WriteDrain write_drain;
  TrackingTotals tracking_totals;
  std::atomic<int64_t> blocked_clients{0};
  // Of clients that are gone, while their last input is discarded. They count toward maxclients.
  std::atomic<size_t> lingering_sockets{0};
  std::atomic<uint64_t> client_memory{0};  // Session::memory of all, as of the loops' last turns
  // Sums over all loops (base/shared_total.h).
  std::atomic<uint64_t> bytes_in_log{0};    // of unanswered commands that enter the log
  std::atomic<uint64_t> bytes_of_reads{0};  // of the other unanswered commands
  std::atomic<uint64_t> stream_places{0};
  GroupCommit group_commit;

 private:
  // Passes the options to the parts of the node that do not read them at each use.
  void PutInForce(const Settings& before, const Settings& now);

  replica::Replica* const replica_;
  Config* const config_;
  const Clock* const clock_;
  const CommandTable* const commands_;
  std::map<std::type_index, void*> provided_;
  ClientRegistry clients_{&queued_wait_ids};
  Subscriptions subscriptions_;
  Monitors monitors_;
  SlowLog slow_log_;
  SlowLog large_requests_{clock_};
  SlowLog large_replies_{clock_};
  const std::unique_ptr<KeyProfile> key_profile_;
  AclLog acl_log_;
  AuditLog audit_;
  std::string run_id_;
  int64_t start_wall_ms_;
  int64_t start_boot_ns_;
  uint64_t startup_memory_bytes_;

  mutable Mutex mutex_;
  std::vector<std::unique_ptr<LoopStats>> loop_stats_ GUARDED_BY(mutex_);
  StatsSnapshot baseline_ GUARDED_BY(mutex_);  // what ResetStats takes off
  replica::ReplicaInfo replica_baseline_ GUARDED_BY(mutex_);
  std::function<void()> shutdown_hook_ GUARDED_BY(mutex_);
  std::function<Status(const Settings&)> tls_hook_ GUARDED_BY(mutex_);
  std::shared_ptr<const Users> users_ GUARDED_BY(mutex_);
  engine::ChangedUsers changed_users_ GUARDED_BY(mutex_);  // since users_

  std::atomic<uint64_t> settings_version_{1};
  std::atomic<bool> shutdown_{false};
  std::atomic<int64_t> pause_until_ms_{0};
  std::atomic<PauseMode> pause_mode_{PauseMode::kNone};
  // This comes last, because its jobs use the members above.
  std::unique_ptr<DiskReaders> disk_readers_;
};

}  // namespace metastore::server
