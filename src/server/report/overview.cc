#include "server/report/overview.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <utility>

#include "base/text/encodings.h"
#include "config/config.h"
#include "disk/volumes.h"
#include "machine/shards/published.h"
#include "replica/catch_up.h"
#include "server/node/declared_users.h"
#include "server/report/probe_alarms.h"
#include "types/core/keyspace.h"

namespace metastore::server {
namespace {

void SetLags(const replica::ReplicaInfo& info, std::vector<MemberOverview>* members) {
  // A follower's membership can differ from the leader's while it catches up.
  const bool knows_leader = std::any_of(members->begin(), members->end(), [&](const auto& member) {
    return member.id == info.leader;
  });
  if (!knows_leader || info.copies.size() + 1 != members->size()) return;
  raft::Index newest = info.commit_index;
  if (info.leader != info.id) {
    // A follower's commit index stops at the end of its own log, but every committed entry is in
    // the log of some voter other than the leader, if there is one.
    const auto votes = [&](const auto& peer) { return !peer.learner && peer.id != info.leader; };
    if (info.learner && std::none_of(info.peers.begin(), info.peers.end(), votes)) return;
    newest = *std::max_element(info.copies.begin(), info.copies.end());
  }
  auto copy = info.copies.begin();
  for (MemberOverview& member : *members) {
    const raft::Index synced = member.id == info.leader ? newest : *copy++;
    // A new leader knows nothing about the log of a member that has not answered it.
    if (synced != 0 || member.up) member.lag_entries = newest - std::min(newest, synced);
  }
}

std::vector<MemberOverview> MembersOf(const replica::ReplicaInfo& info) {
  std::vector<MemberOverview> members;
  members.push_back({info.id, info.address, raft::RoleName(info.role), true, {}});
  for (const replica::PeerInfo& peer : info.peers) {
    const bool up = peer.linked_since_ms != 0 && peer.last_contact_ms >= 0 &&
                    peer.last_contact_ms < kPeerSilenceMs;
    std::string_view role = up && info.leader != raft::kNoNode ? "follower" : "voter";
    if (peer.learner) role = "learner";
    if (peer.id == info.leader) role = "leader";
    members.push_back({peer.id, peer.address, role, up, {}});
  }
  std::sort(members.begin(), members.end(),
            [](const auto& a, const auto& b) { return a.id < b.id; });
  SetLags(info, &members);
  return members;
}

void AddClusterAlarms(const Settings& settings, Overview* overview) {
  const replica::ReplicaInfo& info = overview->replica;
  std::vector<replica::Alarm>& alarms = overview->alarms;
  if (info.term == 0 && !info.cluster->membership.voters.empty()) {
    alarms.push_back(
        {"no_leader",
         fmt::format("The cluster is not founded yet, and needs {} of the nodes in --cluster, each "
                     "with the same list. Its log names those that are missing or refuse it.",
                     settings.require_all_founders ? "all" : "a majority")});
  } else if (info.leader == raft::kNoNode) {
    alarms.push_back({"no_leader",
                      "This node knows no leader and cannot serve reads or writes. Start or "
                      "reconnect a majority of the voters."});
  }
  if (replica::IsFarBehind(info)) {
    alarms.push_back(
        {"catching_up", fmt::format("This node is catching up with the cluster and has at least {} "
                                    "entries left to apply. Use the other nodes until it is ready.",
                                    replica::EntriesBehind(info))});
  }
  std::string down;
  for (const MemberOverview& member : overview->members) {
    if (member.up) continue;
    down += fmt::format("{}node {} ({})", down.empty() ? "" : ", ", member.id, member.peer_address);
  }
  if (!down.empty()) {
    // Without a leader this node may be the faulty one, and the others may have the only data.
    const char* removal =
        info.leader == raft::kNoNode ? "" : "; use RAFT REMOVE if a node is permanently lost";
    alarms.push_back(
        {"peer_down",
         fmt::format("No contact with {}. Check the process and the network{}.", down, removal)});
  }
  std::string damaged;
  for (const replica::PeerInfo& peer : info.peers) {
    if (peer.state_health == replica::StateHealth::kSound) continue;
    damaged += fmt::format("{}node {}", damaged.empty() ? "" : ", ", peer.id);
  }
  if (!damaged.empty()) {
    alarms.push_back({"peer_damaged", "A file of " + damaged +
                                          " is damaged. Stop no other member until it is repaired; "
                                          "if that does not happen, its log gives the cause."});
  }
  if (info.state_differs > 0) {
    alarms.push_back({"state_differs",
                      "A peer's data differs from this node's. Keep the directory of the node that "
                      "exits, and add that node again with an empty one."});
  }
  if (info.clocks_differ > 0) {
    alarms.push_back(
        {"clocks_differ", "A peer's clock differs by more than a second. Synchronize the clocks."});
  }
}

void AddUserAlarms(Server& server, std::vector<replica::Alarm>* alarms) {
  constexpr size_t kMaxNamesBytes = 500;
  if (server.declared_users == nullptr) return;
  const std::shared_ptr<const Users> users = server.users();
  if (const auto names = server.declared_users->IgnoredLines(*users); !names.empty()) {
    alarms->push_back(
        {"user_line_ignored",
         fmt::format(
             "The cluster overrides this node's line for user {}. To apply a line, send its "
             "rules with ACL SETUSER NAME reset. Otherwise update the file from ACL LIST "
             "and restart the node.",
             PrintableAscii(fmt::format("{}", fmt::join(names, ", ")).substr(0, kMaxNamesBytes))),
         /*fails_probes=*/false});
  }
}

// Reads or writes are refused or held although the node is sound.
void AddAdmissionAlarms(const Settings& settings, Server& server,
                        std::vector<replica::Alarm>* alarms) {
  if (const PauseMode pause = server.pause_mode(); pause != PauseMode::kNone) {
    const std::string rest =
        fmt::format(" for another {}.",
                    Period((server.pause_until_wall_ms() - server.clock().WallMs()) / 1000 + 1));
    if (pause == PauseMode::kAll) {
      alarms->push_back({"clients_paused", "CLIENT PAUSE holds all commands" + rest +
                                               " Wait until then, or restart the node."});
    } else {
      alarms->push_back({"writes_paused", "CLIENT PAUSE holds writes" + rest +
                                              " Wait until then, or run CLIENT UNPAUSE."});
    }
  }
  if (std::cmp_greater_equal(server.clients().count(), settings.maxclients)) {
    alarms->push_back({"maxclients_reached",
                       "New connections are refused. Raise maxclients or shrink the pools."});
  }
  if (settings.needs_shard_map &&
      shards::PublishedOf(server.replica().interest()).map() == nullptr &&
      std::ranges::count(*alarms, "not_a_shard", &replica::Alarm::name) == 0) {
    alarms->push_back({"awaits_slots",
                       "This group has cluster-slots assigned, and refuses all keys until it is a "
                       "shard. Add it with metaStore shard add."});
  }
}

void AddNodeAlarms(Overview* overview) {
  std::vector<replica::Alarm>& alarms = overview->alarms;
  if (overview->server.DiskNearlyFull()) {
    alarms.push_back({"disk_nearly_full",
                      "Free space is below disk-reserve here or on a majority, so writes that add "
                      "data are refused. Delete keys or enlarge the disks."});
  }
  for (const replica::SnapshotProgress& snapshot : overview->replica.snapshots) {
    if (snapshot.phase != replica::SnapshotProgress::Phase::kWaitingForSpace) continue;
    alarms.push_back({"snapshot_needs_space",
                      "The leader's snapshot does not fit beside the current data. Free space on "
                      "this node's disk or enlarge it."});
  }
  if (overview->engine().write_stopped) {
    alarms.push_back({"writes_stalled",
                      "Writes are waiting for flushes or compaction. Reduce the write load or use "
                      "a faster disk."});
  }
  constexpr int64_t kRefusalAlarmNs = 300'000'000'000;
  if (const OptionRefusal& refusal = overview->stats().refusal;
      !refusal.line.empty() &&
      overview->server.clock().BootNs() - refusal.boot_ns < kRefusalAlarmNs) {
    alarms.push_back({"command_refused",
                      "A limit has refused a command, which may stop a queue. CONFIG SET raises "
                      "the option that the error names: " +
                          PrintableAscii(refusal.line),
                      /*fails_probes=*/false});
  }
  const int64_t left_s = overview->certificate_expiry_s - overview->now_s;
  if (left_s > 0 && left_s < kCertificateWarningS) {
    alarms.push_back(
        {"certificate_expiry", fmt::format("The TLS certificate or its CA expires in {} h. Renew "
                                           "it and run CONFIG SET tls-cert-file.",
                                           left_s / 3600)});
  }
}

}  // namespace

Overview CollectOverview(Server& server) {
  const auto settings = server.config().settings();
  replica::Replica& replica = server.replica();
  Overview overview(server);
  overview.now_s = server.clock().WallMs() / 1000;
  overview.members = MembersOf(overview.replica);
  // The commit index is published less often than the applied index.
  overview.replica.commit_index =
      std::max(overview.replica.commit_index, overview.replica.applied_index);
  overview.certificate_expiry_s = server.certificate_expiry_s();

  const engine::EngineStats& stats = overview.engine();
  overview.caches = {
      {"record", settings->record_cache_bytes, stats.record_cache_bytes, stats.record_cache_hits,
       stats.record_cache_misses},
      {"page", settings->page_cache_bytes, stats.page_cache_bytes, stats.page_cache_hits,
       stats.page_cache_misses},
      {"block", settings->block_cache_bytes, stats.block_cache_bytes, stats.block_cache_hits,
       stats.block_cache_misses},
  };
  replica.AwaitShown();
  const auto view = replica.NewView();
  for (int db = 0; db < engine::kDatabases; ++db) {
    overview.databases.push_back(types::DatabaseCounts(*view, db));
  }
  if (struct statvfs disk = {};
      ::statvfs(engine::FullestVolume(settings->data_dir).c_str(), &disk) == 0) {
    overview.disk_size_bytes = uint64_t{disk.f_blocks} * disk.f_frsize;
    overview.disk_free_bytes = uint64_t{disk.f_bavail} * disk.f_frsize;
  }

  overview.alarms = InfoForProbes(server).alarms;
  AddClusterAlarms(*settings, &overview);
  AddNodeAlarms(&overview);
  AddAdmissionAlarms(*settings, server, &overview.alarms);
  AddUserAlarms(server, &overview.alarms);
  for (const auto section : {ServerSection, StatsSection, ClientsSection, MemorySection,
                             PersistenceSection, RaftSection, UserStatsSection}) {
    section(overview, &overview.report);
  }
  overview.report.AskFeatures(server);
  std::vector<MemoryPart>& parts = overview.report.memory;
  parts.push_back({"allocator.free", "Free in the allocator", overview.memory().free_bytes});
  uint64_t other = overview.memory().resident_bytes;
  for (const MemoryPart& part : parts) other -= std::min(other, part.bytes);
  parts.push_back({"other", "Program, log and running commands", other});
  const std::vector<replica::Alarm>& more = overview.report.alarms;
  overview.alarms.insert(overview.alarms.end(), more.begin(), more.end());
  return overview;
}

}  // namespace metastore::server
