#include "engine/tree_memtable.h"

#include <xxhash.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <new>
#include <utility>
#include <vector>

#include "base/check.h"
#include "engine/memtable.h"

namespace metastore::engine {
namespace {

using Entry = MemTableEntry;
using Key = MemTableKey;

constexpr int kSlots = 14;
constexpr int kMaxHeight = 16;
constexpr size_t kNodesAtOnce = 16;
// The hints take at most 16 bytes per entry, and 1 MB.
constexpr size_t kFirstHints = 64, kMaxHints = 64 << 10, kEntriesPerHint = 4;

// Before all entries: an empty key with a higher number than any has.
constexpr char kFirstEntry[] = "\x08\xff\xff\xff\xff\xff\xff\xff\xff";

// The order of a node's items: the numbers of their slots, 4 bits each, and behind them those of
// the free slots; how many items there are; and three marks.
class Order {
 public:
  Order() = default;
  explicit Order(uint64_t bits) : bits_(bits) {}
  static Order Empty(bool leaf) { return Order(0xdcba9876543210 | (leaf ? kLeaf : 0)); }
  uint64_t bits() const { return bits_; }

  int count() const { return static_cast<int>(bits_ >> kCountShift & 15); }
  bool leaf() const { return (bits_ & kLeaf) != 0; }
  // Readers may still look at the free slots.
  bool seen() const { return (bits_ & kSeen) != 0; }
  int slot(int place) const { return static_cast<int>(bits_ >> 4 * place & 15); }

  // The first free slot becomes the item at `place`.
  Order Inserted(int place) const {
    const int last = count();
    const uint64_t before = Places(place), moved = Places(last) & ~before;
    return Order((bits_ & ~(Places(last + 1) & ~before)) | (bits_ & moved) << 4 |
                 static_cast<uint64_t>(slot(last)) << 4 * place)
        .WithCount(last + 1);
  }
  Order Cut(int count) const { return Order(bits_ | kSeen | kWasCut).WithCount(count); }
  // Its last items went to the node at its right.
  bool was_cut() const { return (bits_ & kWasCut) != 0; }
  Order WithMarkOf(Order o) const { return Order(bits_ | (o.bits_ & kWasCut)); }
  Order Unseen() const { return Order(bits_ & ~kSeen); }

 private:
  static constexpr int kCountShift = 4 * kSlots;
  static constexpr uint64_t kLeaf = uint64_t{1} << 60;
  static constexpr uint64_t kSeen = uint64_t{1} << 61;
  static constexpr uint64_t kWasCut = uint64_t{1} << 62;
  static uint64_t Places(int count) { return (uint64_t{1} << 4 * count) - 1; }
  Order WithCount(int count) const {
    return Order((bits_ & ~(uint64_t{15} << kCountShift)) | static_cast<uint64_t>(count)
                                                                << kCountShift);
  }

  uint64_t bits_ = 0;
};

// A pointer with 16 bits that it does not need.
struct Tagged {
  uint64_t bits = 0;
  Tagged() = default;
  explicit Tagged(uint64_t word) : bits(word) {}
  Tagged(uint16_t tag, const void* pointer)
      : bits(uint64_t{tag} << 48 | reinterpret_cast<uintptr_t>(pointer)) {
    CHECK_EQ(reinterpret_cast<uintptr_t>(pointer) >> 48, 0u);
  }
  uint16_t tag() const { return static_cast<uint16_t>(bits >> 48); }
  template <class T>
  T* pointer() const {
    return reinterpret_cast<T*>(bits << 16 >> 16);
  }
};

// The items of a leaf are entries, those of the others nodes. A node has the keys from that of its
// first item, which stays the first, to that of the node on its right.
struct alignas(64) Node {
  std::atomic<uint64_t> order;
  // With how many bytes all keys share that the node has, or had before it was split.
  std::atomic<uint64_t> right;
  std::atomic<uint64_t> slots[kSlots];  // with the bytes behind those as a number

