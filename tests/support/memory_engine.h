// An Engine in ordinary maps, for simulations: fast, deterministic, and a crash is one call that
// takes everything back to the last flush.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/core/system_keys.h"
#include "engine/engine.h"

namespace metastore::testing_support {

using engine::Family;

using Table = std::map<std::string, std::string, std::less<>>;
struct Tables {
  std::array<Table, engine::kFamilyCount> families;
  const Table& operator[](Family f) const { return families[static_cast<size_t>(f)]; }
  Table& operator[](Family f) { return families[static_cast<size_t>(f)]; }
  friend bool operator==(const Tables&, const Tables&) = default;
};

// What a Txn has gathered; nothing: the key is deleted.
using Gathered = std::map<std::string, std::optional<std::string>, std::less<>>;

// The reads of View in terms of a lookup and a copy of a range.
template <class Base>
class MemoryReader : public Base {
 public:
  const engine::DatabaseMap& databases() const override {
    std::string value;
    if (!this->Get(Family::kSystem, engine::kDatabasesKey, &value)) value.clear();
    // Callers keep pointers to the slot states for as long as these do not change.
    if (value == decoded_) return databases_;
    databases_ = value.empty() ? engine::DatabaseMap() : *engine::DecodeDatabases(value);
    decoded_ = std::move(value);
    return databases_;
  }
  engine::KeyCounts Counts(uint8_t prefix) const override {
    std::string value;
    if (!this->Get(Family::kSystem, engine::CountsKey(prefix), &value)) return {};
    return *engine::DecodeCounts(value);
  }

 private:
  mutable engine::DatabaseMap databases_;
  mutable std::string decoded_;
};

class MemoryView : public MemoryReader<engine::View> {
 public:
  MemoryView(std::shared_ptr<const Tables> tables, int64_t now_ms);
  ~MemoryView() override;
  bool Get(Family family, std::string_view key, std::string* value) const override;
  std::unique_ptr<engine::Iterator> NewIterator(Family family, std::string_view lower,
                                                std::string_view upper) const override;

 private:
  const std::shared_ptr<const Tables> tables_;
};

class MemoryTxn : public MemoryReader<engine::Txn> {
 public:
  // The tables are copied before a change if somebody else holds them.
  explicit MemoryTxn(std::shared_ptr<Tables>* tables);
  ~MemoryTxn() override;

  bool Get(Family family, std::string_view key, std::string* value) const override;
  std::unique_ptr<engine::Iterator> NewIterator(Family family, std::string_view lower,
                                                std::string_view upper) const override;

  bool SeekFirst(Family family, std::string_view from, std::string_view begin, size_t prefix_bytes,
                 std::string* key, std::string* value) override;
  bool SeekLast(Family family, std::string_view prefix, std::string_view end, std::string* key,
                std::string* value) override;
  void Put(Family family, std::string_view key, std::string value) override;
  void Delete(Family family, std::string_view key) override;
  void DeleteDeadRange(Family family, std::string_view from, std::string_view to) override;
  void SetDatabases(const engine::DatabaseMap& map) override;
  void SetCounts(uint8_t prefix, engine::KeyCounts counts) override;
  size_t bytes() const override { return bytes_; }

  void Commit();
  // The tables as a Commit would leave them.
  Tables Merged() const;
  // Forgets what was gathered; the tables were replaced.
  void Restart();

 private:
  size_t StoreEdit(const engine::PageId& id, const engine::PageEdit& edit) override;
  void SaveRows() override;
  void RollBackRows() override;
  void KeepRows() override { saved_.pop_back(); }
  Tables& Own();
  // To write.
  Gathered& Gather(Family family);
  void Clear();

  std::shared_ptr<Tables>* const tables_;
  std::array<Gathered, engine::kFamilyCount> gathered_;
  std::array<uint64_t, engine::kFamilyCount> writes_{};
  size_t bytes_ = 0;
  struct Saved {
    std::array<Gathered, engine::kFamilyCount> gathered;
    size_t bytes = 0;
  };
  std::vector<Saved> saved_;
};

class MemoryEngine : public engine::Engine {
 public:
  MemoryEngine();
  ~MemoryEngine() override;

  std::unique_ptr<engine::View> NewView(int64_t now_ms) const override;
  engine::Txn& txn() override { return txn_; }
  std::unique_ptr<engine::View> NewTxnView() override;
  bool Commit(bool /*may_wait*/ = true) override;
  std::optional<std::string> ReadFlushed(std::string_view system_key) const override;
  Status ReclaimSpace() override { return Status::Ok(); }
  Status Flush() override;
  Status Checkpoint(const std::string&) override { return Status(Code::kUnavailable); }
  Status Install(const std::string&) override { return Status(Code::kUnavailable); }
  engine::EngineStats Stats() const override;

  // Loses what was not flushed.
  void Crash();
  const Tables& tables() const { return *tables_; }
  // As they are now.
  std::shared_ptr<const Tables> Share() const { return tables_; }
  // Makes this the state, durably: an installed snapshot.
  void Replace(Tables tables);

 private:
  std::shared_ptr<Tables> tables_ = std::make_shared<Tables>();
  std::shared_ptr<const Tables> flushed_ = tables_;
  MemoryTxn txn_{&tables_};
};

}  // namespace metastore::testing_support
