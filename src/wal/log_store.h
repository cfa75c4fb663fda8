// LogStore: the Raft log, hard state and membership of one node, in files of its own in
// `<directory>/raft/`. Every Append is one write and one sync.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "raft/node.h"
#include "raft/types.h"

namespace metastore::engine {

struct LogStoreOptions {
  std::string directory;  // the node's data directory
  // The log goes on in another file when one has reached this size. The first are smaller.
  uint64_t segment_bytes = 64 << 20;
  // Writes are padded to a multiple of it, 512 or 4096, so that no later write rewrites their
  // sector.
  uint64_t physical_sector_bytes = 512;
  // For a log that has failed to open: see ReadLogFiles. All its files then count as damaged.
  std::optional<raft::SnapshotMetadata> flushed = {};
};

// One durable write: what a raft::Ready asks for.
struct LogWrite {
  std::optional<raft::HardState> hard_state;
  std::vector<raft::Entry> entries;  // replace the log from the first one's index on
  // The log restarts empty after this snapshot; applied before `entries`.
  std::optional<raft::SnapshotMetadata> snapshot;
};

class LogStore : public raft::LogReader {
 public:
  // A torn tail is cut; damage elsewhere and gaps are kCorruption.
  static Result<std::unique_ptr<LogStore>> Open(const LogStoreOptions& options);
  ~LogStore() override = default;

  // What was recovered by Open, and what later Appends and Compacts made of it.
  // Log role, or any thread before the roles start.
  virtual raft::HardState hard_state() const = 0;
  virtual raft::Position start() const = 0;    // the entry before the first one kept
  virtual raft::Index last_index() const = 0;  // == start().index when empty
  // The membership in force at start(), as the last Compact or snapshot said.
  virtual raft::Membership start_membership() const = 0;
  // What the last change of the members behind `index` brings into force; kNotFound: there is none.
  virtual Result<raft::Membership> LastMembershipAfter(raft::Index index) const = 0;

  // Durable on return. Log role. An error is fatal to the node: the caller must not retry
  // (after a failed fsync the kernel may have dropped the pages).
  virtual Status Append(const LogWrite& write) = 0;

  // Writes the first membership of a new node, before any entry exists.
  virtual Status Bootstrap(const raft::Membership& membership) = 0;

  // Cuts entries up to and including `upto`, whose term is given. Durable on return. Log role.
  virtual Status Compact(raft::Position upto, const raft::Membership& membership) = 0;

  // With `pause`, a write that finds the disk full calls it and tries again, which is safe as
  // nothing was synced. Null makes that an error again. Log role.
  virtual void WaitOnFullDisk(std::function<void(const std::string& error)> pause) = 0;

  // Deletes the files that wait to be used again. Log role.
  virtual Status ReleaseSpares() = 0;

  // Marks that file and all before it as damaged. Each is deleted once its entries are cut. Any
  // thread.
  virtual void ReportDamage(uint32_t segment, const std::string& finding) const = 0;
  // Reports the files that are missing or short. Any thread.
  virtual void CheckFileSizes() const = 0;
  // Call it regularly. It calls CheckFileSizes, and continues in a new file if the
  // current one is damaged. After a flush of the state it repeats the head (README.md). Log role.
  virtual Status Maintain(bool has_flushed) = 0;

  // Small named records of the node (identity, incarnation), synced.
  virtual Status PutRecord(std::string_view name, std::string_view value) = 0;
  virtual std::optional<std::string> GetRecord(std::string_view name) const = 0;

  // Bytes of all files, those included that wait to be used again. Any thread.
  virtual uint64_t DiskBytes() const = 0;
};

}  // namespace metastore::engine