  Order LoadOrder() const { return Order(order.load(std::memory_order_acquire)); }
  Node* Right() const { return Tagged(right.load(std::memory_order_acquire)).pointer<Node>(); }
  size_t shared() const { return Tagged(right.load(std::memory_order_relaxed)).tag(); }
  void SetRight(const Node* node) {
    right.store(Tagged(static_cast<uint16_t>(shared()), node).bits, std::memory_order_release);
  }
  Tagged Item(Order in, int place) const {
    return Tagged(slots[in.slot(place)].load(std::memory_order_acquire));
  }
};
static_assert(sizeof(Node) == 128);

// One whose items are nodes keeps beside each the first entry below it, which never changes: a
// search would go down to the leaves for it.
struct Branch : Node {
  std::atomic<Entry> firsts[kSlots];
};
static_assert(sizeof(Branch) == 2 * sizeof(Node));

uint16_t TagOf(std::string_view key, size_t shared) {
  const auto byte = [key](size_t i) {
    return i < key.size() ? static_cast<unsigned char>(key[i]) : 0;
  };
  return static_cast<uint16_t>(byte(shared) << 8 | byte(shared + 1));
}

// An item of a leaf, or the first entry below that of a branch.
Entry EntryAt(const Node* node, Order order, int place) {
  if (order.leaf()) return node->Item(order, place).pointer<const char>();
  const std::atomic<Entry>& first = static_cast<const Branch*>(node)->firsts[order.slot(place)];
  return first.load(std::memory_order_relaxed);
}
Key KeyAt(const Node* node, Order order, int place) { return KeyOf(EntryAt(node, order, place)); }
Key FirstKey(const Node* node) { return KeyAt(node, node->LoadOrder(), 0); }

// How many items are before the key, of which the first always is one.
int CountBefore(const Node* node, Order order, const Key& key) {
  const uint16_t tag = TagOf(key.user, node->shared());
  int low = 0, high = 0;
  for (int place = 0; place < order.count(); ++place) {
    const uint16_t other = node->Item(order, place).tag();
    low += other < tag ? 1 : 0;
    high += other <= tag ? 1 : 0;
  }
  low = std::max(low, 1);
  while (low < high) {
    const int middle = (low + high) / 2;
    KeyAt(node, order, middle) < key ? low = middle + 1 : high = middle;
  }
  return low;
}

class TreeMemTable final : public OwnMemTable {
 public:
  explicit TreeMemTable(rocksdb::Allocator* allocator) : OwnMemTable(allocator) {
    Node* leaf = NewNode(/*leaf=*/true, 0, nullptr);
    leaf->order.store(Append(leaf, Order::Empty(true), kFirstEntry, kFirstEntry).bits(),
                      std::memory_order_relaxed);
    root_.store(leaf, std::memory_order_release);
  }

  void Insert(rocksdb::KeyHandle handle) override {
    const Entry entry = static_cast<Entry>(handle);
    const Key key = KeyOf(entry);
    if (++entries_ > kEntriesPerHint * hints_.size() && hints_.size() < kMaxHints)
      hints_.assign(4 * hints_.size(), {});
    const uint64_t hash = XXH3_64bits(key.user.data(), key.user.size());
    Hint& hint = hints_[hash & (hints_.size() - 1)];
    const Tagged last = std::exchange(hint.entry, Tagged(static_cast<uint16_t>(hash >> 48), entry));
    if (hint.leaf != nullptr && last.tag() == hint.entry.tag()) {
      hint.leaf = InsertBefore(last.pointer<const char>(), hint.leaf, entry);
      if (hint.leaf != nullptr) return;
    }
    Path path;
    Find(key, &path);
    Add(&path, path.height - 1, entry, entry);
    hint.leaf = path.nodes[path.height - 1];
  }

  bool Contains(const char* entry) const override {
    const Reading reading(this);
    const Key key = KeyOf(entry);
    const Place place = Find(key).Behind();
    return place.leaf != nullptr && !(key < KeyOf(place.entry()));
  }

  size_t ApproximateMemoryUsage() override { return 0; }  // all is the allocator's

  Iterator* GetIterator(rocksdb::Arena* arena) override;

 private:
  class TreeCursor;

  // While one lives, what it may have seen stays as it is.
  class Reading {
   public:
    explicit Reading(const TreeMemTable* table) : table_(table) {
      table_->readers_.fetch_add(1, std::memory_order_acq_rel);
    }
    ~Reading() { table_->readers_.fetch_sub(1, std::memory_order_acq_rel); }
    Reading(const Reading&) = delete;
    Reading& operator=(const Reading&) = delete;

