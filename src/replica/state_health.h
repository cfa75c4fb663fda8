// Whether a member's copy of the state can be used. Its log and its votes count in any case.
#pragma once

#include <cstdint>

namespace metastore::replica {

// From best to worst. The numbers are sent to peers.
enum class StateHealth : uint8_t {
  kSound = 0,
  kDamaged = 1,  // it still applies entries, but a file has failed its verification
  kMissing = 2,  // it applies nothing, and waits for a snapshot from the leader
};

}  // namespace metastore::replica
