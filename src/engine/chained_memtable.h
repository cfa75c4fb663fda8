// ChainedMemTable: the memtable of Family::kData, where the same pages are written again and again.
//
// Only a page's first entry is inserted into the underlying ordered table. Later ones join a list
// that hangs off it, which takes no search. A link precedes every entry: in the first it points to
// the newest, and in the others to the next older one. One writer; readers take no lock.
#pragma once

#include <atomic>
#include <memory>
#include <new>
#include <utility>
#include <vector>

#include "engine/core/page.h"
#include "engine/memtable.h"
#include "engine/tree_memtable.h"

namespace metastore::engine {

class ChainedMemTable final : public OwnMemTable {
 public:
  ChainedMemTable(rocksdb::Allocator* allocator, rocksdb::MemTableRep* firsts)
      : OwnMemTable(allocator), firsts_(firsts) {}

  rocksdb::KeyHandle Allocate(size_t bytes, char** entry) override {
    MemTableRep::Allocate(bytes + 2 * sizeof(Link) - 1, entry);
    *entry += -reinterpret_cast<uintptr_t>(*entry) % sizeof(Link) + sizeof(Link);
    new (*entry - sizeof(Link)) Link(*entry);
    return *entry;
  }

  void Insert(rocksdb::KeyHandle handle) override {
    const auto entry = static_cast<MemTableEntry>(handle);
    const std::string_view key = KeyOf(entry).user;
    if (key.size() != sizeof(PageId)) return firsts_->Insert(handle);
    const PageId id{ReadBig64(key.data()), ReadBig64(key.data() + sizeof(uint64_t))};
    if (recent_.empty()) recent_.resize(kRecentChains);
    // A batch is in page order, so it passes through the table sequentially.
    const uint64_t start = PageId{id.collection, id.number / kRecentChains}.Hash();
    Chain& chain = recent_[(start + id.number) % kRecentChains];
    if (chain.first == nullptr || chain.id != id) {
      // An unused slot proves that the page is new.
      const MemTableEntry first = chain.first == nullptr ? nullptr : FindFirst(entry);
      if (first == nullptr) {
        chain = {id, entry, entry};
        return firsts_->Insert(handle);
      }
      chain = {id, first, Follow(first)};
    }
    LinkOf(entry).store(std::exchange(chain.newest, entry), std::memory_order_relaxed);
    LinkOf(chain.first).store(entry, std::memory_order_release);
  }

  bool Contains(const char* entry) const override {
    const auto cursor = std::make_unique<ChainCursor>(firsts_->GetIterator());
    cursor->Seek(InternalKey(entry), entry);
    return cursor->Valid() && !(KeyOf(entry) < KeyOf(cursor->key()));
  }
  size_t ApproximateMemoryUsage() override { return 0; }
  Iterator* GetIterator(rocksdb::Arena*) override {
    return new ChainCursor(firsts_->GetIterator());
  }

 private:
  using Link = std::atomic<MemTableEntry>;
  struct Chain {
    PageId id;
    MemTableEntry first = nullptr, newest = nullptr;
  };
  static constexpr size_t kRecentChains = 1 << 17;

  static Link& LinkOf(MemTableEntry entry) {
    return *reinterpret_cast<Link*>(const_cast<char*>(entry) - sizeof(Link));
  }
  static MemTableEntry Follow(MemTableEntry entry) {
    return LinkOf(entry).load(std::memory_order_acquire);
  }
  static rocksdb::Slice InternalKey(MemTableEntry entry) {
    const std::string_view key = KeyOf(entry).user;
    return {key.data(), key.size() + sizeof(uint64_t)};
  }
  MemTableEntry FindFirst(MemTableEntry entry) const {
    const std::unique_ptr<Iterator> it(firsts_->GetIterator());
    it->Seek(InternalKey(entry), entry);
    return it->Valid() && KeyOf(it->key()).user == KeyOf(entry).user ? it->key() : nullptr;
  }

  // RocksDB orders newer entries first, so a chain ends at the entry of the underlying table.
  class ChainCursor final : public Cursor {
   public:
    explicit ChainCursor(Iterator* firsts) : firsts_(firsts) {}

    bool Valid() const override { return at_ != nullptr; }
    const char* key() const override { return at_; }
    void Next() override {
      if (at_ != firsts_->key()) {
        at_ = Follow(at_);
        __builtin_prefetch(Follow(at_));
        return;
      }
      firsts_->Next();
      ToNewest();
    }
    // Linear in the chain. Nothing scans pages backwards.
    void Prev() override {
      const MemTableEntry from = at_;
      ToNewest();
      if (at_ == from) {
        firsts_->Prev();
        return ToOldest();
      }
      while (Follow(at_) != from) at_ = Follow(at_);
    }
    void Seek(const rocksdb::Slice& target, const char* encoded) override {
      firsts_->Seek(target, encoded);
      ToNewest();
      while (Valid() && KeyOf(at_) < SplitKey(target.data(), target.size())) at_ = Follow(at_);
    }
    void SeekForPrev(const rocksdb::Slice& target, const char* encoded) override {
      Seek(target, encoded);
      if (!Valid()) SeekToLast();
      while (Valid() && SplitKey(target.data(), target.size()) < KeyOf(at_)) Prev();
    }
    void SeekToFirst() override {
      firsts_->SeekToFirst();
      ToNewest();
    }
    void SeekToLast() override {
      firsts_->SeekToLast();
      ToOldest();
    }

   private:
    void ToOldest() { at_ = firsts_->Valid() ? firsts_->key() : nullptr; }
    void ToNewest() { at_ = firsts_->Valid() ? Follow(firsts_->key()) : nullptr; }

    const std::unique_ptr<Iterator> firsts_;
    MemTableEntry at_ = nullptr;
  };

  const std::unique_ptr<rocksdb::MemTableRep> firsts_;
  std::vector<Chain> recent_;  // the writer's; a collision replaces the older page
};

class ChainedMemTableFactory final : public rocksdb::MemTableRepFactory {
 public:
  using MemTableRepFactory::CreateMemTableRep;
  rocksdb::MemTableRep* CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator& comparator,
                                          rocksdb::Allocator* allocator,
                                          const rocksdb::SliceTransform* transform,
                                          rocksdb::Logger* logger) override {
    return new ChainedMemTable(allocator, NewTreeMemTableFactory()->CreateMemTableRep(
                                              comparator, allocator, transform, logger));
  }
  const char* Name() const override { return "metaStore.ChainedMemTable"; }
};

}  // namespace metastore::engine