   private:
    const TreeMemTable* const table_;
  };

  // An item of a leaf as it was at one moment; no leaf: there is none.
  struct Place {
    const Node* leaf = nullptr;
    Order order;
    int at = 0;
    Entry entry() const { return leaf->Item(order, at).pointer<const char>(); }
  };
  static Place FirstOf(const Node* leaf) {
    return leaf == nullptr ? Place() : Place{leaf, leaf->LoadOrder(), 0};
  }
  // Between two entries: `at` items of a leaf are before it. A reader may not ask for the node on
  // the right again, as another may stand there by then.
  struct Gap {
    const Node* leaf;
    Order order;
    int at;
    const Node* right;
    Place Before() const { return {leaf, order, at - 1}; }
    Place Behind() const { return at < order.count() ? Place{leaf, order, at} : FirstOf(right); }
  };
  // From the root to a leaf: the nodes and how many items are before a key.
  struct Path {
    int height = 0;
    Node* nodes[kMaxHeight];
    int places[kMaxHeight];
  };

  // The newest entry of a key, and the leaf that it was put into. Commits write the same pages
  // again and again, and a new version belongs directly before the last one, so it needs no search.
  struct Hint {
    Tagged entry;  // with 16 bits of the key's hash
    Node* leaf = nullptr;
  };

  // Returns the leaf that has taken the entry, or null if that needs a path from the root. A leaf
  // that Renew has replaced is always marked as seen.
  static Node* InsertBefore(Entry last, Node* leaf, Entry entry) {
    const Key old_key = KeyOf(last), key = KeyOf(entry);
    if (old_key.user != key.user || old_key.tag >= key.tag) return nullptr;
    // A split may have moved the old entry to the right.
    for (int tries = 0; tries < 2 && leaf != nullptr; ++tries, leaf = leaf->Right()) {
      const Order order = leaf->LoadOrder();
      for (int place = 1; place < order.count(); ++place) {
        if (leaf->Item(order, place).pointer<const char>() != last) continue;
        if (order.seen() || order.count() == kSlots) return nullptr;
        const Order longer = InsertAt(place, leaf, order, entry, entry);
        leaf->order.store(longer.bits(), std::memory_order_release);
        return leaf;
      }
    }
    return nullptr;
  }

  // Between the last entry before the key and the first one that is not.
  Gap Find(const Key& key, Path* path = nullptr) const {
    Node* node = root_.load(std::memory_order_acquire);
    for (;;) {
      const Order order = node->LoadOrder();
      const int at = CountBefore(node, order, key);
      Node* right = nullptr;
      // Only the writer asks for a path, and no split can overtake it.
      if (path == nullptr && at == order.count()) {
        right = node->Right();
        if (right != nullptr && FirstKey(right) < key) {
          // The node was split since its parent was looked at. A node's tags say nothing of keys
          // that it never had: the right one comes first.
          do node = right;
          while ((right = node->Right()) != nullptr && FirstKey(right) < key);
          continue;
        }
      }
      if (path != nullptr) {
        CHECK_LT(path->height, kMaxHeight);
        path->nodes[path->height] = node;
        path->places[path->height++] = at;
      }
      if (order.leaf()) return {node, order, at, right};
      node = node->Item(order, at - 1).pointer<Node>();
    }
  }
  Place Last() const {
    const Node* node = root_.load(std::memory_order_acquire);
    for (;;) {
      const Order order = node->LoadOrder();
      if (const Node* right = node->Right()) {
        node = right;
      } else if (order.leaf()) {
        return {node, order, order.count() - 1};
      } else {
        node = node->Item(order, order.count() - 1).pointer<Node>();
      }
    }
  }

