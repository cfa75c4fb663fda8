// The Txn of an Engine: four overlays over a Database, the counters, and the clock of the entry
// that is being applied. The caches already hold the writer's pending batch, so only a read that
// goes to RocksDB waits for that.
#pragma once

#include <rocksdb/options.h>

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/commit/batch_writer.h"
#include "engine/commit/sealed_writes.h"
#include "engine/core/txn.h"
#include "engine/database.h"
#include "engine/overlay.h"
#include "engine/pages/page_writes.h"
#include "engine/txn_history.h"

namespace metastore::engine {

// Iterates over `below` with the changes applied. Both are limited to [lower, upper).
std::unique_ptr<Iterator> LayOver(std::unique_ptr<Iterator> below, std::unique_ptr<Overlay> changes,
                                  std::string_view lower, std::string_view upper);

class TxnImpl final : public Txn {
 public:
  // The database must outlive the Txn or the next Attach.
  TxnImpl(const Database* database, BatchWriter* writer) : writer_(writer), pages_(writer) {
    Attach(database);
  }
  // A Txn on a View, which must never be sealed.
  explicit TxnImpl(const View* base) : writer_(nullptr), base_(base), pages_(nullptr, base) {
    Attach(nullptr);
  }
  // Starts over on another database; nothing may be gathered.
  void Attach(const Database* database);

  bool Get(Family family, std::string_view key, std::string* value) const override;
  PageRef GetPage(const PageId& id) const override;
  PageRef PeekPage(const PageId& id) const override { return pages_.Peek(id); }
  void PrefetchPages(std::span<const PageId> ids) const override { pages_.Prefetch(ids); }
  std::unique_ptr<Iterator> NewIterator(Family family, std::string_view lower,
                                        std::string_view upper) const override;
  const DatabaseMap& databases() const override { return databases_; }
  KeyCounts Counts(uint8_t prefix) const override { return counts_[prefix]; }

  bool SeekFirst(Family family, std::string_view from, std::string_view begin, size_t prefix_bytes,
                 std::string* key, std::string* value) override;
  bool SeekLast(Family family, std::string_view prefix, std::string_view end, std::string* key,
                std::string* value) override;
  void Put(Family family, std::string_view key, std::string value) override;
  void Delete(Family family, std::string_view key) override;
  void DeleteDeadRange(Family family, std::string_view from, std::string_view to) override;
  void SetDatabases(const DatabaseMap& map) override;
  void SetCounts(uint8_t prefix, KeyCounts counts) override;
  size_t bytes() const override { return static_cast<size_t>(bytes_); }

  bool empty() const;
  bool databases_changed() const { return databases_changed_; }
  const Overlay& records() const { return overlay(Family::kMeta); }
  size_t edit_bytes() const { return edit_bytes_; }  // including those that were rolled back
  bool changes_pages() const { return !pages_.empty(); }
  // Adds what has changed since the last call. There is one history from each Seal to the next.
  void AddChangesTo(TxnHistory* history);
  // Moves everything gathered to the caches, as commit `number`, and to the writer's next batch.
  // No batch may be pending.
  void Seal(uint64_t number);
  void Discard() override {
    Txn::Discard();
    for (Overlay& overlay : overlays_) overlay.Clear();
    pages_.Clear();
    Clear();
  }

 private:
  void GatherCounters();
  void UpdateCaches(uint64_t number);
  // Forgets what is in neither the overlays nor the pages.
  void Clear();
  size_t StoreEdit(const PageId& id, const PageEdit& edit) override;
  void SaveRows() override;
  void RollBackRows() override;
  void KeepRows() override;
  // The common part of SeekFirst and SeekLast.
  template <class Seek>
  bool Search(Family family, std::string_view lower, std::string_view upper, Seek seek,
              std::string* key, std::string* value);
  bool Find(Family family, std::string_view key, std::string* value) const;
  bool FindSystem(std::string_view key, std::string* value) const;
  void KeepSystem(std::string_view key, std::optional<std::string> value) const;
  Overlay& overlay(Family family) { return overlays_[static_cast<size_t>(family)]; }
  const Overlay& overlay(Family family) const { return overlays_[static_cast<size_t>(family)]; }

  BatchWriter* const writer_;
  const View* const base_ = nullptr;  // replaces the writer and the database
  const Database* database_ = nullptr;
  rocksdb::ReadOptions read_options_;
  std::array<Overlay, kFamilyCount> overlays_;
  mutable PageWrites pages_;
  mutable ReadMeter unused_;  // outside save points, iterators count only for the WorkWatch
  // What the database holds of Family::kSystem, as far as it was asked for: each script and
  // function that runs is looked up there.
  mutable Overlay system_;
  // The last row that came from the database. A change of a few bits reads its row three times.
  mutable std::string last_row_key_;
  mutable std::string last_row_;
  std::vector<DeadRange> dead_ranges_;
  DatabaseMap databases_;
  bool databases_changed_ = false;
  std::array<KeyCounts, 256> counts_{};
  std::array<bool, 256> counts_changed_{};
  bool any_counts_changed_ = false;
  int64_t bytes_ = 0;
  size_t edit_bytes_ = 0;
  uint64_t committed_revision_ = kFirstRevision;

  // What is no write of an overlay, as it was.
  struct SavedRows {
    int64_t bytes;
    DatabaseMap databases;
    bool databases_changed;
    bool any_counts_changed;
    size_t replaced_counts;
  };
  std::vector<SavedRows> saved_rows_;  // innermost last
  // Those that have changed since, each once per save point.
  struct ReplacedCounts {
    uint8_t prefix;
    KeyCounts counts;
    bool changed;
  };
  std::vector<ReplacedCounts> replaced_counts_;
};

}  // namespace metastore::engine
