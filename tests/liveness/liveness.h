// A simulator of whole replicas in which everything takes time, to check that the cluster makes
// progress. tests/replica checks safety under far more disorder, but with fast links and disks.
//
// A seed draws every internal limit down to tiny values, round trips up to 600 ms, the bandwidth of
// each link, syncs up to 2 s and the speed of apply. Timers have the server's defaults. Clients
// read, write, pipeline bulk loads and start long scripts, while nodes crash and links are cut.
// A majority is then healed, and its leader may be killed once more. From then on:
//   - every request is answered, also while the other clients keep the cluster busy;
//   - no request gets an error, unless a node of the majority needed a snapshot meanwhile, or it
//     is a write that a node took before it heard that it had been away;
//   - /-/may-stop refuses while another voter receives a snapshot;
//   - when the clients stop, every backlog drains and no alarm remains.
//
// In some seeds the minority stays sick instead (sickness.h), and priorities are random. Then:
//   - a healthy member leads within a bound, from which on the rules above apply;
//   - the sick member's probes fail, and no others;
//   - leadership moves only a few times, and then stays with the best priority.
//
// At the end of those seeds and of some others, any number of disks may hang. Within a bound:
//   - a node is ready if and only if it serves, except that a sick one may serve and not be ready;
//   - if a majority serves, one still does after a node has stopped that /-/may-stop allows to.
#pragma once

#include <cstdint>
#include <set>
#include <string>

namespace metastore::replica {

struct LivenessResult {
  std::set<std::string> violations;  // each kind once
  std::string conditions;            // what the seed has drawn
  int64_t answered = 0;              // after the healing
  int64_t scripts = 0;
  int64_t snapshots = 0;
  int64_t failovers = 0;     // leaders killed after the healing
  int64_t slow_replies = 0;  // that took longer than request-timeout
  int64_t sick_leaders = 0;  // that were replaced
  int64_t outages = 0;       // in which hung disks left no serving majority
  int64_t stops = 0;         // that /-/may-stop allowed
};

// With `drops_probes`, members learn nothing of each other's fitness, so sick leaders stay.
LivenessResult RunLivenessSimulation(uint64_t seed, bool drops_probes = false);

}  // namespace metastore::replica
