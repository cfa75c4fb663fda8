// What can interrupt a command.
#include <fmt/format.h>

#include "tests/crossing/cell.h"

namespace metastore::crossing {
namespace {

using enum Column::Trait;

// Long enough for a write that outlasts it to be late.
constexpr int64_t kLongNs = 3500 * kMs;
// Long enough for a node to release its blocked clients.
constexpr int64_t kCutOffNs = 8 * kSecond;
constexpr int64_t kSlowestSyncNs = 2 * kSecond;

Column Partition(const std::string& name, int64_t ns) {
  return {name, kAway, ns, [ns](Cell& cell) {
            cell.cluster.Isolate(true);
            cell.After(ns, [&cell] { cell.cluster.Isolate(false); });
          }};
}

Column LostQuorum(const std::string& name, int64_t ns) {
  return {name, 0, ns + kSecond, [ns](Cell& cell) {
            cell.cluster.Pause(2, ns);
            cell.cluster.Pause(3, ns);
          }};
}

Column SlowSync(const std::string& name, int traits, raft::NodeId id, int64_t ns) {
  return {name, traits, ns, [=](Cell& cell) {
            cell.cluster.machine(id).disk_hangs_until_ns = cell.cluster.now_ns() + ns;
            cell.cluster.Write("INCR {a}syncs");
          }};
}

Column Administer(const std::string& name, const std::string& line) {
  return {name, 0, 0, [line](Cell& cell) {
            cell.Administer(fmt::format(fmt::runtime(line), cell.client_id()));
          }};
}

void LagApply(Cell& cell) {
  cell.cluster.machine(kFrontNode).apply_lags_until_ns = cell.cluster.now_ns() + kLongNs;
  cell.cluster.Write("INCR {a}work");
}

void MoveSlot(Cell& cell) {
  cell.cluster.Move("freeze", [&cell] {
    cell.After(400 * kMs, [&cell] { cell.cluster.Move("release"); });
    cell.After(900 * kMs, [&cell] { cell.cluster.Move("return"); });
  });
}

// The node hears nothing while the others truncate their logs. Its own writes still reach them.
void ForceSnapshot(Cell& cell) {
  Cluster& cluster = cell.cluster;
  const int64_t ns = cluster.node(kFrontNode)->leads() ? 1500 * kMs : 400 * kMs;
  for (const raft::NodeId peer : {2, 3}) cluster.SetCut(peer, kFrontNode, true);
  for (const int64_t part : {1, 2, 3}) {
    cell.After(ns * part / 4, [&cluster] { cluster.Write("INCR {a}missed"); });
  }
  cell.After(ns, [&cluster] {
    for (const raft::NodeId peer : {2, 3}) {
      cluster.node(peer)->FlushAndTruncate();
      cluster.SetCut(peer, kFrontNode, false);
    }
  });
}

// As the server's main thread does it.
void StopAfterHandover(Cell& cell) {
  if (cell.cluster.front().intake().handover != replica::HandoverPhase::kNone) {
    return cell.After(10 * kMs, [&cell] { StopAfterHandover(cell); });
  }
  cell.cluster.front().loop().BeginStop(/*grace_ms=*/2000);
  cell.cluster.front().Wake();
}

void Terminate(Cell& cell) {
  if (cell.cluster.node(kFrontNode)->leads()) cell.cluster.Transfer();
  cell.After(kMs / 2, [&cell] { StopAfterHandover(cell); });
}

}  // namespace

std::vector<Column> AllColumns() {
  return {
      {"Nothing", kHarmless, 0, [](Cell& /*cell*/) {}},
      {"Pause", kAway, kLongNs, [](Cell& cell) { cell.cluster.Pause(kFrontNode, kLongNs); }},
      Partition("Partition", kLongNs),
      Partition("LongPartition", kCutOffNs),
      LostQuorum("LostQuorum", kLongNs),
      LostQuorum("LongLostQuorum", kCutOffNs),
      {"Transfer", kHarmless, 0, [](Cell& cell) { cell.cluster.Transfer(); }},
      SlowSync("SlowSync", kHarmless, kFrontNode, kSlowestSyncNs),
      SlowSync("SlowSyncOfAPeer", kHarmless, 2, kSlowestSyncNs),
      SlowSync("HungSync", kAway, kFrontNode, kLongNs),
      {"LaggingApply", kHarmless, kLongNs, LagApply},
      Administer("ClientKill", "CLIENT KILL ID {}"),
      Administer("ClientUnblock", "CLIENT UNBLOCK {}"),
      Administer("ClientUnblockWithError", "CLIENT UNBLOCK {} ERROR"),
      Administer("DeletedUser", "ACL DELUSER app"),
      Administer("RevokedRights", "ACL SETUSER app -@write"),
      {"SlotMove", kSharded, 0, MoveSlot},
      Administer("Maxmemory", "CONFIG SET maxmemory 1"),
      {"MaxmemoryClients", kCutsOff, 0,
       [](Cell& cell) {
         cell.ChangeLimits([](server::Settings& settings) { settings.client_memory_bytes = 1; });
       }},
      {"Snapshot", 0, 1500 * kMs, ForceSnapshot},
      {"Sigterm", 0, 0, Terminate},
      {"ClientLeaves", kCutsOff, 0, [](Cell& cell) { cell.client.Close(); }},
      {"ClientEndsItsInput", kCutsOff, 0, [](Cell& cell) { cell.client.EndInput(); }},
  };
}

}  // namespace metastore::crossing
