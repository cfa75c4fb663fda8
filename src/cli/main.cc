// metaStore: reads the configuration, recovers what is on disk, starts the roles, and waits for a
// signal.
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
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
#include "base/os/files.h"
#include "base/os/heap_gate.h"
#include "base/os/pages.h"
#include "base/os/process.h"
#include "base/parse.h"
#include "base/ticker.h"
#include "base/version.h"
#include "cli/certificate_watch.h"
#include "cli/empty_member.h"
#include "cli/founding.h"
#include "cli/memory_watch.h"
#include "cli/node_guard.h"
#include "cli/own_address.h"
#include "cli/pid_file.h"
#include "cli/repair/restart.h"
#include "cli/repair/self_repair.h"
#include "cli/service_notification.h"
#include "cli/stand_in/stand_in.h"
#include "cli/subcommands/command_line.h"
#include "cli/subcommands/configuration.h"
#include "cli/subcommands/table.h"
#include "cli/trusted_users.h"
#include "commands/core/command_table.h"
#include "config/config.h"
#include "config/loader.h"
#include "config/memory_total.h"
#include "disk/damage.h"
#include "disk/data_directory.h"
#include "disk/file.h"
#include "disk/private_parts.h"
#include "disk/storage.h"
#include "disk/volumes.h"
#include "engine/engine.h"
#include "engine/live_state.h"
#include "machine/feature_spec.h"
#include "net/io_loop.h"
#include "net/peer/peer_transport.h"
#include "net/tls.h"
#include "raft/membership.h"
#include "replica/peers/known_peers.h"
#include "replica/peers/peer_calls.h"
#include "replica/recovery.h"
#include "replica/roles/disk_room.h"
#include "replica/threaded_replica.h"
#include "script/arena_space.h"
#include "server/commands/client_scope.h"
#include "server/commands/tls_options.h"
#include "server/node/declared_users.h"
#include "server/node/disk_readers.h"
#include "server/node/node_service.h"
#include "server/node/server.h"
#include "server/node/topology.h"
#include "server/options/catch_up_call.h"
#include "server/options/declared_settings.h"
#include "server/report/peer_pages.h"
#include "server/report/probe_alarms.h"
#include "server/report/strain.h"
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

