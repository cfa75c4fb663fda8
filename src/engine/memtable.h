// What our own memtables have in common: how RocksDB writes an entry, and how it wants iterators.
#pragma once

#include <rocksdb/memtablerep.h>

#include <cstdint>
#include <cstring>
#include <string_view>
#include <vector>

#include "base/check.h"

namespace metastore::engine {

// RocksDB's entry: varint32 length of the internal key, that key, the value behind it. The internal
// key is the user's with 8 bytes behind it: the sequence number, of which the highest comes first,
// and a type.
using MemTableEntry = const char*;

struct MemTableKey {
  std::string_view user;
  uint64_t tag;
};

inline MemTableKey SplitKey(const char* internal_key, size_t size) {
  MemTableKey key{{internal_key, size - 8}, 0};
  std::memcpy(&key.tag, internal_key + size - 8, 8);
  return key;
}

inline MemTableKey KeyOf(MemTableEntry entry) {
  uint32_t size = 0;
  int shift = 0;
  for (; static_cast<unsigned char>(*entry) >= 0x80; ++entry, shift += 7) {
    size |= (static_cast<unsigned char>(*entry) & 0x7fu) << shift;
  }
  size |= static_cast<unsigned char>(*entry) << shift;
  return SplitKey(entry + 1, size);
}

inline bool operator<(const MemTableKey& a, const MemTableKey& b) {
  const int order = a.user.compare(b.user);
  return order != 0 ? order < 0 : a.tag > b.tag;
}

class OwnMemTable : public rocksdb::MemTableRep {
 public:
  using MemTableRep::MemTableRep;

  // LookupKey is not in RocksDB's public headers, so only the base class can search for it.
  void Get(const rocksdb::LookupKey& key, void* argument,
           bool (*take)(void* argument, const char* entry)) override {
    const LookupScope scope;
    MemTableRep::Get(key, argument, take);
  }

 protected:
  // Destroys the cursor that this thread creates within the scope, unless RocksDB has destroyed it
  // by then. RocksDB does not specify who owns the iterator of a lookup, so both must work.
  class LookupScope {
   public:
    LookupScope() { newest_cursor_ = nullptr; }
    ~LookupScope() { delete newest_cursor_; }
    LookupScope(const LookupScope&) = delete;
    LookupScope& operator=(const LookupScope&) = delete;
  };

  // RocksDB wants some of its iterators in an arena that its public interface does not show, and
  // then destroys them without freeing their memory. So it is kept by the thread, which has left
  // the destructor when it makes its next iterator.
  class Cursor : public Iterator {
   public:
    static void* operator new(size_t size) {
      CHECK_LE(size, kBytes);
      std::vector<void*>& spare = Spare().blocks;
      if (spare.empty()) return ::operator new(kBytes);
      void* block = spare.back();
      spare.pop_back();
      return block;
    }
    static void operator delete(void*) {}
    Cursor() { newest_cursor_ = this; }
    ~Cursor() override {
      if (newest_cursor_ == this) newest_cursor_ = nullptr;
      std::vector<void*>& spare = Spare().blocks;
      if (spare.size() == kMaxSpare) {
        ::operator delete(spare.back());
        spare.pop_back();
      }
      spare.push_back(this);
    }

   private:
    static constexpr size_t kBytes = 64;
    static constexpr size_t kMaxSpare = 16;
    struct SpareBlocks {
      std::vector<void*> blocks;
      ~SpareBlocks() {
        for (void* block : blocks) ::operator delete(block);
      }
    };
    static SpareBlocks& Spare() {
      thread_local SpareBlocks spare;
      return spare;
    }
  };

 private:
  // Meaningful only within a LookupScope.
  static inline thread_local Iterator* newest_cursor_ = nullptr;
};

}  // namespace metastore::engine
