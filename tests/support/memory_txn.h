// A Txn that is four std::maps: the state machine without RocksDB, for fast tests of types and
// commands. Everything is committed at once, so it also enforces nothing about turns. It does that
// no iterator is used after a write to its family, which a real Txn's would not survive, and that
// the cache of searches finds what is there.
#pragma once

#include <array>
#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/random.h"
#include "engine/core/txn.h"

namespace metastore::test {

class MemoryTxn final : public engine::Txn {
 public:
  using Table = std::map<std::string, std::string, std::less<>>;

  explicit MemoryTxn(int64_t now_ms = 1'000'000'000'000);
  MemoryTxn(const MemoryTxn& other);
  ~MemoryTxn() override;

  const Table& table(engine::Family family) const { return tables_[static_cast<size_t>(family)]; }

  // All bytes of the state, for comparing two replicas and for golden tests.
  std::string Dump() const;

  // The next entry of the log.
  void NextEntry(int64_t now_ms) { BeginEntry(entry_index() + 1, now_ms, entry_index() + 1); }
  void set_now_ms(int64_t now_ms) { now_ms_ = now_ms; }
  // Point reads, seeks and steps since the last call.
  uint64_t TakeReads() { return std::exchange(steps_.reads, 0); }
  // How often an iterator went back, which in RocksDB goes over all that was erased there.
  uint64_t backward_steps() const { return steps_.backward; }
  // From now on what is erased lies in the way of iterators, as in RocksDB until it is compacted;
  // here it never is.
  void KeepErased() { keeps_erased_ = true; }
  // How much of it iterators stepped over since the last call.
  uint64_t TakeErasedSteps() { return std::exchange(steps_.erased, 0); }

  bool Get(engine::Family family, std::string_view key, std::string* value) const override;
  std::unique_ptr<engine::Iterator> NewIterator(engine::Family family, std::string_view lower,
                                                std::string_view upper) const override;
  const engine::DatabaseMap& databases() const override { return databases_; }
  engine::KeyCounts Counts(uint8_t prefix) const override { return counts_[prefix]; }

  bool SeekFirst(engine::Family family, std::string_view from, std::string_view begin,
                 size_t prefix_bytes, std::string* key, std::string* value) override;
  bool SeekLast(engine::Family family, std::string_view prefix, std::string_view end,
                std::string* key, std::string* value) override;
  void Put(engine::Family family, std::string_view key, std::string value) override;
  void Delete(engine::Family family, std::string_view key) override;
  void DeleteDeadRange(engine::Family family, std::string_view from, std::string_view to) override;
  void SetDatabases(const engine::DatabaseMap& map) override { databases_ = map; }
  void SetCounts(uint8_t prefix, engine::KeyCounts counts) override;
  size_t bytes() const override { return 0; }

 private:
  using Erased = std::set<std::string, std::less<>>;
  struct Steps {
    uint64_t reads = 0;
    uint64_t backward = 0;
    uint64_t erased = 0;
  };
  class TableIterator;

  size_t StoreEdit(const engine::PageId& id, const engine::PageEdit& edit) override;
  void SaveRows() override;
  void RollBackRows() override;
  void KeepRows() override { saved_.pop_back(); }
  // To write.
  Table& rows(engine::Family family);

  std::array<Table, engine::kFamilyCount> tables_;
  std::array<Erased, engine::kFamilyCount> erased_;
  bool keeps_erased_ = false;
  std::array<uint64_t, engine::kFamilyCount> writes_{};
  mutable Steps steps_;
  engine::DatabaseMap databases_;
  std::array<engine::KeyCounts, 256> counts_{};
  struct Saved {
    std::array<Table, engine::kFamilyCount> tables;
    std::array<Erased, engine::kFamilyCount> erased;
    engine::DatabaseMap databases;
    std::array<engine::KeyCounts, 256> counts{};
  };
  std::vector<Saved> saved_;
};

}  // namespace metastore::test