  // Makes a free slot the item at `place`, once the order that it returns is the node's. An item
  // of a leaf is its own first entry.
  static Order InsertAt(int place, Node* node, Order order, Entry first, const void* item) {
    Fill(node, order, order.slot(order.count()), first,
         Tagged(TagOf(KeyOf(first).user, node->shared()), item));
    return order.Inserted(place);
  }
  static Order Append(Node* node, Order order, Entry first, const void* item) {
    return InsertAt(order.count(), node, order, first, item);
  }
  static void Fill(Node* node, Order order, int slot, Entry first, Tagged item) {
    node->slots[slot].store(item.bits, std::memory_order_relaxed);
    if (order.leaf()) return;
    static_cast<Branch*>(node)->firsts[slot].store(first, std::memory_order_relaxed);
  }

  // Puts an item into the node of that level of the path, which is split where it is full.
  void Add(Path* path, int level, Entry first, const void* item) {
    Node* const node = path->nodes[level];
    const int at = path->places[level];
    const Order order = node->LoadOrder();
    if (order.count() < kSlots) return Put(path, level, first, item);
    // What comes in order fills its nodes: a new last item takes only the one before it along.
    // Once: of pairs that come each below the last one, every one would have a node of its own.
    const int cut = at == kSlots && !order.was_cut() ? kSlots - 1 : kSlots / 2;
    const Entry middle = at == cut ? first : EntryAt(node, order, cut);
    const Node* const behind = node->Right();
    const uint16_t shared = behind == nullptr ? 0 : Shared(KeyOf(middle), FirstKey(behind));
    Node* const right = NewNode(order.leaf(), shared, behind);
    Order filled = Order::Empty(order.leaf());
    for (int place = cut; place < kSlots; ++place) {
      if (place == at) filled = Append(right, filled, first, item);
      filled = Append(right, filled, EntryAt(node, order, place),
                      node->Item(order, place).pointer<const void>());
    }
    if (at == kSlots) filled = Append(right, filled, first, item);
    right->order.store(filled.bits(), std::memory_order_relaxed);
    // Found from the left before the left one has less, and from above after that.
    node->SetRight(right);
    node->order.store(order.Cut(cut).bits(), std::memory_order_release);
    if (at < cut) Put(path, level, first, item);
    if (level > 0) return Add(path, level - 1, middle, right);
    Node* const root = NewNode(/*leaf=*/false, 0, nullptr);
    const Order one = Append(root, Order::Empty(false), kFirstEntry, path->nodes[0]);
    root->order.store(Append(root, one, middle, right).bits(), std::memory_order_relaxed);
    root_.store(root, std::memory_order_release);
  }

  // The same where the node has a free slot.
  void Put(Path* path, int level, Entry first, const void* item) {
    Order order = path->nodes[level]->LoadOrder();
    if (order.seen()) {
      if (readers_.fetch_add(0, std::memory_order_acq_rel) > 0) Renew(path, level);
      order = path->nodes[level]->LoadOrder().Unseen();
    }
    Node* const node = path->nodes[level];
    order = InsertAt(path->places[level], node, order, first, item);
    node->order.store(order.bits(), std::memory_order_release);
  }

  // Puts a copy with slots of its own in the node's place. Readers that are still at the old one
  // find in it, and to its right, all that was there when they came.
  void Renew(Path* path, int level) {
    const Node* const old = path->nodes[level];
    const Order order = old->LoadOrder();
    Node* const copy = NewNode(order.leaf(), static_cast<uint16_t>(old->shared()), old->Right());
    Order filled = Order::Empty(order.leaf());
    for (int place = 0; place < order.count(); ++place) {
      Fill(copy, order, place, EntryAt(old, order, place), old->Item(order, place));
      filled = filled.Inserted(place);
    }
    copy->order.store(filled.WithMarkOf(order).bits(), std::memory_order_relaxed);
    if (Node* left = LeftOf(*path, level)) left->SetRight(copy);
    if (level == 0) {
      root_.store(copy, std::memory_order_release);
    } else {
      Node* const parent = path->nodes[level - 1];
      const Order above = parent->LoadOrder();
      const int place = path->places[level - 1] - 1;
      parent->slots[above.slot(place)].store(Tagged(parent->Item(above, place).tag(), copy).bits,
                                             std::memory_order_release);
    }
    path->nodes[level] = copy;
  }
  // The node before that of the path, on its level.
  static Node* LeftOf(const Path& path, int level) {
    int up = level - 1;
    while (up >= 0 && path.places[up] == 1) --up;
    if (up < 0) return nullptr;
    Node* node = path.nodes[up];
    node = node->Item(node->LoadOrder(), path.places[up] - 2).pointer<Node>();
    while (++up < level) {
      const Order order = node->LoadOrder();
      node = node->Item(order, order.count() - 1).pointer<Node>();
    }
    return node;
  }

