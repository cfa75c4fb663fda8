// metaStore: reads the configuration, recovers what is on disk, starts the roles, and waits for a
// signal. The one place that knows every part.
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <map>
#include <new>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "base/algorithms/elementary.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "base/version.h"
#include "cli/backup_commands.h"
#include "cli/compare_command.h"
#include "cli/founding.h"
#include "cli/memory_watch.h"
#include "cli/own_address.h"
#include "cli/pid_file.h"
#include "cli/service_notification.h"
#include "cli/status_command.h"
#include "cli/subcommands.h"
#include "cli/transfer_subcommands.h"
#include "commands/core/command_table.h"
#include "config/config.h"
#include "config/environment.h"
#include "config/limits.h"
#include "config/loader.h"
#include "config/memory_total.h"
#include "config/outbound.h"
#include "config/shared_options.h"
#include "disk/data_directory.h"
#include "disk/file.h"
#include "engine/core/system_keys.h"
#include "engine/engine.h"
#include "machine/evict/node_state.h"
#include "machine/evict/usage_file.h"
#include "machine/membership_change.h"
#include "migration/follow/service.h"
#include "migration/transfer/redis_files.h"
#include "net/io_loop.h"
#include "net/peer/peer_transport.h"
#include "net/tls.h"
#include "raft/membership.h"
#include "replica/peers/known_peers.h"
#include "replica/recovery.h"
#include "replica/threaded_replica.h"
#include "script/arena_space.h"
#include "script/compiled_cache.h"
#include "server/node/declared_settings.h"
#include "server/node/declared_users.h"
#include "server/node/server.h"
#include "server/node/topology.h"
#include "wal/log_store.h"