int Fail(const Status& status, int exit_code = 1) {
  std::fprintf(stderr, "metaStore: %s\n", status.message().c_str());
  log::error("{}", status.message());
  return engine::storage::MayPass(status.message()) ? 1 : exit_code;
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

// For sizes from which the engine derives allocations at start.
size_t WithinMemory(const server::Settings& settings, std::string_view option, int64_t bytes) {
  const uint64_t limit = server::NodeMemory(settings);
  if (static_cast<uint64_t>(bytes) <= limit) return static_cast<size_t>(bytes);
  log::warn("{} exceeds the memory of this process; using {} bytes, set it lower", option, limit);
  return limit;
}

void SetMemoryBudgets(const server::Settings& settings) {
  server::SetCommandMemory(settings);
  const std::string warning = server::MemoryTotalWarning(settings);
  if (!warning.empty()) log::warn("{}", warning);
}

// Kubernetes and `docker update` resize a running container.
void FollowMemoryLimit(server::Server& server) {
  const uint64_t before = server::MemoryLimit();
  const uint64_t now = server::ReadMemoryLimit();
  // The memory of a virtual machine can change all the time by a few pages.
  if (now == 0 || std::max(now, before) - std::min(now, before) < before / 100) return;
  log::info("the memory limit has changed from {} to {} MB", before >> 20, now >> 20);
  server.config().Resize(now);
  const std::string warning = server::MemoryTotalWarning(*server.config().settings());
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
  options.raft.promise_ticks = raft::ShortPromiseTicks(options.raft);
  options.raft.cache_bytes = static_cast<size_t>(settings.log_cache_bytes);
  return options;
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

// The parts of a node below its server, in the order in which they are made.
struct Node {
  std::unique_ptr<stand_in::StandIn> stand_in;  // null under the binary's own name
  std::unique_ptr<server::Config> config;
  std::shared_ptr<const server::Settings> settings;  // as at the start
  net::TlsCredentials tls;
  std::optional<NodeGuard> guard;
  sigset_t signals;
  Descriptors descriptors;
  std::optional<SelfRepair> repair;
  Founding founding;
  std::optional<FoundedMark> founded_mark;
  std::unique_ptr<engine::DataDirectory> directory;
  std::optional<PidFile> pid_file;
  replica::VersionHold hold;
  server::DeclaredUsers declared_users;
  std::unique_ptr<engine::Engine> engine;
  uint64_t sector_bytes = 0;
  std::unique_ptr<engine::LogStore> log_store;
  std::atomic<bool> removed = false;
  std::atomic<raft::NodeId> superseded_by = raft::kNoNode;  // with `removed`; see HistoryWatch
  std::atomic<bool> is_leaving = false;                     // it must not get the leadership back
  std::atomic<uint64_t> commands_per_s = 0;                 // for the reports to peers
  std::unique_ptr<replica::Transport> transport;
  std::unique_ptr<replica::OwnedReplica> replica;

  const net::TlsCredentials* peer_tls() const { return settings->tls_cluster ? &tls : nullptr; }
  bool has_joined() const { return log_store->GetRecord(replica::kJoinedRecord).has_value(); }
  net::JoinCredentials credentials() {
    return {peer_tls(), &*guard, settings->join_user,
            settings->join_password.empty() ? settings->requirepass : settings->join_password};
  }
};

sigset_t BlockStopSignals() {
  // Signals come to this thread only, through a descriptor.
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  // It never ends the node, because log rotation and closed terminals send it too. One may be
  // pending from before a restart.
  sigset_t blocked = signals;
  sigaddset(&blocked, SIGHUP);
  // The inherited mask is dropped, because every thread must get the faults of
  // script/written_pages.h.
  pthread_sigmask(SIG_SETMASK, &blocked, nullptr);
  signal(SIGPIPE, SIG_IGN);
  signal(SIGHUP, SIG_DFL);  // an ignored signal would not reach sigwait
  return signals;
}

Status SetOwnId(Node* node, StartupWait* wait) {
  const Result<int64_t> id = FindOwnId(*node->settings, node->credentials(), wait);
  if (wait->interrupted() || !id.ok()) return id.status();
  RETURN_IF_ERROR(node->config->SetFoundId(*id));
  node->settings = node->config->settings();
  return Status::Ok();
}

// Checks that the process has what a node needs, and shares it out.
Status PrepareProcess(Node* node) {
  const server::Settings& settings = *node->settings;
  SetMemoryBudgets(settings);
  RETURN_IF_ERROR(script::ArenaSpace::Probe(
      std::min(settings.script.memory_bytes, server::OfferedCommandBytes(settings))));
  if (MathFingerprint() != kPortableMathFingerprint) {
    return Status::InvalidArgument(
        "the installed SLEEF library computes unexpected results, so this replica would diverge: "
        "install SLEEF 3.5.1 or 3.9.0");
  }
  const int64_t descriptor_limit = os::RaiseDescriptorLimit();
  if (descriptor_limit < kLeastDescriptors) {
    return Status::IoError("only " + std::to_string(descriptor_limit) +
                           " file descriptors may be open, and a node needs " +
                           std::to_string(kLeastDescriptors) + " (ulimit -n)");
  }
  const Descriptors descriptors = ShareOut(descriptor_limit);
  if (descriptors.clients < settings.maxclients) {
    log::warn("maxclients is {} instead of {}: only {} file descriptors may be open (ulimit -n)",
              descriptors.clients, settings.maxclients, descriptor_limit);
  }
  node->config->LimitClients(descriptors.clients);
  node->descriptors = descriptors;
  node->settings = node->config->settings();
  return Status::Ok();
}

Status OpenDirectory(Node* node) {
  const server::Settings& settings = *node->settings;
  const raft::NodeId id = node->founding.id;
  auto directory = engine::DataDirectory::Open(settings.data_dir, node->founding.cluster, id);
  RETURN_IF_ERROR(directory.status());
  node->directory = std::move(*directory);
  engine::storage::Pin(settings.data_dir);
  engine::TidyDirectory(settings.data_dir);
  if (const Status noted = engine::RecordVolumes(settings.data_dir); !noted.ok())
    log::warn("{}", noted.message());
  // After the directory's lock, so that a second start cannot take the file from a running node.
  node->pid_file.emplace(settings.pidfile);
  engine::MakePartsPrivate(settings.data_dir, settings.unixsocket);
  log::info("node {} of cluster {}", id, node->directory->identity().cluster_id);
  node->sector_bytes =
      os::HasLargeSectors(VolumeOf(settings.data_dir, engine::Part::kLog)) ? 4096 : 512;
  auto log_store = replica::OpenLog(
      {.directory = settings.data_dir, .physical_sector_bytes = node->sector_bytes});
  RETURN_IF_ERROR(log_store.status());
  RETURN_IF_ERROR(CheckLogIsNotLost(**log_store, settings.data_dir));
  node->log_store = std::move(*log_store);
  ExitIfSuperseded(*node->log_store, settings.data_dir);
  return Status::Ok();
}

// Ends with the identity and the log of a member, unless it is interrupted.
Status OpenMember(Node* node, StartupWait* wait) {
  RETURN_IF_ERROR(engine::CheckVolumes(node->settings->data_dir));
  RETURN_IF_ERROR(ClearFormerMember(node->settings->data_dir));
  node->guard->Open();
  Status status = FindCluster(*node->settings, node->credentials(),
                              node->founded_mark.emplace(*node->config), wait, &node->founding);
  if (status.ok() && !wait->interrupted()) status = OpenDirectory(node);
  if (!node->repair->MayReplaceMember(status)) return status;
  RETURN_IF_ERROR(node->repair->ReplaceMember(status, node->credentials(), wait, &node->founding));
  node->directory.reset();
  return wait->interrupted() ? Status::Ok() : OpenDirectory(node);
}

Status OpenEngine(Node* node) {
  const server::Settings& settings = *node->settings;
  engine::EngineOptions options;
  options.directory =
      node->repair->lacks_state() ? node->repair->scratch_directory() : settings.data_dir;
  options.record_cache_bytes = WithinMemory(settings, "record-cache", settings.record_cache_bytes);
  options.page_cache_bytes = WithinMemory(settings, "page-cache", settings.page_cache_bytes);
  options.block_cache_bytes = server::ExpectedBlockBytes(settings);
  options.write_buffer_bytes = WithinMemory(settings, "write-buffer", settings.write_buffer_bytes);
  options.disk_reserve_bytes = static_cast<uint64_t>(settings.disk_reserve_bytes);
  options.log_floor_bytes = replica::LogFloorBytes(options.disk_reserve_bytes);
  if (node->descriptors.state_files < kAllFiles) {
    options.max_open_files = static_cast<int>(node->descriptors.state_files);
  }
  if (!node->repair->lacks_state()) {
    RETURN_IF_ERROR(
        engine::CheckLiveStateReaches(settings.data_dir, node->log_store->start().index));
  }
  auto engine = engine::Engine::Open(options);
  RETURN_IF_ERROR(engine.status());
  node->engine = std::move(*engine);
  return Status::Ok();
}

server::Origin OriginOfRestart(const Node& node) {
  if (HasRestartedItself()) return server::Origin::kRepaired;
  const bool is_alone =
      node.stand_in != nullptr &&
      stand_in::IsAlone(node.founding.id, *node.log_store, *node.engine->NewView(0));
  return is_alone ? server::Origin::kStandIn : server::Origin::kMember;
}

Status OpenStorage(Node* node) {
  log::info("Starting with RocksDB persistent storage");
  engine::LogStore* const log = node->log_store.get();
  SelfRepair& repair = *node->repair;
  repair.Start(*log, node->founding.id);
  Status opened = OpenEngine(node);
  if (!opened.ok() && opened.code() != Code::kNoSpace && log->hard_state().term > 0) {
    repair.Examine(opened.message());
    // The fault may have been in the page cache, which Examine drops.
    if (repair.lacks_state() || opened.code() != Code::kIoError) opened = OpenEngine(node);
  }
  if (!opened.ok() || repair.lacks_state()) return opened;
  RETURN_IF_ERROR(EnterCluster(*node->settings, node->founding, *node->engine, log));
  return node->declared_users.Open(*node->config, *node->engine->NewView(0),
                                   /*log_is_empty=*/log->last_index() == 0, node->has_joined(),
                                   OriginOfRestart(*node));
}

replica::ThreadedReplicaOptions MakeReplicaOptions(Node* node) {
  const server::Settings& settings = *node->settings;
  const engine::Identity& identity = node->directory->identity();
  const raft::NodeId id = node->founding.id;
  replica::ThreadedReplicaOptions options;
  options.driver = MakeDriverOptions(settings, id, engine::SessionOf(identity));
  options.driver.cut_off_timeout_ns = node->config->CutOffTimeoutMs() * 1'000'000;
  options.driver.log_sector_bytes = node->sector_bytes;
  options.directory = settings.data_dir;
  options.snapshot_bytes_per_second = static_cast<uint64_t>(settings.snapshot_bytes_per_s);
  options.disk_reserve_bytes = static_cast<uint64_t>(settings.disk_reserve_bytes);
  options.log_flush_bytes = static_cast<uint64_t>(settings.log_flush_bytes);
  options.block_cache_bytes = server::ExpectedBlockBytes(settings);
  options.active_expire = settings.active_expire;
  options.require_all_founders = settings.require_all_founders;
  options.own_clients = server::OwnClientsOf(settings);
  options.driver.script_limits = settings.script;
  options.driver.command_memory_bytes = server::OfferedCommandBytes(settings);
  options.master_by_tls = settings.tls_cluster;
  options.find_command = server::FindCommandSpec;
  options.commands_per_s = [node] { return node->commands_per_s.load(); };
  node->hold.Open(id, settings.hold_version,
                  node->log_store->GetRecord(replica::kHoldRecord).value_or(""));
  options.hold = &node->hold;
  options.clients_follow_events = [node] {
    return !node->config->settings()->cluster_enabled ||
           node->replica->interest().sentinels().IsInUse();
  };
  options.placement = [node] {
    const auto now = node->config->settings();
    const auto priority = static_cast<uint32_t>(node->is_leaving ? 0 : now->replica_priority);
    return replica::Placement{priority, now->availability_zone};
  };
  options.topology.own.id = id;
  options.topology.own.name = server::NodeName(identity.cluster_id, id, identity.disk_incarnation);
  options.topology.own.host = settings.cluster_announce_ip;
  options.topology.own.port = static_cast<uint16_t>(settings.cluster_announce_port);
  options.topology.own.tls_port = static_cast<uint16_t>(settings.cluster_announce_tls_port);
  options.topology.down_after_ns = settings.election_timeout_ms * 1'000'000;
  options.cluster = identity.cluster_id;
  options.seeds = node->founding.seeds;
  options.on_removed = [node] {
    node->removed = true;
    kill(getpid(), SIGTERM);
  };
  options.on_founded = std::bind_front(&FoundedMark::Record, &*node->founded_mark);
  // A node that has moved to its address did not begin there on a lost disk.
  const bool has_moved =
      SaysOwnUrl(settings) &&
      std::ranges::count(SplitAtAny(identity.cluster_id, ","), node->founding.url) == 0;
  if (has_moved || !IsFounder(*node->log_store)) return options;
  options.on_superseded = [node, stop = options.on_removed](raft::NodeId peer) {
    node->superseded_by = peer;
    stop();
  };
  return options;
}

Status OpenTransport(Node* node, StartupWait* wait) {
  const server::Settings& settings = *node->settings;
  const engine::Identity& identity = node->directory->identity();
  const raft::NodeId id = node->founding.id;
  net::PeerTransportOptions options;
  options.cluster_id = ClusterId(identity.cluster_id);
  options.id = id;
  options.disk_incarnation = identity.disk_incarnation;
  options.tick_ns = kTickMs * 1'000'000;
  options.tls = node->peer_tls();
  options.guard = &*node->guard;
  if (!node->repair->lacks_state()) node->guard->FollowRevocations(*node->engine->NewView(0));
  const raft::Membership known = replica::KnownMembership(*node->engine, *node->log_store);
  const raft::Peer* own = raft::FindPeer(known, id);
  const bool as_known = own != nullptr && !SaysOwnUrl(settings);
  const std::string own_url = as_known ? own->url : node->founding.url;
  if (!AwaitOwnNames(settings, own_url, wait)) return Status::Ok();
  RETURN_IF_ERROR(
      PeerListenAddress(settings, own_url, &options.listen_host, &options.listen_port, known));
  CheckAnnouncedAddresses(settings, own_url, options.listen_host);
  // A founder that is alone, and was never told an address for peers, listens when it gets one.
  options.listen = SaysOwnUrl(settings) || (as_known && own->url != server::kDefaultPeerUrl) ||
                   node->log_store->GetRecord(replica::kJoinedRecord) ||
                   !(raft::IsOnlyVoter(known, id) && known.learners.empty());
  Result<std::unique_ptr<replica::Transport>> transport = net::MakePeerTransport(options);
  if (!transport.ok()) return transport.status();
  // A node made by new-cluster expects others to join, but can serve without its default peer port.
  if (own != nullptr && own->added.index != 0) {
    const Status listening = (*transport)->Listen();
    if (!listening.ok()) log::warn("no node can join: {}", listening.message());
  }
  node->transport = std::move(*transport);
  return Status::Ok();
}

// Makes every part of *node, unless it is interrupted.
Status OpenNode(Node* node, StartupWait* wait) {
  log::info("data directory {}", node->settings->data_dir);
  RETURN_IF_ERROR(PrepareProcess(node));
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->check_start != nullptr) RETURN_IF_ERROR(spec->check_start(*node->config));
  }
  node->repair.emplace(node->settings, &node->tls);
  RETURN_IF_ERROR(OpenMember(node, wait));
  if (wait->interrupted()) return Status::Ok();
  node->guard->generated().Save();
  RETURN_IF_ERROR(OpenStorage(node));
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->fill_node == nullptr || node->repair->lacks_state()) continue;
    RETURN_IF_ERROR(
        spec->fill_node(*node->config, node->engine.get(), node->log_store.get(), wait));
  }
  // Other nodes can judge their peers by their users, and need not send a password.
  if (node->has_joined() || node->settings->joins() || node->repair->lacks_state()) {
    AskForSecrets(*node->settings, node->credentials(), node->founding, node->guard->generated());
  }
  replica::ThreadedReplicaOptions options = MakeReplicaOptions(node);
  raft::Config& raft = options.driver.raft;
  if (node->repair->lacks_state()) {
    replica::RecoverWithoutState(*node->log_store, &raft);
  } else {
    RETURN_IF_ERROR(replica::RecoverLog(*node->engine, node->log_store.get(), &raft));
  }
  log::info("recovered term {}, commit index {}, applied index {}, log {}..{}",
            raft.hard_state.term, raft.hard_state.commit_index, raft.applied_index,
            raft.log_start.index + 1, raft.last_index);
  RETURN_IF_ERROR(OpenTransport(node, wait));
  if (wait->interrupted()) return Status::Ok();
  node->replica = replica::MakeThreadedReplica(options, SystemClock(), node->engine.get(),
                                               node->log_store.get(), node->transport.get());
  return Status::Ok();
}

