// What the files of a Raft log say, read without changing them: for the log store when it opens,
// and for the check of a stopped node.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "raft/types.h"
#include "wal/log_segment.h"

namespace metastore::engine {

// Where the data of an entry lies.
struct EntryPlace {
  uint64_t at = 0;  // among the payloads of its segment
  uint32_t size = 0;
  uint32_t segment = 0;
};

// Place, type and term of each entry that is kept.
class EntryTable {
 public:
  // Entry `index` is now the last one.
  void Set(raft::Index index, raft::Term term, raft::EntryType type, const EntryPlace& place);
  void TruncateTo(raft::Index index);  // entries up to `index` are gone
  void Clear();

  bool empty() const { return places_.empty(); }
  raft::Index first() const { return first_; }
  // The entry must be there.
  const EntryPlace& PlaceOf(raft::Index index) const { return places_[index - first_]; }
  // The last entry in that segment or an earlier one; 0 if there is none.
  raft::Index LastUpTo(uint32_t segment) const;
  // Without the data.
  raft::Entry At(raft::Index index) const;

 private:
  // Terms and types change with elections and members only: a few runs say them for all entries.
  struct Run {
    raft::Index index;  // the first entry of it
    raft::Term term;
    raft::EntryType type;
  };

  raft::Index first_ = 0;
  std::deque<EntryPlace> places_;
  std::deque<Run> runs_;
};

struct SegmentFile {
  uint32_t number = 0;
  uint64_t bytes = 0;
};

struct LogFiles {
  raft::HardState hard_state;
  raft::Position start;
  raft::Membership membership;  // at `start`
  raft::Index last = 0;
  std::map<std::string, std::string, std::less<>> records;
  EntryTable entries;

  std::vector<SegmentFile> needed;  // in their order, the one that is written to last; none: no log
  std::vector<SegmentFile> spare;
  // The start of this file was cut short: nothing in it is needed, and its number will be.
  std::optional<uint32_t> unfinished;
  // Of the one that is written to.
  std::string bytes;
  SegmentExtent extent;
};

std::string SegmentPath(const std::string& directory, uint32_t number);
// An empty log where there is no directory, or a first start was cut short. kCorruption names what
// is damaged or missing. With `flushed`, the position of the durable state, the log starts there,
// and damage is skipped if nothing but entries up to there can be lost (README.md).
Result<LogFiles> ReadLogFiles(const std::string& directory,
                              const std::optional<raft::SnapshotMetadata>& flushed = {});
// Nothing for the name of another kind of file.
std::optional<uint32_t> SegmentNumber(std::string_view name);

}  // namespace metastore::engine
