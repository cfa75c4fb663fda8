// VerdictIndex: the verdicts and drop requests in the committed entries that apply has not reached.
// A record counts by its position in the log alone, whether or not its batch is a duplicate.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "commands/core/command_spec.h"
#include "machine/verdicts/referee.h"
#include "raft/types.h"

namespace metastore::replica {

// The body of a batch whose one item holds the record.
std::string VerdictBatch(std::string_view record);

// Whether the entry has a script, a write without keys such as FLUSHDB, or a command or transaction
// with too many keys to track. No read is known to be independent of it (roles/apply_backlog.h).
bool MayWriteAnyKey(const raft::Entry& entry, commands::CommandFinder find_command);

class VerdictIndex {
 public:
  // Entries come in log order. One that was added before is ignored.
  void Add(const raft::Entry& entry);
  raft::Index last_index() const { return last_index_; }
  // Forgets what concerns only the entries up to `index`.
  void OnApplied(raft::Index index);

  // Null if the run is undecided.
  const Verdict* Find(const RunId& run) const;
  // The run must be decided.
  Ruling RulingOn(const RunId& run) const;

 private:
  struct Decision {
    Verdict verdict;
    uint64_t position = 0;  // among all records
  };
  struct LoggedDrop {
    Drop drop;
    raft::Index index = 0;
    uint64_t position = 0;
  };

  raft::Index last_index_ = 0;
  uint64_t records_ = 0;
  std::map<RunId, Decision> decisions_;
  std::deque<LoggedDrop> drops_;
};

}  // namespace metastore::replica