using Services = std::vector<std::unique_ptr<server::NodeService>>;

// Their lanes follow those of the I/O loops.
Services MakeServices(Node* node, server::Server* server) {
  auto lane = static_cast<replica::Lane>(node->settings->io_threads);
  const server::NodeParts parts = {
      .server = *server,
      .replica = *node->replica,
      .new_lane = [&lane] { return lane++; },
      .commands_per_s = [node] { return node->commands_per_s.load(); }};
  Services services;
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->make_service == nullptr) continue;
    server->services.push_back(services.emplace_back(spec->make_service(parts)).get());
  }
  return services;
}

void AnnounceReadiness(const Node& node, const net::IoLoops& loops) {
  const server::Settings& settings = *node.settings;
  log::info("serving Redis clients on {}, {} {}", WaysIn(loops, settings.unixsocket),
            settings.tls_http ? "HTTPS" : "HTTP",
            settings.http_port < 0 ? "off" : "on port " + std::to_string(loops.http_port()));
  if (settings.sentinel_port != 0) log::info("serving Sentinel on port {}", settings.sentinel_port);
  if (node.stand_in != nullptr) node.stand_in->AnnounceReadiness(settings);

  // Readiness needs no quorum, or starting the first founder would wait for the others.
  NotifyServiceManager("READY=1");
}

