#include "features/search/derived/reclaimer.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

namespace metastore::search {
namespace {

constexpr uint32_t kRepairsPerStep = 256;
constexpr uint32_t kRowsPerStep = 64 << 10;

// Removes the dead slots of the parts that have the largest share of them, and returns those slots.
Bitmap PurgeParts(const Bitmap& dead, uint64_t max_bytes, Snapshot* snapshot) {
  std::vector<std::tuple<double, size_t, size_t>> worn;  // with the part and its first slot
  snapshot->ForEachPart([&](const Snapshot::Part& part, size_t first) {
    const auto count = static_cast<double>(dead.Count(first, first + part.slots));
    if (count > 0) worn.emplace_back(count / part.slots, &part - snapshot->parts.data(), first);
  });
  std::ranges::sort(worn, std::greater());
  Bitmap removed = dead;
  uint64_t copied = 0;
  for (const auto& [share, number, first] : worn) {
    Snapshot::Part& part = snapshot->parts[number];
    const size_t end = first + part.slots;
    if (part.words && copied > 0 && copied + part.words->bytes() > max_bytes) {
      dead.ForEach([&](size_t slot) { removed.Clear(slot); }, first, end);
      continue;
    }
    part.slots -= static_cast<uint32_t>(dead.Count(first, end));
    if (!part.words || part.slots == 0) continue;
    part.words = std::make_shared<const Segment>(*part.words, dead, first);
    copied += part.words->bytes();
  }
  std::erase_if(snapshot->parts, [](const Snapshot::Part& part) { return part.slots == 0; });
  return removed;
}

void RemoveSlots(const Bitmap& removed, Snapshot* snapshot) {
  Rows slots(snapshot->slots.width()), keys(snapshot->keys.width());
  Bitmap live(snapshot->slots.size() - removed.Count());
  for (size_t slot = 0; slot < snapshot->slots.size(); ++slot) {
    if (removed[slot]) continue;
    if (snapshot->live.bits[slot]) live.Set(slots.size());
    slots.Append(snapshot->slots[slot]);
    keys.Append(snapshot->keys[slot]);
  }
  snapshot->slots = std::move(slots);
  snapshot->keys = std::move(keys);
  snapshot->live.bits = std::move(live);
  for (auto& [field, index] : snapshot->vectors) {
    index.graph.RemoveSlots(removed);
    index.codes.RemoveSlots(removed);
  }
}

}  // namespace

void Reclaimer::Begin(Snapshot* snapshot) {
  const Bitmap& live = snapshot->live.bits;
  dead_ = live.None();
  for (size_t slot = 0; slot < snapshot->slots.size(); ++slot) {
    if (!live[slot]) dead_->Set(slot);
  }
  has_dropped_graph_ = false;
  for (auto& [field, index] : snapshot->vectors) {
    // After a mass deletion, a new graph is better than a repaired one.
    if (const size_t linked = index.graph.linked(); 2 * live.Count(0, linked) < linked) {
      index.graph = {};
      has_dropped_graph_ = true;
    }
    const auto rows = static_cast<uint32_t>(index.graph.linked() > 0 ? index.codes.size() : 0);
    removals_[field] = {index.graph.BeginRemoval(*dead_, &index.codes), 0, rows};
  }
}

bool Reclaimer::Shrink(double share, Snapshot* snapshot) {
  has_dropped_graph_ = false;
  for (auto& [field, index] : snapshot->vectors) {
    const double most = share * static_cast<double>(index.codes.size());
    if (static_cast<double>(index.codes.free_rows()) <= most || !index.codes.Shrink()) continue;
    index.graph = {};
    has_dropped_graph_ = true;
  }
  if (has_dropped_graph_)
    old_epoch_ = std::exchange(snapshot->epoch, std::make_shared<const char>());
  return has_dropped_graph_;
}

bool Reclaimer::Step(uint64_t max_bytes, Snapshot* snapshot) {
  if (!dead_) {
    if (!old_epoch_ || IsShared(old_epoch_)) return false;
    old_epoch_.reset();
    for (auto& [field, index] : snapshot->vectors) index.codes.FreeRetired();
    snapshot->wanted_bytes = 0;
    return true;
  }
  for (auto& [field, removal] : removals_) {
    VectorIndex& index = snapshot->vectors.at(field);
    const uint32_t end = std::min(removal.end, removal.next + kRowsPerStep);
    for (uint32_t repairs = 0; removal.next < end && repairs < kRepairsPerStep; ++removal.next) {
      repairs += index.graph.Bypass(index.codes, removal.rows, removal.next) ? 1 : 0;
    }
    if (removal.next < removal.end) return true;
  }
  Finish(max_bytes, snapshot);
  return true;
}

void Reclaimer::Finish(uint64_t max_bytes, Snapshot* snapshot) {
  for (const auto& [field, removal] : std::exchange(removals_, {})) {
    VectorIndex& index = snapshot->vectors.at(field);
    index.graph.EndRemoval(removal.rows);
    removal.rows.ForEach([&](size_t row) { index.codes.Retire(static_cast<uint32_t>(row)); });
  }
  dead_->Resize(snapshot->slots.size());
  RemoveSlots(PurgeParts(*dead_, max_bytes, snapshot), snapshot);
  dead_.reset();
  old_epoch_ = std::exchange(snapshot->epoch, std::make_shared<const char>());
}

}  // namespace metastore::search
