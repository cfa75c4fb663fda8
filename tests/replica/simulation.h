// Whole replicas (RaftRole, StateMachine, sessions, real commands) in one thread, from one seed.
//
// The network loses, repeats, delays and reorders; nodes pause, crash and lose what was not synced,
// come back with what was, have their logs cut and get snapshots, are added, removed and added
// again with an empty disk. Clients append unique tokens to a few keys through any node and read
// them back; an append-only key makes linearizability and exactly-once easy to judge completely:
//   - every command gets one answer, and only one;
//   - an acknowledged append appears exactly once, at the length its reply said;
//   - one with an unknown outcome appears at most once, one refused never;
//   - a read sees a prefix of the final value, at least as long as everything that was
//     acknowledged, or read, before it was asked.
// Where collections are asked for, most commands are those of collection_load.h; the leader deletes
// what is due, and in the end nothing that is due is left.
// Where damage is asked for, the nodes take the steps of cli/repair/README.md, and in the end all
// must have a sound state.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "machine/state_machine.h"
#include "replica/raft_driver.h"
#include "tests/support/memory_engine.h"

namespace metastore::replica {

enum class RepairFault : uint8_t {
  kNone,
  kDiscardsLog,           // as the installation of any other snapshot does
  kSendsUnverifiedState,  // so the damage spreads
  kHidesDamage,           // from the fitness report, so a damaged leader stays
  kNeverCampaigns,        // without a state, although it may have the only log that can win
};

struct SimulationOptions {
  uint64_t seed = 1;
  int nodes = 3;
  int steps = 6000;
  bool crashes = true;
  bool partitions = true;
  bool compaction = true;
  bool pauses = true;
  // Instead of the faults above, followers pause and their leader is then cut off, over and over.
  bool lease_races = false;
  // Instead of the faults above, a live leader's connections are closed and refused, over and over.
  bool rejected_leaders = false;
  // Nodes that found the cluster; the others are there to be added. 0: all.
  int founders = 0;
  bool changes = false;   // of the membership, of all kinds, at any node
  bool presence = false;  // blocked clients and subscribers; not with collections
  bool messages = false;  // most commands publish (message_judge.h); not with collections
  bool collections = false;
  bool live_import = false;      // instead of clients (import_load.h)
  bool modules = false;          // with collections: JSON, filters and indexes (module_load.h)
  bool witness = false;          // with collections: one more replica, on RocksDB (witness.h)
  bool change_stream = false;    // with collections: it must account for every key in the end
  bool bounded_changes = false;  // or it is trimmed by size, and must stay within that
  bool damage = false;           // to any states while a usable copy remains; not with changes
  bool log_damage = false;       // to flushed entries of any logs, which are otherwise kept whole
  // Only node 1's wall clock is wrong, by up to a year. Otherwise all clocks jump.
  bool one_bad_clock = false;
  // Faults to plant, to show that the judge sees them:
  bool break_reads = false;  // reads are served without asking for a point
  bool late_clock = false;   // after a pause, messages are handled before the clock is read
  bool trust_disconnections = false;  // a closed connection ends the promise to the leader
  bool forget_sessions = false;       // snapshots come without the session table
  bool answer_twice = false;          // kUnknown is told without asking the state machine
  bool lose_rows = false;             // of collections, in snapshots
  bool expire_by_own_clock = false;   // reads do, instead of by the log's time
  bool free_floors = false;    // the search for what is due begins beyond the last entry's time
  bool claim_to_hold = false;  // a leader is told that its followers hold what it has sent
  RepairFault repair_fault = RepairFault::kNone;
};

struct SimulationResult {
  bool ok = true;
  std::string failure;
  uint64_t fingerprint = 0;
  int acknowledged = 0;
  int unknown = 0;
  int refused = 0;
  int reads = 0;
  int early_messages = 0;  // heard before their entries were applied
  int crashes = 0;
  int snapshots = 0;
  int leader_changes = 0;
  int changes = 0;  // acknowledged
  int removed = 0;
  int repairs = 0;
  int damaged_majorities = 0;  // damages that left only a minority sound
  int stateless_leaders = 0;
  int turns_with_damaged_log = 0;
  int64_t imported = 0;
  uint64_t expired_keys = 0;    // as all replicas count them
  uint64_t expired_fields = 0;  // the same
  uint64_t evicted_keys = 0;    // the same
  int conversions = 0;          // steps proposed
  int reclaims = 0;             // proposed
  int64_t spread = 0;           // collections, in the end
  int64_t keys = 0;             // in the end
  uint64_t recorded_changes = 0;
  int index_builds = 0;  // steps proposed
  uint64_t index_matches = 0;
};

SimulationResult RunSimulation(const SimulationOptions& options);

}  // namespace metastore::replica
