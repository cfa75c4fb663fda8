// Diagnosis: a member's verdict on itself at one moment, from its own measurements and the reports
// of the others. Delays count only in comparison with what a majority of the voters achieves, so at
// most a minority is ever slow.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "replica/fitness/link_probes.h"
#include "replica/replica.h"

namespace metastore::replica {

struct Vitals {
  raft::NodeId self = raft::kNoNode;
  raft::NodeId leader = raft::kNoNode;
  Delay syncs = {};
  int64_t idle_ns = 0;     // since the last sync
  int64_t syncing_ns = 0;  // how long the sync in flight has taken so far
  int64_t hung_ns = 0;     // by how much that may exceed the others' syncs
  int64_t apply_lag_ns = 0;
  bool is_disk_full = false;
  bool is_damaged = false;
  bool lacks_storage = false;
  int64_t round_ns = 0;  // is assumed for the delays of a member that does not report them
};

struct Diagnosis {
  Condition condition = Condition::kFit;
  std::string cause;  // of any other condition
  uint32_t working_links = 0;
  std::array<int64_t, kResources> delays_ns = {};
  // These are raised only if they persist.
  std::optional<Alarm> link_alarm;
  std::optional<Alarm> slow_alarm;
};

Diagnosis Diagnose(const raft::Membership& membership, const Links& links, const Vitals& vitals);

// Whether a peer could not be relied on to serve with the others if this member stopped. A member
// that is merely slower than they are, or short of disk space, can.
bool IsSickPeer(const LinkState& link, const Diagnosis& own);

}  // namespace metastore::replica
