// Verifies the Raft log of a stopped node without changing it.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "engine/check.h"
#include "raft/types.h"

namespace metastore::engine {

struct StoppedLog {
  raft::HardState hard_state;
  raft::Position start, last;  // last == start: no entries
  raft::Membership start_membership;
};

using VisitEntry =
    std::function<void(raft::Position position, raft::EntryType type, std::string_view data)>;

// Verifies the checksums of all files, then visits the entries in order. Returns nothing if there
// is no log, or if it cannot be read, which is a finding.
std::optional<StoppedLog> CheckLog(const std::string& data_dir, Findings* findings,
                                   const StoppedNode::Progress& progress, const VisitEntry& visit);

}  // namespace metastore::engine
