#include "engine/hash_memtable.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstdint>
#include <cstring>
#include <vector>

#include "base/prefetch.h"
#include "engine/memtable.h"

namespace metastore::engine {
namespace {

// A pointer of a slot for about as many bytes of entries.
constexpr size_t kBytesPerSlot = 256;
constexpr int kMinSlotBits = 6;
constexpr int kMaxSlotBits = 22;
// A list this long is given an index.
constexpr int kLongList = 24;
constexpr int kMaxLevels = 12;
// Places that are fetched together: more than the processor can wait for at once, and few enough to
// be there still when their turn comes.
constexpr size_t kFetched = 64;
constexpr int kFetchedDepth = 3;  // entries of each list

thread_local std::span<const std::string_view> announced;
thread_local size_t fetched = 0;        // of the announced ones, from the first on
thread_local uint64_t visible_end = 0;  // the first sequence number that may be invisible

using Entry = MemTableEntry;
using Key = MemTableKey;

// The next entry of the slot: a pointer that stands before the entry.
std::atomic<Entry>& NextOf(Entry entry) {
  return reinterpret_cast<std::atomic<Entry>*>(const_cast<char*>(entry))[-1];
}

// Of one entry on one level of a slot's index. The head of a level has no entry.
struct IndexNode {
  Entry entry;
  std::atomic<IndexNode*> right;
  IndexNode* down;  // null on the lowest level
};
struct Index {
  std::atomic<Entry> first;
  std::atomic<IndexNode*> top;
};

// Which slots have entries: bits, and above every 64 of them one that tells of any.
class SlotSet {
 public:
  explicit SlotSet(size_t slots) {
    do {
      slots = (slots + 63) / 64;
      levels_.emplace_back(slots);
    } while (slots > 1);
  }
  void Add(size_t slot) {
    for (std::vector<std::atomic<uint64_t>>& level : levels_) {
      std::atomic<uint64_t>& word = level[slot / 64];
      const uint64_t before = word.load(std::memory_order_relaxed);
      word.store(before | uint64_t{1} << slot % 64, std::memory_order_release);
      if (before != 0) return;
      slot /= 64;
    }
  }
  // The first one from `slot` on, or the last one up to it; -1: there is none.
  int64_t From(int64_t slot) const { return Find<true>(slot); }
  int64_t UpTo(int64_t slot) const { return slot < 0 ? -1 : Find<false>(slot); }

 private:
  template <bool forward>
  int64_t Find(int64_t at) const {
    size_t level = 0;
    for (; level < levels_.size(); ++level) {
      if (static_cast<size_t>(at / 64) >= levels_[level].size()) return -1;
      const uint64_t word = levels_[level][at / 64].load(std::memory_order_acquire);
      const uint64_t rest = forward ? word >> at % 64 << at % 64 : word << (63 - at % 64);
      if (rest != 0) {
        at = forward ? at / 64 * 64 + std::countr_zero(rest) : at - std::countl_zero(rest);
        break;
      }
      // Behind or before this word, on the level above.
      at = forward ? at / 64 + 1 : at / 64 - 1;
      if (at < 0) return -1;
    }
    if (level == levels_.size()) return -1;
    while (level-- > 0) {
      const uint64_t word = levels_[level][at].load(std::memory_order_acquire);
      at = at * 64 + (forward ? std::countr_zero(word) : 63 - std::countl_zero(word));
    }
    return at;
  }

  std::vector<std::vector<std::atomic<uint64_t>>> levels_;
};

class HashMemTable final : public OwnMemTable {
 public:
  HashMemTable(rocksdb::Allocator* allocator, int slot_bits)
      : OwnMemTable(allocator),
        slot_bits_(slot_bits),
        slots_((size_t{1} << slot_bits) + 2),
        used_(slots_.size()) {}

  rocksdb::KeyHandle Allocate(size_t size, char** entry) override {
    void* link = AllocateAligned(sizeof(std::atomic<Entry>) + size);
    *entry = reinterpret_cast<char*>(new (link) std::atomic<Entry>(nullptr) + 1);
    return *entry;
  }