void ReloadCertificates(server::Server* server) {
  if (!server->config().settings()->UsesTls()) return;
  if (const Status loaded = server::ReloadTlsFiles(server); !loaded.ok()) {
    return log::error("the TLS configuration is unchanged: {}", loaded.message());
  }
  log::info("reloaded the TLS files on SIGHUP");
}

// False: the node is to restart for a repair instead.
bool AwaitStopSignal(Node& node, server::Server* server) {
  sigset_t signals = node.signals;
  sigaddset(&signals, SIGHUP);
  int signal_number = 0;
  while (sigwait(&signals, &signal_number) == 0 && signal_number == SIGHUP) {
    if (node.repair->wants_restart()) return false;
    ReloadCertificates(server);
  }
  node.repair->BeginExit();
  log::info("stopping{}",
            node.removed ? (node.superseded_by == raft::kNoNode ? ": removed from the cluster" : "")
            : signal_number == SIGINT ? " on SIGINT"
                                      : " on SIGTERM");
  NotifyServiceManager("STOPPING=1");
  return true;
}

// Keeps serving while load balancers and clients move to the other members. A second signal ends
// the wait.
void GiveNotice(Node& node, server::Server* server) {
  const int64_t notice_ms = server->config().settings()->shutdown_notice_ms;
  if (notice_ms == 0 || node.removed || node.replica->Info().peers.empty()) return;
  server->is_leaving = node.is_leaving = true;
  node.replica->HandOver();
  server->stops_at_ns = server->clock().BootNs() + notice_ms * 1'000'000;
  node.replica->intake().WakeLoops();
  while (server->clients().count() > 0 && server->clock().BootNs() < server->stops_at_ns) {
    if (os::AwaitSignal(node.signals, /*timeout_ms=*/20)) return;
  }
}

