#include "engine/overlay.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "engine/core/table_hash.h"

namespace metastore::engine {
namespace {

constexpr size_t kFirstSlots = 1 << 4;
// A turn of unusual size must not keep its memory for ever.
constexpr size_t kKeptSlots = 1 << 17;

constexpr uint64_t kHashMask = 0xffffffff00000000;

int64_t SizeOf(const std::optional<std::string>& value) { return value ? std::ssize(*value) : 0; }

}  // namespace

std::string_view KeyArena::Add(std::string_view bytes) {
  char* place;
  if (bytes.size() > kBlockBytes / 4) {
    large_.push_back(std::make_unique<char[]>(bytes.size()));
    place = large_.back().get();
  } else {
    if (blocks_.empty() || kBlockBytes - used_ < bytes.size()) {
      blocks_.push_back(std::make_unique_for_overwrite<char[]>(kBlockBytes));
      used_ = 0;
    }
    place = blocks_.back().get() + used_;
    used_ += bytes.size();
  }
  std::memcpy(place, bytes.data(), bytes.size());
  return {place, bytes.size()};
}

void KeyArena::Clear() {
  large_.clear();
  // One block stays, so that ordinary turns allocate nothing.
  if (blocks_.size() > 1) blocks_.resize(1);
  used_ = 0;
}

void KeyArena::RollBack(const Mark& mark) {
  blocks_.resize(mark.blocks);
  used_ = mark.used;
  large_.resize(mark.large);
}

size_t Overlay::FindSlot(std::string_view key, uint64_t hash) const {
  size_t mask = slots_.size() - 1;
  for (size_t i = hash & mask;; i = (i + 1) & mask) {
    uint64_t slot = slots_[i];
    if (slot == 0) return i;
    if (((slot ^ hash) & kHashMask) == 0 && writes_[static_cast<uint32_t>(slot) - 1].key == key) {
      return i;
    }
  }
}

const Overlay::Write* Overlay::Find(std::string_view key) const {
  if (writes_.empty()) return nullptr;
  if (!IsLastFound(key))
    last_found_ = static_cast<uint32_t>(slots_[FindSlot(key, TableHash(key))]) - 1;
  return last_found_ == UINT32_MAX ? nullptr : &writes_[last_found_];
}

int64_t Overlay::Replace(uint32_t position, std::optional<std::string>&& value) {
  Write& write = writes_[position];
  const int64_t growth = SizeOf(value) - SizeOf(write.value);
  if (!levels_.empty() && position < levels_.back().writes &&
      write.saved_for != levels_.back().number) {
    replaced_.push_back({position, std::move(write.value), write.saved_for});
    write.saved_for = levels_.back().number;
  }
  write.value = std::move(value);
  changed_.Mark(position);
  return growth;
}

int64_t Overlay::Set(std::string_view key, std::optional<std::string>&& value) {
  for (; unopened_levels_ > 0; --unopened_levels_) {
    levels_.push_back({++last_level_, writes_.size(), replaced_.size(), keys_.mark()});
  }
  if (IsLastFound(key)) return Replace(last_found_, std::move(value));
  if (writes_.size() * 2 >= slots_.size()) SetSlots(std::max(kFirstSlots, slots_.size() * 2));
  uint64_t hash = TableHash(key);
  size_t i = FindSlot(key, hash);
  if (slots_[i] != 0) return Replace(static_cast<uint32_t>(slots_[i]) - 1, std::move(value));
  const int64_t value_size = SizeOf(value);
  CHECK_LT(writes_.size(), size_t{UINT32_MAX} - 1);
  writes_.push_back({keys_.Add(key), std::move(value)});
  slots_[i] = (hash & kHashMask) | writes_.size();
  if (order_) order_->insert(static_cast<uint32_t>(writes_.size() - 1));
  return static_cast<int64_t>(key.size() + sizeof(Write)) + value_size;
}

void Overlay::SetSlots(size_t count) {
  slots_.assign(count, 0);
  size_t mask = count - 1;
  for (size_t n = 0; n < writes_.size(); ++n) {
    uint64_t hash = TableHash(writes_[n].key);
    size_t i = hash & mask;
    while (slots_[i] != 0) i = (i + 1) & mask;
    slots_[i] = (hash & kHashMask) | (n + 1);
  }
}

void Overlay::RollBack() {
  if (unopened_levels_ > 0) {
    --unopened_levels_;
    return;
  }
  CHECK(!levels_.empty());
  const Level level = levels_.back();
  levels_.pop_back();
  for (; replaced_.size() > level.replaced; replaced_.pop_back()) {
    Replaced& replaced = replaced_.back();
    writes_[replaced.position].value = std::move(replaced.value);
    writes_[replaced.position].saved_for = replaced.saved_for;
  }
  // Newest first: no probe for an older key passes the slot of a newer one.
  for (; writes_.size() > level.writes; writes_.pop_back()) {
    const std::string_view key = writes_.back().key;
    slots_[FindSlot(key, TableHash(key))] = 0;
    if (order_) order_->erase(static_cast<uint32_t>(writes_.size() - 1));
  }
  keys_.RollBack(level.keys);
}

void Overlay::MoveTo(Contents* out) {
  CHECK(out->writes.empty());
  if (writes_.empty()) return Clear();
  std::swap(keys_, out->keys);
  writes_.swap(out->writes);
  ResetIndex(out->writes.size());
}

void Overlay::Clear() {
  const size_t removed = writes_.size();
  keys_.Clear();
  writes_.clear();
  ResetIndex(removed);
}

void Overlay::ResetIndex(size_t removed) {
  order_.reset();
  changed_.Clear();
  if (slots_.capacity() > kKeptSlots) {
    std::vector<uint64_t>().swap(slots_);  // `= {}` would keep the memory
    std::vector<Write>().swap(writes_);
    replaced_.shrink_to_fit();
  } else if (removed > 0) {
    // As many as a turn like this one needs: to clear those of the largest would cost a small one
    // more than its writes.
    SetSlots(std::max(kFirstSlots, std::bit_ceil(removed * 2 + 1)));
  }
}

const Overlay::Order& Overlay::Sorted() const {
  if (!order_) {
    std::vector<uint32_t> positions(writes_.size());
    for (size_t i = 0; i < positions.size(); ++i) positions[i] = static_cast<uint32_t>(i);
    std::sort(positions.begin(), positions.end(), KeyLess{this});
    order_.emplace(positions.begin(), positions.end(), KeyLess{this});
  }
  return *order_;
}

}  // namespace metastore::engine