  void Insert(rocksdb::KeyHandle handle) override {
    if (!announced.empty()) {
      if (fetched == 0) Fetch(announced.first(fetched = std::min(kFetched, announced.size())));
      announced = announced.subspan(1);
      --fetched;
    }
    const Entry entry = static_cast<Entry>(handle);
    const Key key = KeyOf(entry);
    if (prefix_.load(std::memory_order_relaxed) == kNoPrefix) {
      prefix_.store(key.user.empty() ? 0 : static_cast<unsigned char>(key.user[0]),
                    std::memory_order_release);
    }
    const size_t number = SlotOf(key.user);
    std::atomic<uintptr_t>& slot = slots_[number];
    IndexNode* path[kMaxLevels];
    const Gap gap = Find(
        slot, [&key](Entry other) { return KeyOf(other) < key; }, path);
    NextOf(entry).store(gap.behind, std::memory_order_relaxed);
    const uintptr_t list = slot.load(std::memory_order_relaxed);
    if (gap.before != nullptr) {
      NextOf(gap.before).store(entry, std::memory_order_release);
    } else if (IndexOf(list) != nullptr) {
      IndexOf(list)->first.store(entry, std::memory_order_release);
    } else {
      slot.store(reinterpret_cast<uintptr_t>(entry), std::memory_order_release);
      if (list == 0) used_.Add(number);
    }
    if (IndexOf(list) != nullptr) {
      AddToIndex(IndexOf(list), entry, path);
    } else if (list != 0 && OneOfFour() && IsLong(First(slot))) {
      MakeIndex(&slot);
    }
  }

  bool Contains(const char* entry) const override {
    const Key key = KeyOf(entry);
    const Entry found = AtOrBehind(key, nullptr);
    return found != nullptr && !(key < KeyOf(found));
  }

  size_t ApproximateMemoryUsage() override { return slots_.size() * sizeof slots_[0]; }

  Iterator* GetIterator(rocksdb::Arena* arena) override;

 private:
  class SlotCursor;

  char* AllocateAligned(size_t size) {
    constexpr size_t kAlign = alignof(std::atomic<Entry>);
    char* block;
    MemTableRep::Allocate(size + kAlign - 1, &block);
    return block + (-reinterpret_cast<uintptr_t>(block) & (kAlign - 1));
  }

  // Keys with another first byte than the first key are before or behind all others, so that those
  // of the busiest database have the slots.
  size_t SlotOf(std::string_view user_key) const {
    const int prefix = prefix_.load(std::memory_order_acquire);
    const int first = user_key.empty() ? -1 : static_cast<unsigned char>(user_key[0]);
    if (first != prefix) return first < prefix ? 0 : slots_.size() - 1;
    uint64_t hash = 0;
    std::memcpy(&hash, user_key.data() + 1, std::min<size_t>(user_key.size() - 1, 8));
    return 1 + (__builtin_bswap64(hash) >> (64 - slot_bits_));
  }

  void Fetch(std::span<const std::string_view> keys) const {
    for (std::string_view key : keys) __builtin_prefetch(&slots_[SlotOf(key)], 1);
    // The lists are walked side by side, so that their waits for memory overlap.
    std::array<Entry, kFetched> reached;
    for (int depth = 0; depth < kFetchedDepth; ++depth) {
      for (size_t i = 0; i < keys.size(); ++i) {
        Entry& entry = reached[i];
        if (depth == 0) {
          entry = First(slots_[SlotOf(keys[i])]);
        } else if (entry != nullptr) {
          entry =
              KeyOf(entry).user < keys[i] ? NextOf(entry).load(std::memory_order_relaxed) : nullptr;
        }
        if (entry == nullptr) continue;
        __builtin_prefetch(&NextOf(entry), 1);
        __builtin_prefetch(entry + keys[i].size());
      }
    }
  }

  // A slot is 0, its first entry, or its index with the lowest bit set.
  static Index* IndexOf(uintptr_t slot) {
    return (slot & 1) != 0 ? reinterpret_cast<Index*>(slot & ~uintptr_t{1}) : nullptr;
  }
  static Entry First(const std::atomic<uintptr_t>& slot) {
    const uintptr_t list = slot.load(std::memory_order_acquire);
    const Index* index = IndexOf(list);
    return index != nullptr ? index->first.load(std::memory_order_acquire)
                            : reinterpret_cast<Entry>(list);
  }

