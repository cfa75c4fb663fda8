// Engine: the state machine's RocksDB instance, `<directory>/db/<generation>/`, opened with its
// WAL off because the Raft log is its WAL: after a crash the log is replayed from the flushed
// applied index. `<directory>/db/CURRENT` names the live generation; installing a snapshot writes
// a new generation and switches that file, so a crash leaves the old state or the new one.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "engine/core/txn.h"
#include "engine/core/view.h"

namespace metastore::engine {

struct EngineOptions {
  std::string directory;  // the node's data directory
  size_t block_cache_bytes = 128 << 20;
  size_t record_cache_bytes = 160 << 20;
  size_t page_cache_bytes = 128 << 20;
  size_t write_buffer_bytes = 64 << 20;  // all memtables together flush at this size
  int background_threads = 2;
  // Files of the state that stay open; -1: all. A closed one costs its index and filter again. Two
  // states are open while a snapshot takes the place of the present one.
  int max_open_files = -1;
  // Files are sized so that they can be rewritten with free space between these two.
  uint64_t disk_reserve_bytes = 0;
  uint64_t log_floor_bytes = 0;
};

struct CompactionGoal {
  bool worthwhile = false;  // tombstones and page edits, if they repay the work
  bool everything = false;  // whatever may free space
  bool is_quiet = false;    // there is time to prepare for a full disk
};

struct CacheSizes {
  size_t block_bytes = 0;
  size_t record_bytes = 0;
  size_t page_bytes = 0;
};

struct CacheRoom {
  uint64_t bytes = 0;
  // A cache whose size was chosen by the operator shrinks last.
  bool is_block_fixed = false;
  bool is_record_fixed = false;
  bool is_page_fixed = false;
  size_t write_buffer_bytes = 0;  // replaces that of the EngineOptions, unless it is 0
};

struct EngineStats {
  uint64_t memtable_bytes = 0;
  uint64_t sst_bytes = 0;  // live SST files on disk
  uint64_t blob_bytes = 0;
  std::array<uint64_t, 7> files_per_level{};
  uint64_t block_cache_bytes = 0;
  uint64_t block_cache_hits = 0;
  uint64_t block_cache_misses = 0;
  uint64_t page_cache_bytes = 0;
  uint64_t page_cache_hits = 0;
  uint64_t page_cache_misses = 0;
  uint64_t record_cache_bytes = 0;
  uint64_t record_cache_hits = 0;
  uint64_t record_cache_misses = 0;
  uint64_t table_reader_bytes = 0;
  uint64_t pending_compaction_bytes = 0;
  uint64_t write_stall_ns = 0;
  bool write_stopped = false;
  uint64_t written_bytes = 0;      // by all commits
  bool is_short_of_space = false;  // only Engine::Compact starts compactions
  bool has_old_view = false;       // it keeps compactions from dropping what was overwritten
};

class Engine {
 public:
  // Creates what is missing and removes half-made generations. Errors are sentences for an
  // operator.
  static Result<std::unique_ptr<Engine>> Open(const EngineOptions& options);
  virtual ~Engine() = default;

  // The state at this moment. Any thread. `now_ms` is the reader's clock; the View's time is
  // never below the time of the last entry applied.
  virtual std::unique_ptr<View> NewView(int64_t now_ms) const = 0;

  // The write side; the same object for the engine's life. Apply role.
  virtual Txn& txn() = 0;
  // The state as the Txn has it now, for another thread. Later writes do not change it. No save
  // point may be open. Apply role.
  virtual std::unique_ptr<View> NewTxnView() { return nullptr; }
  // Writes what the Txn gathered, atomically, and empties it. Visible to new Views on return. False
  // only when the thread `may_wait` for no disk and would have to: then the writes stay staged.
  virtual bool Commit(bool may_wait = true) = 0;
  // The rows of Family::kMeta that the Txn has gathered; null is a deletion. Apply role.
  using VisitRecord = std::function<void(std::string_view key, const std::string* record)>;
  virtual void VisitWrittenRecords(const VisitRecord& /*visit*/) const {}
  // The node is stopping: a Commit that would wait for a full disk ends the process, which loses
  // nothing. Any thread.
  virtual void StopWaitingForRoom() {}

  // The value of a kSystem key as it is on disk (flushed), not counting memtables.
  virtual std::optional<std::string> ReadFlushed(std::string_view system_key) const = 0;
  // Flushes all families; returns when durable. Any thread.
  virtual Status Flush() = 0;

  // Has the files compacted that hold much of what DeleteDeadRange removed, so that its space comes
  // back soon and not with some later write to its surroundings. Starts work in the background, a
  // level at a time: call it every few seconds. It may flush, and it advances the scan of
  // engine/key_scan.h. Any thread, one at a time.
  virtual Status ReclaimSpace() = 0;
  // Whether enough was deleted since the last flush to make another one worth it. Same thread.
  virtual bool HasManyDeletions() const { return false; }
  // Compacts one piece per family. False: there is none left. Call it regularly even without a
  // goal, because it replaces RocksDB's compactions when space is short. Same thread.
  virtual Result<bool> Compact(const CompactionGoal& /*goal*/) { return false; }
  // The tombstones that are worth a flush and a compaction. Same thread.
  virtual Result<uint64_t> CountTombstones() { return uint64_t{0}; }
  // Frees some of the space that overwritten and deleted large values occupy. False: it has found
  // nothing to do. Same thread.
  virtual Result<bool> CollectBlobs(bool /*urgent*/) { return false; }

  // Makes a consistent copy (hard links) of everything committed in a new directory. Any thread.
  virtual Status Checkpoint(const std::string& directory) = 0;

  // Apply role, no Txn open: makes the checkpoint in `directory` (complete and verified) the live
  // state: moves it to a new generation, switches CURRENT, opens it. Views of the old state stay
  // good until they are dropped.
  virtual Status Install(const std::string& directory) = 0;

  // The most that each cache may hold. Shrinking evicts the coldest entries. Any thread.
  virtual void ResizeCaches(const CacheSizes& /*sizes*/) {}
  // Limits the caches further, so that together they fit in the room (engine/cache_shares.h).
  // Neither of these two waits for the disk. Any thread.
  virtual void FitCaches(const CacheRoom& /*room*/) {}
  virtual CacheSizes CachedBytes() const { return {}; }
  // See engine/read_sample.h. Any thread.
  virtual std::string TakeReadSample() { return {}; }
  virtual void DropCaches() {}
  virtual EngineStats Stats() const = 0;

  // Empties the Txn like Commit, but another thread writes the batch, and Views see it only after
  // the next Commit. The Txn still reads these writes, and a flush may include them. Until that
  // Commit, this call and the Txn's reads may wait for the disk. Apply role.
  virtual void Stage() {}
  // What was staged since the last successful Commit. Apply role.
  virtual size_t staged_bytes() const { return 0; }
  // About how much of Txn::bytes is edits of pages. Apply role.
  virtual size_t edit_bytes() const { return 0; }
};

}  // namespace metastore::engine
