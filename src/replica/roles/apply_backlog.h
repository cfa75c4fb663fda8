// ApplyBacklog: the committed entries that Views do not show yet, and the reads that wait for them.
//
// A read needs the state at its read index. If none of these entries can write its keys, the
// visible state gives the same answer, so the read need not wait for a long write. Any thread.
#pragma once

#include <bitset>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "commands/core/command_spec.h"
#include "machine/proposal.h"
#include "raft/types.h"
#include "replica/replica.h"

namespace metastore::replica {

// A superset of the keys that some entries write, in any database.
class BusyKeys {
 public:
  void Add(const raft::Entry& entry, commands::CommandFinder find_command);
  bool all() const { return all_; }
  // Whether the read gives the same result on `view` as after the entries.
  bool Permits(const engine::View& view, const commands::CommandSpec& spec,
               commands::Args args) const;

 private:
  void Add(const Item& item, commands::CommandFinder find_command);
  void AddKey(std::string_view key);

  std::bitset<1 << 18> hashes_;
  size_t keys_ = 0;
  bool all_ = false;
  engine::LogTime time_;  // of the latest entry; 0: none
};

class ApplyBacklog {
 public:
  explicit ApplyBacklog(commands::CommandFinder find_command) : find_command_(find_command) {}

  void OnCommitted(const std::vector<raft::Entry>& entries);
  void OnShown(raft::Index index);
  // False: the visible state already serves the read.
  bool OnGrant(raft::Index index, Lane lane, uint64_t ticket);
  // Full permissions for the waiting reads whose read index is at most `index`, each returned once.
  std::vector<std::pair<Lane, ReadPermission>> ReleaseThrough(raft::Index index);

  // Partial permissions for the reads that are waiting. `observable` gets the first entry's term
  // and returns the last index whose effects a client may have seen. Reads may precede later
  // entries. A long backlog takes several calls without a commit in between.
  std::vector<std::pair<Lane, ReadPermission>> Release(
      const std::function<raft::Index(raft::Term)>& observable);

 private:
  struct Grant {
    raft::Index index = 0;
    uint64_t ticket = 0;
  };

  const commands::CommandFinder find_command_;
  Mutex mutex_;
  raft::Index shown_ GUARDED_BY(mutex_) = 0;
  std::deque<raft::Entry> entries_ GUARDED_BY(mutex_);
  std::map<Lane, Grant> grants_ GUARDED_BY(mutex_);  // the latest of each lane
  std::vector<std::pair<Lane, Grant>> waiting_ GUARDED_BY(mutex_);
  size_t grants_since_shown_ GUARDED_BY(mutex_) = 0;
  // Of the first `analysed_` entries. Shared with the lanes, so it is copied before a change.
  std::shared_ptr<const BusyKeys> busy_ GUARDED_BY(mutex_);
  size_t analysed_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::replica