  // Two neighbours in a slot's list, as they were at one moment: a reader may not look for the one
  // behind again, as another may stand there by then.
  struct Gap {
    Entry before;  // null: there is none
    Entry behind;
  };
  // Where `is_before` changes from true to false. *path: the node before that on each level of the
  // index, the lowest first.
  template <class IsBefore>
  static Gap Find(const std::atomic<uintptr_t>& slot, const IsBefore& is_before,
                  IndexNode** path = nullptr) {
    const uintptr_t list = slot.load(std::memory_order_acquire);
    Gap gap{nullptr, reinterpret_cast<Entry>(list)};
    if (const Index* index = IndexOf(list)) {
      IndexNode* node = index->top.load(std::memory_order_acquire);
      int level = 0;
      for (IndexNode* at = node; at->down != nullptr; at = at->down) ++level;
      for (;; node = node->down, --level) {
        for (IndexNode* right; (right = node->right.load(std::memory_order_acquire)) != nullptr &&
                               is_before(right->entry);) {
          node = right;
        }
        if (path != nullptr) path[level] = node;
        if (node->down == nullptr) break;
      }
      gap.before = node->entry;
      gap.behind = (gap.before != nullptr ? NextOf(gap.before) : index->first)
                       .load(std::memory_order_acquire);
    }
    while (gap.behind != nullptr && is_before(gap.behind)) {
      gap.before = gap.behind;
      gap.behind = NextOf(gap.before).load(std::memory_order_acquire);
    }
    return gap;
  }

  static bool IsLong(Entry entry) {
    int count = 0;
    for (; entry != nullptr && count < kLongList; ++count) {
      entry = NextOf(entry).load(std::memory_order_relaxed);
    }
    return count == kLongList;
  }

  IndexNode* NewNode(Entry entry, IndexNode* right, IndexNode* down) {
    auto* node = new (AllocateAligned(sizeof(IndexNode))) IndexNode{entry, {}, down};
    node->right.store(right, std::memory_order_relaxed);
    return node;
  }

  // One of four entries is on the lowest level, and one of four of these on the next.
  void AddToIndex(Index* index, Entry entry, IndexNode** path) {
    IndexNode* down = nullptr;
    IndexNode* top = index->top.load(std::memory_order_relaxed);
    int levels = 1;
    for (IndexNode* at = top; at->down != nullptr; at = at->down) ++levels;
    for (int level = 0; level < kMaxLevels && OneOfFour(); ++level) {
      if (level == levels) {
        top = NewNode(nullptr, NewNode(entry, nullptr, down), top);
        index->top.store(top, std::memory_order_release);
        return;
      }
      down = NewNode(entry, path[level]->right.load(std::memory_order_relaxed), down);
      path[level]->right.store(down, std::memory_order_release);
    }
  }
  void MakeIndex(std::atomic<uintptr_t>* slot) {
    const Entry first = reinterpret_cast<Entry>(slot->load(std::memory_order_relaxed));
    Index* index = new (AllocateAligned(sizeof(Index))) Index;
    index->first.store(first, std::memory_order_relaxed);
    index->top.store(NewNode(nullptr, nullptr, nullptr), std::memory_order_relaxed);
    const std::atomic<uintptr_t> made = reinterpret_cast<uintptr_t>(index) | 1;
    for (Entry entry = first; entry != nullptr;
         entry = NextOf(entry).load(std::memory_order_relaxed)) {
      IndexNode* path[kMaxLevels];
      const Key key = KeyOf(entry);
      Find(
          made, [&key](Entry other) { return KeyOf(other) < key; }, path);
      AddToIndex(index, entry, path);
    }
    slot->store(made.load(std::memory_order_relaxed), std::memory_order_release);
  }
  bool OneOfFour() {
    random_ = random_ * 6364136223846793005ull + 1442695040888963407ull;
    return random_ >> 62 == 0;
  }

  // The first entry of all whose key is `key` or behind it; null: there is none. *slot: its slot.
  Entry AtOrBehind(const Key& key, int64_t* slot) const {
    int64_t number = static_cast<int64_t>(SlotOf(key.user));
    Entry found = Find(slots_[number], [&key](Entry other) { return KeyOf(other) < key; }).behind;
    if (found == nullptr) {
      number = used_.From(number + 1);
      if (number >= 0) found = First(slots_[number]);
    }
    if (slot != nullptr) *slot = number;
    return found;
  }
  // The last entry before `key`.
  Entry Before(const Key& key, int64_t* slot) const {
    *slot = static_cast<int64_t>(SlotOf(key.user));
    const Entry found =
        Find(slots_[*slot], [&key](Entry other) { return KeyOf(other) < key; }).before;
    return found != nullptr ? found : LastUpTo(*slot - 1, slot);
  }
  Entry LastUpTo(int64_t number, int64_t* slot) const {
    *slot = used_.UpTo(number);
    return *slot < 0 ? nullptr : Find(slots_[*slot], [](Entry) { return true; }).before;
  }

  static constexpr int kNoPrefix = -2;

  const int slot_bits_;
  std::vector<std::atomic<uintptr_t>> slots_;
  SlotSet used_;
  std::atomic<int> prefix_ = kNoPrefix;  // the first byte of the keys that have the slots
  uint64_t random_ = 1;
};

class HashMemTable::SlotCursor final : public Cursor {
 public:
  explicit SlotCursor(const HashMemTable* table) : table_(table) {}