// A founder that has never voted has promised nothing, and starts again as an emptied member.
Status YieldToEarlierCluster(Node* node) {
  const std::string& data_dir = node->settings->data_dir;
  const std::string peer = std::to_string(node->superseded_by);
  if (node->log_store->hard_state().term > 0) {
    RETURN_IF_ERROR(node->log_store->PutRecord(kSupersededRecord, peer));
    ExitIfSuperseded(*node->log_store, data_dir);
  }
  log::warn("node {} has data and this node is empty, so it asks to be added", peer);
  RETURN_IF_ERROR(BeginReplacement(data_dir));
  RestartProcess();
}

int ExitCode(Node& node) {
  if (node.superseded_by != raft::kNoNode) return Fail(YieldToEarlierCluster(&node));
  if (node.removed) {
    log::error(
        "this node was removed from the cluster; its data directory {} can be deleted, and with an "
        "empty one the node can be added again",
        node.settings->data_dir);
    return kExitRemoved;
  }
  log::info("stopped");
  return 0;
}

// Serves clients until a signal arrives.
Status Serve(Node* node, CertificateWatch* certificates) {
  const server::Settings& settings = *node->settings;
  server::Config* const config = node->config.get();
  replica::OwnedReplica* const replica = node->replica.get();
  const Clock* clock = SystemClock();
  server::Server server(replica, config, clock, &server::CommandTable::All());
  server.disk_readers().dry_runner().SetCacheBytes(server::ExpectedBlockBytes(settings));
  server.knows_users = false;
  server.trusts_users_from = IndexOfTrustedUsers(settings, *node->log_store);
  server.cluster_id = node->directory->identity().cluster_id;
  replica->interest().sentinels().SetPort(node->founding.id,
                                          static_cast<uint16_t>(settings.sentinel_port));
  server.declared_users = &node->declared_users;
  server::DeclaredSettings declared_settings(
      &server, node->founding.id, node->declared_users.origin(), *node->engine->NewView(0));
  server.declared_settings = &declared_settings;
  server.Provide(&node->hold);
  server.clients().UseIdsOfNode(node->founding.id);
  node->guard->SetServer(&server, node->has_joined());
  server::PeerPages peer_pages;
  server.Provide(&peer_pages);
  // SHUTDOWN ends the node the way SIGTERM does.
  server.SetShutdownHook([] { kill(getpid(), SIGTERM); });
  server.SetTlsHook([node](const server::Settings& now) { return node->tls.Load(now); });

  net::IoLoops loops(&server, {&node->tls, static_cast<size_t>(node->descriptors.http)});
  const Services services = MakeServices(node, &server);
  MemoryWatch memory_watch(config, node->engine.get(), replica);
  node->repair->BeginServing();
  Status started = replica->Start();
  if (started.ok()) started = loops.Start();
  if (!started.ok()) {
    replica->Stop();
    return started;
  }
  for (const auto& service : services) service->Start();
  replica->peer_calls()->Start(
      [&server, node, host = replica->MakePartHost()](std::string_view request) {
        if (request.starts_with(server::kCatchUpRequest)) {
          return server::AnswerCatchUp(request, host, &node->hold);
        }
        return request == server::PeerPages::kRequest ? server::PeerPages::Answer(server)
                                                      : server::AnswerPeerCall(&server, request);
      });
  const Ticker budget_watch("budget", std::chrono::seconds(1), [&] {
    FollowMemoryLimit(server);
    memory_watch.OfferCommandMemory(server.client_memory);
    const engine::EngineStats stats = node->engine->Stats();
    server::StrainHistory::OfProcess().Add(
        {engine::TotalLookupCost(), stats.write_stall_ns, stats.pending_compaction_bytes});
  });
  // Reading the files may block, so it has a thread of its own.
  std::optional<Ticker> certificate_watch;
  if (settings.UsesTls()) {
    certificate_watch.emplace("certificates", std::chrono::seconds(1), [&] {
      certificates->Check(*config->settings(), std::bind_front(server::ReloadTlsFiles, &server));
    });
  }
  // No member may have answered at the start, and they refuse a joined node without their secrets.
  std::optional<Ticker> admission_watch;
  if (node->has_joined() && !node->guard->generated().was_admitted()) {
    admission_watch.emplace("admission", std::chrono::seconds(1), [&] {
      if (server.knows_users) return;
      AskForSecrets(settings, node->credentials(), node->founding, node->guard->generated());
    });
  }
  int64_t logged_expiry_s = 0;
  const Ticker throughput_watch("throughput", std::chrono::seconds(1), [&] {
    const int64_t expiry_s = node->tls.ExpiryTimeS();
    if (expiry_s <= clock->WallMs() / 1000 &&
        std::exchange(logged_expiry_s, expiry_s) != expiry_s) {
      log::error("{}", server::kCertificateExpired);
    }
    node->guard->FollowRevocations(*node->engine->NewView(0));
    if (server.knows_users) node->guard->generated().Observe(replica->Info());
    node->repair->Watch(replica->Info(), *node->engine, certificates->has_refused());
    server.audit().EverySecond();
    node->commands_per_s = server.Stats().commands_per_s;
    for (const auto& service : services) service->EverySecond();
  });
  AnnounceReadiness(*node, loops);
  const bool exits = AwaitStopSignal(*node, &server);
  if (exits) GiveNotice(*node, &server);
  if (node->superseded_by == raft::kNoNode) replica->HandOver();
  loops.Stop(kStopGraceMs);
  memory_watch.EndWaits();
  for (const auto& service : services) service->Stop();
  replica->Stop();
  if (!exits) RestartProcess();
  return Status::Ok();
}