  static uint16_t Shared(const Key& first, const Key& end) {
    const size_t most = std::min({first.user.size(), end.user.size(), size_t{UINT16_MAX}});
    size_t shared = 0;
    while (shared < most && first.user[shared] == end.user[shared]) ++shared;
    return static_cast<uint16_t>(shared);
  }

  Node* NewNode(bool leaf, uint16_t shared, const Node* right) {
    const size_t places = leaf ? 1 : sizeof(Branch) / sizeof(Node);
    if (spare_ < places) {
      char* block;
      MemTableRep::Allocate(sizeof(Node) * kNodesAtOnce + alignof(Node) - 1, &block);
      block += -reinterpret_cast<uintptr_t>(block) & (alignof(Node) - 1);
      next_ = reinterpret_cast<Node*>(block);
      spare_ = kNodesAtOnce;
    }
    Node* node = leaf ? new (next_) Node : new (next_) Branch;
    next_ += places;
    spare_ -= places;
    node->right.store(Tagged(shared, right).bits, std::memory_order_relaxed);
    return node;
  }

  std::atomic<Node*> root_;
  size_t entries_ = 0;
  std::vector<Hint> hints_ = std::vector<Hint>(kFirstHints);
  mutable std::atomic<uint32_t> readers_ = 0;
  Node* next_ = nullptr;  // memory for so many nodes
  size_t spare_ = 0;
};

class TreeMemTable::TreeCursor final : public Cursor {
 public:
  explicit TreeCursor(const TreeMemTable* table) : reading_(table), table_(table) {}

  bool Valid() const override { return place_.leaf != nullptr; }
  const char* key() const override { return place_.entry(); }
  void Next() override {
    const Key here = KeyOf(key());
    if (++place_.at < place_.order.count()) return;
    place_ = FirstOf(place_.leaf->Right());
    // Since the leaf was looked at it was split, and the next one begins with a part of it.
    if (Valid() && !(here < KeyOf(key())))
      place_ = table_->Find({here.user, here.tag - 1}).Behind();
  }
  void Prev() override {
    if (place_.at == 0) return Set(table_->Find(KeyOf(key())).Before());
    --place_.at;
    Set(place_);
  }
  void Seek(const rocksdb::Slice& internal_key, const char*) override {
    place_ = table_->Find(SplitKey(internal_key.data(), internal_key.size())).Behind();
  }
  void SeekForPrev(const rocksdb::Slice& internal_key, const char*) override {
    const Key key = SplitKey(internal_key.data(), internal_key.size());
    const Gap gap = table_->Find(key);
    place_ = gap.Behind();
    if (!Valid() || key < KeyOf(place_.entry())) Set(gap.Before());
  }
  void SeekToFirst() override { place_ = table_->Find(KeyOf(kFirstEntry)).Behind(); }
  void SeekToLast() override { Set(table_->Last()); }

 private:
  // What is before all entries is none.
  void Set(const Place& place) { place_ = place.entry() == kFirstEntry ? Place() : place; }

  const Reading reading_;
  const TreeMemTable* const table_;
  Place place_;
};

rocksdb::MemTableRep::Iterator* TreeMemTable::GetIterator(rocksdb::Arena*) {
  return new TreeCursor(this);
}

class Factory final : public rocksdb::MemTableRepFactory {
 public:
  using MemTableRepFactory::CreateMemTableRep;
  rocksdb::MemTableRep* CreateMemTableRep(const rocksdb::MemTableRep::KeyComparator&,
                                          rocksdb::Allocator* allocator,
                                          const rocksdb::SliceTransform*,
                                          rocksdb::Logger*) override {
    return new TreeMemTable(allocator);
  }
  const char* Name() const override { return "metaStore.TreeMemTable"; }
};

}  // namespace

std::shared_ptr<rocksdb::MemTableRepFactory> NewTreeMemTableFactory() {
  return std::make_shared<Factory>();
}

}  // namespace metastore::engine