  bool Valid() const override { return at_ != nullptr; }
  const char* key() const override { return at_; }
  void Next() override {
    const Key here = KeyOf(at_);
    at_ = NextOf(at_).load(std::memory_order_acquire);
    const auto is_hidden = [&] {
      return at_ != nullptr && here.tag >> 8 < visible_end_ && KeyOf(at_).user == here.user;
    };
    for (int steps = 0; is_hidden(); ++steps) {
      if (steps == kStepsBeforeSeek) {
        at_ = table_->AtOrBehind({here.user, 0}, &slot_);
        return;
      }
      at_ = NextOf(at_).load(std::memory_order_acquire);
    }
    if (at_ != nullptr) return;
    First(slot_ + 1);
    if (at_ != nullptr && (slot_ >= fetched_end_ || slot_ < fetched_begin_)) FetchAhead();
  }
  void Prev() override { at_ = table_->Before(KeyOf(at_), &slot_); }
  void Seek(const rocksdb::Slice& internal_key, const char*) override {
    at_ = table_->AtOrBehind(SplitKey(internal_key.data(), internal_key.size()), &slot_);
  }
  void SeekForPrev(const rocksdb::Slice& internal_key, const char*) override {
    const Key key = SplitKey(internal_key.data(), internal_key.size());
    at_ = table_->AtOrBehind(key, &slot_);
    if (at_ == nullptr || key < KeyOf(at_)) at_ = table_->Before(key, &slot_);
  }
  void SeekToFirst() override { First(0); }
  void SeekToLast() override {
    at_ = table_->LastUpTo(static_cast<int64_t>(table_->slots_.size()) - 1, &slot_);
  }

 private:
  void First(int64_t from) {
    slot_ = table_->used_.From(from);
    at_ = slot_ < 0 ? nullptr : HashMemTable::First(table_->slots_[slot_]);
  }

  // Entries lie in the order of their arrival, so a walk would wait for memory at each. The longer
  // it has gone on, the more lists are fetched side by side.
  void FetchAhead() {
    std::array<Entry, kFetched> reached;
    size_t count = 0;
    fetched_begin_ = slot_;
    lists_ = std::min(2 * lists_, kFetched);
    for (int64_t slot = slot_; slot >= 0 && count < lists_; slot = table_->used_.From(slot + 1)) {
      reached[count++] = HashMemTable::First(table_->slots_[slot]);
      fetched_end_ = slot + 1;
    }
    for (int depth = 0; depth < kFetchedDepth; ++depth) {
      for (Entry& entry : std::span(reached).first(count)) {
        if (entry != nullptr && depth > 0) entry = NextOf(entry).load(std::memory_order_acquire);
        if (entry != nullptr) Prefetch(&NextOf(entry), 64);
      }
    }
  }

  static constexpr int kStepsBeforeSeek = 4;

  const HashMemTable* const table_;
  const uint64_t visible_end_ = visible_end;
  Entry at_ = nullptr;
  int64_t slot_ = 0;
  int64_t fetched_begin_ = 0;
  int64_t fetched_end_ = 0;
  size_t lists_ = 4;
};

rocksdb::MemTableRep::Iterator* HashMemTable::GetIterator(rocksdb::Arena*) {
  return new SlotCursor(this);
}

class Factory final : public rocksdb::MemTableRepFactory {
 public:
  explicit Factory(int slot_bits) : slot_bits_(slot_bits) {}
  using MemTableRepFactory::CreateMemTableRep;
  rocksdb::MemTableRep* CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator&,
                                          rocksdb::Allocator* allocator,
                                          const rocksdb::SliceTransform*,
                                          rocksdb::Logger*) override {
    return new HashMemTable(allocator, slot_bits_);
  }
  const char* Name() const override { return "metaStore.HashMemTable"; }

 private:
  const int slot_bits_;
};

}  // namespace

std::shared_ptr<rocksdb::MemTableRepFactory> NewHashMemTableFactory(size_t write_buffer_bytes) {
  const int bits = std::bit_width(write_buffer_bytes / kBytesPerSlot) - 1;
  return std::make_shared<Factory>(std::clamp(bits, kMinSlotBits, kMaxSlotBits));
}

VisibleThrough::VisibleThrough(uint64_t sequence) { visible_end = sequence + 1; }
VisibleThrough::~VisibleThrough() { visible_end = 0; }

void AnnounceInserts(std::span<const std::string_view> keys) {
  announced = keys;
  fetched = 0;
}

}  // namespace metastore::engine
