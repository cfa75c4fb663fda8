#include "server/node/server.h"

#include <random>
#include <utility>

#include "acl/user_store.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/queue_bytes.h"
#include "commands/slots/script_slots.h"
#include "config/config.h"
#include "config/memory_total.h"
#include "machine/presence/status.h"
#include "machine/shards/published.h"
#include "replica/patience.h"
#include "replica/scripts/supervisor.h"
#include "server/node/declared_users.h"
#include "server/node/disk_readers.h"
#include "server/node/key_profile.h"
#include "server/node/node_service.h"

namespace metastore::server {
namespace {

std::string MakeRunId() {
  std::random_device device;
  std::string id(40, '0');
  for (char& digit : id) digit = "0123456789abcdef"[device() & 15];
  return id;
}

replica::OptionChanges ReplicaChanges(const Settings& before, const Settings& now) {
  replica::OptionChanges changes;
  if (before.active_expire != now.active_expire) changes.active_expire = now.active_expire;
  changes.own_clients = OwnClientsOf(now);
  changes.script_limits = now.script;
  const bool is_resized = NodeMemory(now) != NodeMemoryBytes();
  if (is_resized) changes.log_cache_bytes = static_cast<size_t>(now.log_cache_bytes);
  if (is_resized || before.command_memory_bytes != now.command_memory_bytes) {
    changes.command_memory_bytes = OfferedCommandBytes(now);
  }
  if (is_resized || now.block_cache_bytes != before.block_cache_bytes ||
      now.record_cache_bytes != before.record_cache_bytes ||
      now.page_cache_bytes != before.page_cache_bytes) {
    changes.caches = CacheSizesOf(now);
    changes.prefetch_cache_bytes = ExpectedBlockBytes(now);
  }
  if (before.snapshot_bytes_per_s != now.snapshot_bytes_per_s) {
    changes.snapshot_bytes_per_second = static_cast<uint64_t>(now.snapshot_bytes_per_s);
  }
  return changes;
}

void ConfigureObservers(Server& server, const Settings& settings) {
  server.replica().interest().Shared<commands::StrictViolations>().wanted =
      settings.cluster_enabled;
  server.slow_log().SetLimits(Threshold(settings.slow_us, 1000), settings.slow_log_length);
  server.large_requests().SetLimits(Threshold(settings.large_request_bytes),
                                    settings.large_request_log_length);
  server.large_replies().SetLimits(Threshold(settings.large_reply_bytes),
                                   settings.large_reply_log_length);
  server.key_profile().EnableSlots(settings.slot_stats && settings.cluster_enabled);
  server.replica().latency_events().SetThreshold(settings.latency_threshold_ms);
  server.replica().interest().SetNotifyClasses(settings.notify_classes);
  server.replica().interest().notifies_own_slots =
      settings.cluster_enabled && settings.cluster_slots == "even";
  server.replica().interest().sentinels().SetOwnName(settings.sentinel_master_name);
  if (replica::ScriptSupervisor* scripts = server.replica().scripts()) {
    scripts->reads().set_timeout_ms(settings.script_timeout_ms);
  }
  for (NodeService* service : server.services) service->OnSettingsChanged(settings);
}

}  // namespace

replica::OwnClientSettings OwnClientsOf(const Settings& settings) {
  return {.encoding_limits = settings.encoding,
          .slow_ns = Threshold(settings.slow_us, 1000),
          .large_reply_bytes = Threshold(settings.large_reply_bytes)};
}

Server::Server(replica::Replica* replica, Config* config, const Clock* clock,
               const CommandTable* commands)
    : replica_(replica),
      config_(config),
      clock_(clock),
      commands_(commands),
      slow_log_(clock),
      key_profile_(std::make_unique<KeyProfile>(clock)),
      run_id_(MakeRunId()),
      start_wall_ms_(clock->WallMs()),
      start_boot_ns_(clock->BootNs()),
      startup_memory_bytes_(ReadMemoryInfo().allocated_bytes),
      disk_readers_(std::make_unique<DiskReaders>()) {
  baseline_.commands.resize(commands->size());
  ConfigureObservers(*this, *settings());
  config->SetListener(std::bind_front(&Server::PutInForce, this));
  engine::Interest& interest = replica->interest();
  monitors_.set_interest(&interest);
  // In a build without sharding or eviction, several threads would otherwise race to create these.
  shards::PublishedOf(interest);
  replica->space_limit();
  // Cluster clients add up the counts of the nodes themselves.
  const std::atomic<bool>* cluster_enabled = &interest.Shared<commands::StrictViolations>().wanted;
  interest.SetReceiverCount([this, cluster_enabled](bool shard, std::string_view channel) {
    int64_t own = subscriptions_.Receivers(shard, channel);
    const replica::PresenceStatus* const logged = replica_->presence();
    if (logged == nullptr) return own;
    const int64_t others = logged->subscribers().Receivers(shard, channel, logged->node());
    // Asked after `own`, which a change may be about to overtake.
    if (subscriptions_.is_ahead_of_log() && channel.size() <= engine::kMaxCountedNameBytes) {
      own = logged->subscribers().Receivers(shard, channel) - others;
    }
    return *cluster_enabled ? own : own + others;
  });
  interest.SetPatternTest([this] {
    const replica::PresenceStatus* const logged = replica_->presence();
    return subscriptions_.Count(ChannelKind::kPattern) > 0 ||
           (logged != nullptr && logged->subscribers().HasPatterns());
  });
}

Server::~Server() = default;

int64_t Server::uptime_s() const { return (clock_->BootNs() - start_boot_ns_) / 1000000000; }

int64_t Server::PatienceMs() const {
  return replica::PatienceMs(*replica_, config_->settings()->request_timeout_ms);
}

std::shared_ptr<const Settings> Server::settings() const { return config_->settings(); }

void Server::PutInForce(const Settings& before, const Settings& now) {
  disk_readers_->dry_runner().SetCacheBytes(ExpectedBlockBytes(now));
  const replica::OptionChanges changes = ReplicaChanges(before, now);
  if (changes.command_memory_bytes) SetCommandMemory(now);
  ConfigureObservers(*this, now);
  settings_version_.fetch_add(1, std::memory_order_release);
  if (now.UsesTls() && now.tls_auth_clients != before.tls_auth_clients &&
      now.tls_auth_clients != "no" && now.tls_ca_cert_file.empty() && now.tls_ca_cert_dir.empty()) {
    log::warn(
        "the cluster verifies client certificates, so this node refuses them; set "
        "tls-ca-cert-file");
  }
  if (before.log_level != now.log_level) CHECK_OK(log::SetLevel(now.log_level));
  replica_->ChangeOptions(changes);
}

bool Server::LacksUsers() {
  const raft::Index needed = trusts_users_from;
  if (needed != 0 && replica_->Info().applied_index >= needed) trusts_users_from = 0;
  return trusts_users_from != 0;
}

std::shared_ptr<const Users> Server::users() {
  const bool lacks = LacksUsers();
  MutexLock lock(mutex_);
  // Before the View: what that shows is not older.
  const uint64_t version = lacks ? Users::kOwnVersion : replica_->interest().users_version();
  if (users_ != nullptr && users_->version() == version) return users_;
  // A read may throw, and the names that have been taken must not be lost then.
  changed_users_.Add(replica_->interest().TakeChangedUsers());
  const std::unique_ptr<engine::View> view = replica_->NewView();
  const bool has_declared = declared_users != nullptr && declared_users->HasPendingChanges();
  if (users_ != nullptr && !users_->are_own() && !changed_users_.are_all && !has_declared) {
    users_ = std::make_shared<const Users>(version, *users_, changed_users_.names, *view);
  } else {
    std::vector<commands::User> users =
        lacks ? std::vector{commands::User::Default()} : commands::AllUsers(*view, FindCommandSpec);
    if (has_declared || (lacks && declared_users != nullptr)) {
      users = declared_users->InForce(std::move(users), lacks, *view, *this);
      // The ACL LOAD may have timed out, so nobody else need be waiting for this.
      if (declared_users->has_unrecorded_load()) {
        disk_readers_->Run([declared = declared_users] { declared->RecordLoad(); });
      }
    }
    users_ = std::make_shared<const Users>(version, std::move(users));
  }
  changed_users_ = {};
  return users_;
}

void Server::RecordRefusal(const Session& session, std::string_view reason,
                           std::string_view context, std::string object, std::string_view user) {
  if (reason == "auth") {
    audit_.FailedLogin({user, session.identity.peer_address}, users()->Find(user) != nullptr);
  } else {
    audit_.Denied({user, session.identity.peer_address}, reason, object);
  }
  AclLogEntry entry;
  entry.reason = reason;
  entry.context = context;
  entry.object = std::move(object);
  entry.user = user;
  const int64_t now_ms = clock_->WallMs();
  entry.client = FormatClient(session, now_ms);
  acl_log_.Add(std::move(entry), now_ms, settings()->acl_log_entries);
}

LoopStats* Server::AddLoop() {
  MutexLock lock(mutex_);
  loop_stats_.push_back(std::make_unique<LoopStats>(commands_->size()));
  settings_version_.fetch_add(1, std::memory_order_release);  // each loop's share is smaller now
  return loop_stats_.back().get();
}

int Server::loops() const {
  MutexLock lock(mutex_);
  return static_cast<int>(loop_stats_.size());
}

StatsSnapshot Server::Stats() const {
  StatsSnapshot sum;
  MutexLock lock(mutex_);
  sum.commands.resize(commands_->size());
  for (const auto& loop : loop_stats_) loop->AddTo(&sum);
  const StatsSnapshot& base = baseline_;
  sum.commands_processed -= base.commands_processed;
  sum.connections_received -= base.connections_received;
  sum.connections_rejected -= base.connections_rejected;
  sum.bytes_in -= base.bytes_in;
  sum.bytes_out -= base.bytes_out;
  sum.socket_reads -= base.socket_reads;
  sum.socket_writes -= base.socket_writes;
  sum.keyspace_hits -= base.keyspace_hits;
  sum.keyspace_misses -= base.keyspace_misses;
  sum.error_replies -= base.error_replies;
  sum.query_limit_disconnections -= base.query_limit_disconnections;
  sum.output_limit_disconnections -= base.output_limit_disconnections;
  sum.evicted_clients -= base.evicted_clients;
  for (size_t i = 0; i < sum.commands.size(); ++i) {
    sum.commands[i].calls -= base.commands[i].calls;
    sum.commands[i].usec -= base.commands[i].usec;
    sum.commands[i].rejected -= base.commands[i].rejected;
    sum.commands[i].failed -= base.commands[i].failed;
    for (int j = 0; j < kLatencyBuckets; ++j) {
      sum.commands[i].times[j] -= base.commands[i].times[j];
    }
  }
  for (const auto& [kind, count] : base.errors) sum.errors[kind] -= count;
  std::erase_if(sum.errors, [](const auto& error) { return error.second == 0; });
  // The rest (histograms, turns, HTTP requests) is read by scrapers that expect counters that
  // only rise, so a reset does not touch it.
  return sum;
}

uint64_t Server::SinceReset(const replica::ReplicaInfo& info,
                            uint64_t replica::ReplicaInfo::*counter) const {
  MutexLock lock(mutex_);
  // The reset may be later than `info`.
  return info.*counter - std::min(info.*counter, replica_baseline_.*counter);
}

void Server::ResetStats() {
  replica_->interest().Shared<commands::StrictViolations>().count = 0;
  replica_->interest().Shared<commands::StrictViolations>().undeclared_slots = 0;
  StatsSnapshot sum;
  replica::ReplicaInfo info = replica_->Info();
  MutexLock lock(mutex_);
  replica_baseline_ = std::move(info);
  sum.commands.resize(commands_->size());
  for (const auto& loop : loop_stats_) loop->AddTo(&sum);
  baseline_ = std::move(sum);
  key_profile_->ResetSlots();
  for (NodeService* service : services) service->OnStatsReset();
}

void Server::Pause(PauseMode mode, int64_t until_wall_ms) {
  MutexLock lock(mutex_);
  PauseMode old = pause_mode();
  if (old == PauseMode::kAll) mode = PauseMode::kAll;
  if (old != PauseMode::kNone) until_wall_ms = std::max(until_wall_ms, pause_until_ms_.load());
  pause_until_ms_.store(until_wall_ms);
  pause_mode_.store(mode);
  replica_->interest().PauseExpiry(until_wall_ms);
}

void Server::Unpause() {
  MutexLock lock(mutex_);
  pause_mode_.store(PauseMode::kNone);
  replica_->interest().PauseExpiry(0);
  replica_->intake().WakeLoops();
}

PauseMode Server::pause_mode() const {
  PauseMode mode = pause_mode_.load(std::memory_order_relaxed);
  if (mode == PauseMode::kNone) return mode;
  return clock_->WallMs() < pause_until_ms_.load() ? mode : PauseMode::kNone;
}

void Server::SetShutdownHook(std::function<void()> hook) {
  MutexLock lock(mutex_);
  shutdown_hook_ = std::move(hook);
}

void Server::SetTlsHook(std::function<Status(const Settings&)> hook) {
  MutexLock lock(mutex_);
  tls_hook_ = std::move(hook);
}

Status Server::ReloadTls(const Settings& settings) {
  std::function<Status(const Settings&)> hook;
  {
    MutexLock lock(mutex_);
    hook = tls_hook_;  // it reads files, for which nobody else is to wait
  }
  return hook ? hook(settings) : Status::Ok();
}

void Server::RequestShutdown() {
  if (shutdown_.exchange(true)) return;
  MutexLock lock(mutex_);
  if (shutdown_hook_) shutdown_hook_();
}

}  // namespace metastore::server
