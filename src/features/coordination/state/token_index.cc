#include "features/coordination/state/token_index.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace metastore::coordination {
namespace {

constexpr size_t kMinSlots = 8;

}  // namespace

void TokenIndex::Table::Place(Slot slot) {
  size_t i = Wrap(slot.tag);
  while (slots[i].tag != 0) i = Wrap(i + 1);
  slots[i] = slot;
}

void TokenIndex::Table::Resize(size_t size) {
  for (const Slot slot : std::exchange(slots, std::vector<Slot>(size))) {
    if (slot.tag != 0) Place(slot);
  }
}

void TokenIndex::Insert(uint64_t hash, uint32_t chunk) {
  Table& table = tables_[hash % kTables];
  if (++table.used > table.slots.size() / 4 * 3) {
    table.Resize(std::max(kMinSlots, 2 * table.slots.size()));
  }
  table.Place({TagOf(hash), chunk});
}

void TokenIndex::Erase(uint64_t hash, uint32_t chunk) {
  Table& table = tables_[hash % kTables];
  std::vector<Slot>& slots = table.slots;
  CHECK_GT(table.used, 0u);
  const Slot erased = {TagOf(hash), chunk};
  size_t gap = table.Wrap(erased.tag);
  for (; slots[gap] != erased; gap = table.Wrap(gap + 1)) CHECK(slots[gap].tag != 0);
  // A search stops at an empty slot, so every slot whose search passes the gap moves into it.
  for (size_t i = table.Wrap(gap + 1); slots[i].tag != 0; i = table.Wrap(i + 1)) {
    if (table.Wrap(i - slots[i].tag) < table.Wrap(i - gap)) continue;
    slots[gap] = slots[i];
    gap = i;
  }
  slots[gap] = {};
  if (--table.used < slots.size() / 4 && slots.size() > kMinSlots) table.Resize(slots.size() / 2);
}

size_t TokenIndex::memory_bytes() const {
  size_t bytes = 0;
  for (const Table& table : tables_) bytes += table.slots.size() * sizeof(Slot);
  return bytes;
}

}  // namespace metastore::coordination
