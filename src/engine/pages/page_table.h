// PageTable: a hash table from PageId to T with linear probing. Values are stored in the slots, so
// a look-up costs one cache miss. Any insertion or erasure invalidates pointers.
#pragma once

#include <utility>
#include <vector>

#include "base/prefetch.h"
#include "engine/core/page.h"

namespace metastore::engine {

template <class T>
class PageTable {
 public:
  struct Slot {
    PageId id;
    T value{};
    bool used() const { return id.collection != 0; }
  };

  size_t size() const { return size_; }
  size_t slot_count() const { return slots_.size(); }
  size_t memory_bytes() const { return slots_.size() * sizeof(Slot); }
  // Any number names a slot.
  Slot& slot(size_t number) { return slots_[number & (slots_.size() - 1)]; }

  void Prefetch(const PageId& id) { metastore::Prefetch(&slot(id.Hash()), sizeof(Slot)); }

  T* Find(const PageId& id) {
    Slot& found = slot(Probe(id));
    return found.used() ? &found.value : nullptr;
  }

  T& operator[](const PageId& id) {
    if (T* found = Find(id)) return *found;
    if (++size_ * 2 > slots_.size()) Rehash(slots_.size() * 2);
    Slot& added = slot(Probe(id));
    added.id = id;
    return added.value;
  }

  void Erase(PageId id) {
    size_t hole = Probe(id);
    if (!slot(hole).used()) return;
    for (size_t i = hole + 1; slot(i).used(); ++i) {
      const size_t displacement = (i - slot(i).id.Hash()) & (slots_.size() - 1);
      if (displacement < i - hole) continue;
      slot(hole) = std::move(slot(i));
      hole = i;
    }
    slot(hole) = {};
    if (--size_ * 16 < slots_.size() && slots_.size() > kMinSlots) Rehash(slots_.size() / 2);
  }

  // Keeps the capacity if it is small and was needed.
  void Clear() {
    if (slots_.size() > kMaxKeptSlots || size_ * 8 < slots_.size()) {
      slots_ = std::vector<Slot>(kMinSlots);
    } else {
      slots_.assign(slots_.size(), {});
    }
    size_ = 0;
  }

 private:
  static constexpr size_t kMinSlots = 8;
  static constexpr size_t kMaxKeptSlots = 1 << 16;

  size_t Probe(const PageId& id) {
    size_t i = id.Hash() & (slots_.size() - 1);
    while (slot(i).used() && slot(i).id != id) ++i;
    return i;
  }
  void Rehash(size_t count) {
    for (Slot& old : std::exchange(slots_, std::vector<Slot>(count))) {
      if (old.used()) slot(Probe(old.id)) = std::move(old);
    }
  }

  std::vector<Slot> slots_ = std::vector<Slot>(kMinSlots);
  size_t size_ = 0;
};

}  // namespace metastore::engine
