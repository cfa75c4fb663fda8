// When the pending entries of a consumer group become claimable, for the clients that are blocked
// in XREADGROUP with CLAIM.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "commands/core/context.h"
#include "engine/core/txn.h"

namespace metastore::commands {

struct ClaimOptions {
  std::string_view group;
  int64_t min_idle_ms = 0;
};
// Returns nothing unless the arguments are those of a valid XREADGROUP with CLAIM.
std::optional<ClaimOptions> FindClaimOptions(Args args);

struct Claimable {
  std::optional<int64_t> idle_ms;  // of the pending entry that is claimable first, if there is one
  size_t count = 0;                // of the entries that a try may claim now
};
// Counts up to `limit` entries.
Claimable ReadClaimable(const engine::View& view, int db, std::string_view key,
                        const ClaimOptions& options, size_t limit);

// XCLAIM and XNACK can make an entry claimable sooner than a delivery does, and they write no key.
// They leave this note, for which the state machine sends an event. It is not replicated state.
struct ClaimTimes {
  bool moved_forward = false;
};

inline ClaimTimes& ClaimTimesOf(const engine::Txn& txn) { return txn.Attached<ClaimTimes>(); }

}  // namespace metastore::commands
