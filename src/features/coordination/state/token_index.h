// TokenIndex: finds the chunks of a TokenStore that may contain a token.
//
// A slot has 8 bytes: 32 bits of the token's hash and its chunk number. Eight more bits choose one
// of many small open-addressing tables, so that resizing one is brief. The hash differs between
// processes, so a caller must confirm each candidate against the chunk.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace metastore::coordination {

class TokenIndex {
 public:
  void Insert(uint64_t hash, uint32_t chunk);
  // The pair must have been inserted.
  void Erase(uint64_t hash, uint32_t chunk);

  // Calls `confirm` with each candidate chunk until it returns true.
  template <class Confirm>
  bool Find(uint64_t hash, Confirm confirm) const {
    const Table& table = tables_[hash % kTables];
    if (table.used == 0) return false;
    const uint32_t tag = TagOf(hash);
    for (size_t i = table.Wrap(tag); table.slots[i].tag != 0; i = table.Wrap(i + 1)) {
      if (table.slots[i].tag == tag && confirm(table.slots[i].chunk)) return true;
    }
    return false;
  }

  size_t memory_bytes() const;

 private:
  static constexpr size_t kTables = 256;

  struct Slot {
    uint32_t tag = 0;  // 0: empty
    uint32_t chunk = 0;
    friend bool operator==(const Slot&, const Slot&) = default;
  };
  struct Table {
    std::vector<Slot> slots;  // a power of two, at most three quarters full
    size_t used = 0;

    size_t Wrap(size_t position) const { return position & (slots.size() - 1); }
    void Place(Slot slot);
    void Resize(size_t size);
  };

  static uint32_t TagOf(uint64_t hash) { return static_cast<uint32_t>(hash >> 32) | 1u << 31; }

  std::array<Table, kTables> tables_;
};

}  // namespace metastore::coordination