namespace metastore {
namespace {

constexpr int kExitRemoved = 3;
constexpr int64_t kTickMs = 10;
// For commands under way at shutdown; with the hand-over and the flush it stays below 5 s.
constexpr int64_t kStopGraceMs = 2000;
// Descriptors of connections with peers, listeners, event loops and what is open for a moment.
constexpr int64_t kOtherDescriptors = net::kMaxInbound + 64;
constexpr int64_t kLeastDescriptors = 1024;
// With so many files in a state, 32 MB each, nobody has more.
constexpr int64_t kAllFiles = 16'384;

int Fail(const Status& status) {
  std::fprintf(stderr, "metaStore: %s\n", status.message().c_str());
  log::error("{}", status.message());
  return 1;
}

// FNV-1a: what peers compare.
uint64_t ClusterId(const std::string& name) {
  uint64_t hash = 14695981039346656037ull;
  for (char c : name) hash = (hash ^ static_cast<unsigned char>(c)) * 1099511628211ull;
  return hash;
}

// How the file descriptors that the process may have are shared out. Sockets never take those of
// files: a node that cannot open its next one ends.
struct Descriptors {
  int64_t state_files;  // that one state keeps open
  int64_t http;         // connections
  int64_t clients;
};

Descriptors ShareOut(int64_t limit) {
  Descriptors shares;
  // Of three eighths for files, one is the log's; two are for states, see EngineOptions.
  shares.state_files = limit / 8;
  shares.http = std::min<int64_t>(1024, limit / 16);
  shares.clients = limit - 3 * shares.state_files - shares.http - kOtherDescriptors;
  return shares;
}

// To all that the system allows.
int64_t RaiseDescriptorLimit() {
  rlimit limit;
  CHECK_EQ(getrlimit(RLIMIT_NOFILE, &limit), 0);
  const rlim_t before = limit.rlim_cur;
  limit.rlim_cur = limit.rlim_max;
  if (setrlimit(RLIMIT_NOFILE, &limit) != 0) limit.rlim_cur = before;
  return static_cast<int64_t>(std::min<rlim_t>(limit.rlim_cur, INT32_MAX));
}

// For sizes from which the engine derives allocations at start.
size_t WithinMemory(std::string_view option, int64_t bytes) {
  const uint64_t limit = server::MemoryLimit();
  if (static_cast<uint64_t>(bytes) <= limit) return static_cast<size_t>(bytes);
  log::warn("{} exceeds the memory of this process; using {} bytes, set it lower", option, limit);
  return limit;
}

void SetMemoryBudgets(const server::Settings& settings) {
  MemoryBudget::SetReadPoolBytes(static_cast<uint64_t>(settings.command_memory_bytes));
  script::CompiledCache::SetCapacity(server::CompiledScriptBytes(settings));
  const std::string warning = server::MemoryTotalWarning(settings, server::MemoryLimit());
  if (!warning.empty()) log::warn("{}", warning);
}

replica::DriverOptions MakeDriverOptions(const server::Settings& settings, raft::NodeId id,
                                         uint64_t incarnation) {
  std::random_device random;
  replica::DriverOptions options;
  options.incarnation = incarnation;
  options.tick_ns = kTickMs * 1'000'000;
  options.request_timeout_ns = settings.request_timeout_ms * 1'000'000;
  options.log_retain_bytes = static_cast<uint64_t>(settings.log_retain_bytes);
  options.seed = (uint64_t{random()} << 32) | random();
  options.raft.id = id;
  options.raft.seed = (uint64_t{random()} << 32) | random();
  options.raft.election_ticks =
      static_cast<int>((settings.election_timeout_ms + kTickMs - 1) / kTickMs);
  options.raft.heartbeat_ticks =
      static_cast<int>(std::max<int64_t>(1, settings.heartbeat_interval_ms / kTickMs));
  // Nodes do not tick in phase, so the margin is at least one tick.
  options.raft.lease_ticks = std::min(
      options.raft.election_ticks - 1,
      static_cast<int>((settings.election_timeout_ms - settings.lease_margin_ms) / kTickMs));
  options.raft.cache_bytes = static_cast<size_t>(settings.log_cache_bytes);
  return options;
}

backup::Options MakeBackupOptions(const server::Settings& settings) {
  return {.directory = settings.backup_dir,
          .interval_ms = settings.backup_interval_s * 1000,
          .keep = static_cast<size_t>(settings.backup_keep),
          .bytes_per_second = static_cast<uint64_t>(settings.backup_bytes_per_s),
          .archives_log = settings.log_archive,
          .archive_interval_ms = settings.log_archive_interval_ms,
          .max_backlog_bytes = static_cast<uint64_t>(settings.log_archive_backlog_bytes)};
}

// "port 6379 and port 6380 (TLS) and run/redis.sock"
std::string WaysIn(const net::IoLoops& loops, const std::string& unix_socket) {
  std::string text;
  const auto add = [&text](const std::string& way) { text += (text.empty() ? "" : " and ") + way; };
  if (loops.redis_port() != 0) add("port " + std::to_string(loops.redis_port()));
  if (loops.tls_port() != 0) add("port " + std::to_string(loops.tls_port()) + " (TLS)");
  if (!unix_socket.empty()) add(unix_socket);
  return text;
}

int Main(const std::vector<std::string>& flags) {
  std::string text;
  Result<std::unique_ptr<server::Config>> config =
      server::Config::FromFlags(flags, &text, server::ProcessVariables());
  if (!config.ok()) return RefuseConfiguration(config.status());
  if (!text.empty()) {
    std::fputs(text.c_str(), stdout);
    return 0;
  }
  std::shared_ptr<const server::Settings> settings = (*config)->settings();
  Status logging =
      log::Init(settings->log_level, settings->log_file,
                settings->log_format == "json" ? log::Format::kJson : log::Format::kText);
  if (!logging.ok()) {
    std::fprintf(stderr, "metaStore: %s\n", logging.message().c_str());
    return kExitBadFlags;
  }
  net::TlsCredentials tls;
  const Status tls_loaded = tls.Load(*settings);
  if (!tls_loaded.ok()) {
    Fail(tls_loaded);
    return kExitBadFlags;
  }
  // Signals come to this thread only, through a descriptor.
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  signal(SIGPIPE, SIG_IGN);
  // As in Redis: what rotates logs sends it, and so does a terminal that is closed.
  signal(SIGHUP, SIG_IGN);

  log::info("metaStore {}, pid {}", kVersion, getpid());
  for (const std::string& warning : (*config)->loaded().warnings) log::warn("{}", warning);
  StartupWait id_wait(signals);
  const Result<int64_t> own_id = FindOwnId(*settings, &id_wait);
  if (id_wait.interrupted()) return 0;
  const Status identified = own_id.ok() ? (*config)->SetFoundId(*own_id) : own_id.status();
  if (!identified.ok()) {
    Fail(identified);
    return kExitBadFlags;
  }
  settings = (*config)->settings();
  log::info("data directory {}", settings->data_dir);
  SetMemoryBudgets(*settings);
  const Status scripts_fit =
      script::ArenaSpace::Probe(server::LimitsOf(*settings).script.memory_bytes);
  if (!scripts_fit.ok()) return Fail(scripts_fit);
  if (MathFingerprint() != kPortableMathFingerprint) {
    return Fail(Status::InvalidArgument(
        "the installed SLEEF library computes unexpected results, so this replica would diverge: "
        "install SLEEF 3.5.1 or 3.9.0"));
  }
  const int64_t descriptor_limit = RaiseDescriptorLimit();
  if (descriptor_limit < kLeastDescriptors) {
    return Fail(Status::IoError("only " + std::to_string(descriptor_limit) +
                                " file descriptors may be open, and a node needs " +
                                std::to_string(kLeastDescriptors) + " (ulimit -n)"));
  }
  const Descriptors descriptors = ShareOut(descriptor_limit);
  if (descriptors.clients < settings->maxclients) {
    log::warn("maxclients is {} instead of {}: only {} file descriptors may be open (ulimit -n)",
              descriptors.clients, settings->maxclients, descriptor_limit);
  }
  (*config)->LimitClients(descriptors.clients);
  settings = (*config)->settings();

  Founding founding;
  bool interrupted = false;
  const net::TlsCredentials* peer_tls = settings->tls_cluster ? &tls : nullptr;
  Status founded = FindCluster(*settings, peer_tls, signals, &founding, &interrupted);
  if (interrupted) return 0;
  if (!founded.ok()) return Fail(founded);
  const raft::NodeId id = founding.id;
  Result<std::unique_ptr<engine::DataDirectory>> directory =
      engine::DataDirectory::Open(settings->data_dir, founding.cluster, id);
  if (!directory.ok()) return Fail(directory.status());
  // After the directory's lock, so that a second start cannot take the file from a running node.
  const PidFile pid_file(settings->pidfile);
  server::DeclaredSettings declared_settings(config->get(), id);
  server::DeclaredUsers declared_users;
  if (const Status opened = declared_users.Open(**config); !opened.ok()) return Fail(opened);
  const engine::Identity& identity = (*directory)->identity();
  log::info("node {} of cluster {}", id, identity.cluster_id);

  log::info("Starting with RocksDB persistent storage");
  engine::EngineOptions engine_options;
  engine_options.directory = settings->data_dir;
  engine_options.record_cache_bytes = WithinMemory("record-cache", settings->record_cache_bytes);
  engine_options.page_cache_bytes = WithinMemory("page-cache", settings->page_cache_bytes);
  engine_options.block_cache_bytes = static_cast<size_t>(settings->block_cache_bytes);
  engine_options.write_buffer_bytes = WithinMemory("write-buffer", settings->write_buffer_bytes);
  if (descriptors.state_files < kAllFiles) {
    engine_options.max_open_files = static_cast<int>(descriptors.state_files);
  }
  Result<std::unique_ptr<engine::Engine>> engine = engine::Engine::Open(engine_options);
  if (!engine.ok()) return Fail(engine.status());
  const uint64_t sector_bytes = engine::HasLargeSectors(settings->data_dir) ? 4096 : 512;
  Result<std::unique_ptr<engine::LogStore>> log_store = engine::LogStore::Open(
      {.directory = settings->data_dir, .physical_sector_bytes = sector_bytes});
  if (!log_store.ok()) return Fail(log_store.status());

  Status entered = EnterCluster(*settings, founding, **engine, log_store->get());
  if (!entered.ok()) return Fail(entered);
  replica::ThreadedReplicaOptions options;
  options.driver = MakeDriverOptions(*settings, id, engine::SessionOf(identity));
  options.driver.log_sector_bytes = sector_bytes;
  options.directory = settings->data_dir;
  options.snapshot_bytes_per_second = static_cast<uint64_t>(settings->snapshot_bytes_per_s);
  options.disk_reserve_bytes = static_cast<uint64_t>(settings->disk_reserve_bytes);
  options.log_flush_bytes = static_cast<uint64_t>(settings->log_flush_bytes);
  options.backup = MakeBackupOptions(*settings);
  options.active_expire = settings->active_expire;
  options.require_all_founders = settings->require_all_founders;
  const server::Limits limits = server::LimitsOf(*settings);
  options.own_clients = {.encoding_limits = limits.encoding,
                         .slow_ns = limits.slow_ns,
                         .large_reply_bytes = limits.large_reply_bytes};
  options.driver.script_limits = limits.script;
  options.driver.command_memory_bytes = static_cast<uint64_t>(settings->command_memory_bytes);
  options.master_name = settings->sentinel_master_name;
  options.master_by_tls = settings->tls_cluster;
  options.find_command = server::FindCommandSpec;
  options.shared_options = [&config] { return server::SharedOptions(*(*config)->settings()); };
  options.topology.own.id = id;
  options.topology.own.name = server::NodeName(identity.cluster_id, id, identity.disk_incarnation);
  options.topology.own.host = settings->cluster_announce_ip;
  options.topology.own.port = static_cast<uint16_t>(settings->cluster_announce_port);
  options.topology.own.tls_port = static_cast<uint16_t>(settings->cluster_announce_tls_port);
  options.topology.down_after_ns = settings->election_timeout_ms * 1'000'000;
  options.cluster = identity.cluster_id;
  options.seeds = founding.seeds;
  std::atomic<bool> removed = false;
  options.on_removed = [&removed] {
    removed = true;
    kill(getpid(), SIGTERM);
  };
  Status recovered = replica::RecoverLog(**engine, log_store->get(), &options.driver.raft);
  if (!recovered.ok()) return Fail(recovered);
  const raft::Config& raft = options.driver.raft;
  log::info("recovered term {}, commit index {}, applied index {}, log {}..{}",
            raft.hard_state.term, raft.hard_state.commit_index, raft.applied_index,
            raft.log_start.index + 1, raft.last_index);

  net::PeerTransportOptions transport_options;
  transport_options.cluster_id = ClusterId(identity.cluster_id);
  transport_options.id = id;
  transport_options.disk_incarnation = identity.disk_incarnation;
  transport_options.tick_ns = options.driver.tick_ns;
  transport_options.tls = peer_tls;
  transport_options.secrets = settings->cluster_secrets;
  server::Server* admitting = nullptr;  // set before the transport runs
  transport_options.admit_join = [&admitting](const std::string& user,
                                              const std::string& password) {
    return AdmitJoin(admitting, user, password);
  };
  const raft::Membership known = replica::KnownMembership(**engine, **log_store);
  const raft::Peer* own = raft::FindPeer(known, id);
  const bool as_known = own != nullptr && !SaysOwnUrl(*settings);
  const std::string own_url = as_known ? own->url : founding.url;
  const Status addressed = PeerListenAddress(*settings, own_url, &transport_options.listen_host,
                                             &transport_options.listen_port);
  if (!addressed.ok()) return Fail(addressed);
  if (!AwaitOwnNames(*settings, own_url, signals)) return 0;
  CheckAnnouncedAddresses(*settings, own_url);
  // A founder that is alone, and was never told an address for peers, listens when it gets one.
  transport_options.listen = SaysOwnUrl(*settings) ||
                             (as_known && own->url != server::kDefaultPeerUrl) ||
                             (*log_store)->GetRecord(replica::kJoinedRecord) ||
                             !(raft::IsOnlyVoter(known, id) && known.learners.empty());
  Result<std::unique_ptr<replica::Transport>> transport = net::MakePeerTransport(transport_options);
  if (!transport.ok()) return Fail(transport.status());
  // A node made by new-cluster expects others to join, but can serve without its default peer port.
  if (own != nullptr && own->added.index != 0) {
    const Status listening = (*transport)->Listen();
    if (!listening.ok()) log::warn("no node can join: {}", listening.message());
  }

  const Clock* clock = SystemClock();
  std::unique_ptr<replica::OwnedReplica> replica = replica::MakeThreadedReplica(
      options, clock, engine->get(), log_store->get(), transport->get());
  server::Server server(replica.get(), config->get(), clock, &server::CommandTable::All(), limits);
  server.knows_users = false;
  server.declared_users = &declared_users;
  server.declared_settings = &declared_settings;
  admitting = &server;
  // SHUTDOWN ends the node the way SIGTERM does.
  server.SetShutdownHook([] { kill(getpid(), SIGTERM); });
  server.SetTlsHook([&tls](const server::Settings& now) { return tls.Load(now); });

  net::IoOptions io_options;
  io_options.threads = static_cast<int>(settings->io_threads);
  io_options.bind = settings->bind;
  io_options.redis_port = settings->redis_port == 0 ? -1 : static_cast<int>(settings->redis_port);
  io_options.tls_port = settings->tls_port == 0 ? -1 : static_cast<int>(settings->tls_port);
  io_options.unix_socket = settings->unixsocket;
  io_options.unix_socket_mode =
      static_cast<mode_t>(std::strtoul(settings->unixsocketperm.c_str(), nullptr, 8));
  io_options.http_by_tls = settings->tls_http;
  io_options.tls = &tls;
  io_options.spill_directory = settings->data_dir;
  io_options.http_port = static_cast<int>(settings->http_port);
  io_options.http_connections = static_cast<size_t>(descriptors.http);
  io_options.tcp_backlog = static_cast<int>(settings->tcp_backlog);
  net::IoLoops loops(&server, io_options);
  follow::Service outbound(
      replica.get(), static_cast<replica::Lane>(io_options.threads),
      {.cluster = identity.cluster_id,
       .find_command = server::FindCommandSpec,
       .defaults = [&config] { return server::OutboundDefaults(*(*config)->settings()); },
       .defaults_at_start = server::OutboundDefaults(*settings)});
  server.outbound = &outbound;
  const MemoryWatch memory_watch(config->get());
  std::optional<evict::UsageKeeper> usage_keeper(std::in_place, settings->data_dir,
                                                 &replica->eviction()->usage, clock);
  Status started = replica->Start();
  if (started.ok()) started = loops.Start();
  if (!started.ok()) {
    replica->Stop();
    return Fail(started);
  }
  outbound.Start();
  log::info("serving Redis clients on {}, {} {}", WaysIn(loops, settings->unixsocket),
            settings->tls_http ? "HTTPS" : "HTTP",
            settings->http_port < 0 ? "off" : "on port " + std::to_string(loops.http_port()));
  if ((*directory)->created()) {
    transfer::WarnAboutRedisFiles(settings->data_dir, loops.redis_port(), loops.tls_port());
  }

  // Readiness needs no quorum, or starting the first founder would wait for the others.
  NotifyServiceManager("READY=1");
  int signal_number = 0;
  sigwait(&signals, &signal_number);
  log::info("stopping{}", removed                   ? ": removed from the cluster"
                          : signal_number == SIGINT ? " on SIGINT"
                                                    : " on SIGTERM");
  NotifyServiceManager("STOPPING=1");
  replica->HandOver();
  loops.Stop(kStopGraceMs);
  outbound.Stop();
  replica->Stop();
  usage_keeper.reset();
  if (removed) {
    log::error(
        "this node was removed from the cluster; its data directory {} can be deleted, and with an "
        "empty one the node can be added again",
        settings->data_dir);
    return kExitRemoved;
  }
  log::info("stopped");
  return 0;
}

// A process may be started without standard streams. The next file or socket would take their
// numbers, and lines meant for an operator would go into it.
void OpenStandardStreams() {
  int fd;
  do {
    fd = open("/dev/null", O_RDWR);  // the lowest number that is free
  } while (fd >= 0 && fd <= STDERR_FILENO);
  if (fd >= 0) close(fd);
}

struct Subcommand {
  std::string_view name;
  int (*run)(const std::vector<std::string>& args);
};
constexpr Subcommand kSubcommands[] = {
    {"backup", BackupMain},
    {"check", CheckMain},
    {"check-config", CheckConfigMain},
    {"compare", CompareMain},
    {"export", ExportMain},
    {"import", ImportMain},
    {"log", LogMain},
    {"new-cluster", NewClusterMain},
    {"restore", RestoreMain},
    {"status", StatusMain},
};

}  // namespace
}  // namespace metastore

int main(int argc, char** argv) {
  metastore::OpenStandardStreams();
  for (const auto& [name, run] : metastore::kSubcommands) {
    if (argc > 1 && name == argv[1]) return run(std::vector<std::string>(argv + 2, argv + argc));
  }
  // Lua would take a want of memory for an error of the script that runs: on this replica alone.
  std::set_new_handler([] { metastore::CheckFailed(__FILE__, __LINE__, "out of memory"); });
  return metastore::Main(std::vector<std::string>(argv + 1, argv + argc));
}
