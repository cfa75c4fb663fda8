// An entry that holds nothing but messages changes no data, so a node can publish it before it is
// committed (replica/README.md). The entry is applied later as usual, but tells its clients
// nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>

#include "machine/item_check.h"
#include "machine/proposal.h"
#include "raft/types.h"

namespace metastore::replica {

// These bound the memory of entries whose publishers no longer wait for them.
inline constexpr size_t kMaxEarlyEntryBytes = 64 << 10;
inline constexpr raft::Index kMaxEarlyEntries = 512;

// Whether the entry is small, and all its items are messages or transactions of messages.
bool HoldsOnlyMessages(const raft::Entry& entry, CommandFinder find_command);

// What one node remembers of such entries. It is not replicated. Apply role.
struct EarlyMessages {
  // An entry can be lost with a majority's memory, and its batches then come again in another one.
  bool HasPublished(const BatchHeader& batch) const {
    const auto last = last_batches.find(batch.node);
    return last != last_batches.end() && last->second.incarnation == batch.incarnation &&
           last->second.seq >= batch.seq;
  }

  std::deque<raft::Entry> waiting;  // for the entries before them
  raft::Position published;
  std::map<raft::NodeId, BatchHeader> last_batches;
};

}  // namespace metastore::replica