int Main(std::string_view program, const std::vector<std::string>& flags) {
  Node node;
  node.stand_in = stand_in::StandIn::For(program);
  if (const auto exit_code = node.stand_in != nullptr
                                 ? node.stand_in->ReadConfiguration(flags, &node.config)
                                 : cli::ReadConfiguration(flags, &node.config)) {
    return *exit_code;
  }
  node.settings = node.config->settings();
  node.guard.emplace(node.config.get());
  Status status =
      log::Init(node.settings->log_level, node.settings->log_file,
                node.settings->log_format == "json" ? log::Format::kJson : log::Format::kText);
  if (!status.ok()) {
    std::fprintf(stderr, "metaStore: %s\n", status.message().c_str());
    const bool may_pass =
        status.code() == Code::kNoSpace || engine::storage::MayPass(status.message());
    return may_pass ? 1 : cli::kExitBadFlags;
  }
  if (node.stand_in != nullptr) node.stand_in->LogStore();
  CertificateWatch certificates(*node.settings);
  status = node.tls.Load(*node.settings);
  if (!status.ok()) return Fail(status, cli::kExitBadFlags);
  node.signals = BlockStopSignals();

  log::info("metaStore {}, pid {}", kVersion, getpid());
  if (os::kIsExperimental) {
    log::warn(
        "macOS is experimental and only for development on one machine; this build has been "
        "compiled, but never tested there. The container image is the alternative");
  }
  for (const std::string& warning : node.config->loaded().warnings) log::warn("{}", warning);
  const std::string identity = PathOf(node.settings->data_dir, engine::Part::kIdentity);
  if (access(identity.c_str(), F_OK) == 0 || errno == EIO) {
    engine::storage::Pin(node.settings->data_dir);
  }
  AwaitStorage(*node.settings, &node.tls);
  engine::DropCachedPages(identity);
  StartupWait wait(node.signals);
  status = SetOwnId(&node, &wait);
  if (wait.interrupted()) return 0;
  if (status.ok() && node.stand_in == nullptr)
    status = stand_in::CheckNoStoreIsOverlooked(node.config->loaded(), node.settings->data_dir);
  if (!status.ok()) return Fail(status, cli::kExitBadFlags);
  status = OpenNode(&node, &wait);
  if (wait.interrupted()) return 0;
  if (!status.ok() && AwaitStorage(*node.settings, &node.tls)) RestartProcess();
  if (!status.ok()) return Fail(WithRemedyForDamage(status));
  status = node.repair->lacks_state() ? node.repair->FetchState(node.replica.get(), &wait)
                                      : Serve(&node, &certificates);
  return status.ok() ? ExitCode(node) : Fail(status);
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

}  // namespace
}  // namespace metastore

int main(int argc, char** argv) {
  metastore::os::StartProcess(argv);
  metastore::os::AllowHugePages(false);  // see MemoryWatch
  const std::vector<std::string> args(argv + std::min(argc, 1), argv + argc);
  metastore::PrepareRestart(argv);
  metastore::OpenStandardStreams();
  if (const auto exit_code = metastore::cli::RunSubcommand(args)) return *exit_code;
  // Lua would take a want of memory for an error of the script that runs: on this replica alone.
  std::set_new_handler([] { metastore::CheckFailed(__FILE__, __LINE__, "out of memory"); });
  metastore::heap_gate::Install();
  return metastore::Main(argc > 0 ? argv[0] : "", args);
}
