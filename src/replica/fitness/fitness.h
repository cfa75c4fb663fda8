// Fitness: what a member delivers, as it reports it to the others several times a second.
// README.md in this folder describes the rule that is built on it.
#pragma once

#include <array>
#include <cstdint>

#include "raft/types.h"
#include "replica/placement.h"
#include "replica/state_health.h"

namespace metastore::replica {

// From worst to best. The numbers are sent to peers.
enum class Condition : uint8_t {
  kUnable = 0,    // its links to a majority do not work, or its disk hangs or is away
  kDiskFull = 1,  // or its state is damaged
  kSick = 2,      // so much slower than a majority of the voters that it fails its probes
  kSlow = 3,      // clearly slower than they are
  kFit = 4,
};

// What a write waits for on a member.
enum Resource : uint8_t { kMessages, kSyncs, kApply, kResources };

// Two estimates of a noisy delay. A member compares its own low estimate with the others' high
// ones, so noise does not make one of several equal members look slow.
struct Delay {
  int64_t low_ns = 0;
  int64_t high_ns = 0;
};

struct Fitness {
  Condition condition = Condition::kFit;
  uint32_t working_links = 0;  // to voters
  Placement placement = {};
  raft::Index applied_index = 0;
  std::array<int64_t, kResources> delays_ns = {};  // the high estimates
  int64_t patience_ns = 0;                         // for the next leader; see Succession
  StateHealth state_health = StateHealth::kSound;
};

}  // namespace metastore::replica
