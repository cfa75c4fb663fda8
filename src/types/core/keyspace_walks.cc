// Walks over the keys of a database in the order of their hashes: SCAN, the keys of a slot, and a
// key at random.
#include <algorithm>
#include <bit>

#include "base/algorithms/crc16.h"
#include "base/memory_budget.h"
#include "engine/core/released_versions.h"
#include "types/core/key_query.h"
#include "types/core/keyspace.h"
#include "types/core/keyspace_rows.h"
#include "types/core/slot_walks.h"

namespace metastore::types {

using engine::Family;
using engine::View;

namespace {

constexpr int kShift = 64 - kSlotBits;

bool IsVisibleSlot(const View& view, int slot) {
  CHECK(slot >= 0 && slot < kSlots);
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  return states == nullptr || IsReadable(states->Of(slot));
}

uint64_t CountVisibleSlots(const View& view) {
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  return states == nullptr ? kSlots : states->Readable().size();
}

// Some slot must be visible.
uint64_t DrawHash(const View& view, Random* random) {
  for (;;) {
    const uint64_t hash = random->Next();
    if (IsVisibleSlot(view, static_cast<int>(hash >> kShift))) return hash;
  }
}

std::unique_ptr<engine::Iterator> SlotIterator(const View& view, int db, int slot) {
  const uint8_t prefix = PrefixOf(view, db);
  const std::string lower = HashBound(prefix, static_cast<uint64_t>(slot) << kShift);
  auto it = view.NewIterator(Family::kMeta, lower,
                             slot + 1 == kSlots
                                 ? PrefixRangeEnd(prefix)
                                 : HashBound(prefix, static_cast<uint64_t>(slot + 1) << kShift));
  it->Seek(lower);
  return it;
}

// A key whose hash begins with some random bits: those that do are few, and drawing again in
// proportion to their number makes each key as likely as any other. None where hash tags have
// gathered the keys in few slots, or nearly all have expired. `keys` is what all slots would hold
// at the density of the visible ones.
std::optional<std::string> DrawKey(const View& view, int db, uint64_t keys, Random* random) {
  constexpr uint64_t kMeanBucket = 8;
  constexpr uint64_t kMaxBucket = 40;
  constexpr int kTries = 200;
  const int bits = std::bit_width(keys / kMeanBucket);
  const uint64_t width = uint64_t{1} << (64 - bits);
  const uint8_t prefix = PrefixOf(view, db);
  auto it = NewVisibleKeys(view, db);
  for (int i = 0; i < kTries; ++i) {
    const uint64_t first = (DrawHash(view, random) >> (64 - bits)) * width;
    const std::string begin = HashBound(prefix, first);
    uint64_t size = 0;
    for (it->Seek(begin); it->Valid() && HashOf(it->key()) - first < width; it->Next()) {
      if (++size > kMaxBucket) return std::nullopt;
    }
    uint64_t place = random->Uniform(kMaxBucket);
    if (place >= size) continue;
    for (it->Seek(begin); place > 0; --place) it->Next();
    std::string_view record = it->value();
    if (view.Expired(Record::TakeHeader(&record).deadline_ms)) continue;
    return std::string(UserKeyOf(it->key()));
  }
  return std::nullopt;
}

// The same with a third of the seeks and steps (King and Saia, "Choosing a Random Peer", 2004). It
// draws a hash, and takes the first key that is less than n shares away from it while it is the
// n-th key. Exactly one share of the hashes leads to each key. All slots must be visible.
std::optional<std::string> DrawKeyByShare(const View& view, int db, uint64_t keys, Random* random) {
  constexpr int kTries = 16;
  constexpr uint64_t kMaxSteps = 24;
  const uint64_t share = UINT64_MAX / 2 / keys;
  const uint8_t prefix = PrefixOf(view, db);
  const auto it = NewVisibleKeys(view, db);
  const auto has_key = [&] {
    if (!it->Valid()) it->Seek(PrefixBytes(prefix));
    return it->Valid();
  };
  for (int i = 0; i < kTries; ++i) {
    const uint64_t hash = random->Next();
    it->Seek(HashBound(prefix, hash));
    for (uint64_t n = 1; has_key(); ++n, it->Next()) {
      const uint64_t found = HashOf(it->key());
      if (found - hash >= kMaxSteps * share) break;
      if (found - hash >= n * share) continue;
      std::string_view record = it->value();
      if (view.Expired(Record::TakeHeader(&record).deadline_ms)) break;
      std::string key(UserKeyOf(it->key()));
      // The first keys of a slot that hash tags have crowded would get all of its draws.
      for (int close = 0; close < 4; ++close) {
        it->Next();
        if (!it->Valid() || HashOf(it->key()) - found > share / 64) return key;
      }
      return std::nullopt;
    }
  }
  return std::nullopt;
}

}  // namespace

uint64_t Scan(const View& view, int db, uint64_t cursor, const uint64_t& count,
              const std::function<void(std::string_view, const Header&)>& visit) {
  return QueryKeys(view, db, {.cursor = cursor, .count = count, .effort = count},
                   [&, asked = count](std::string_view key, const Header& header) {
                     visit(key, header);
                     return count == asked;
                   });
}

uint64_t CountKeysInSlot(const View& view, int db, int slot) {
  if (!IsVisibleSlot(view, slot)) return 0;
  uint64_t count = 0;
  for (auto it = SlotIterator(view, db, slot); it->Valid(); it->Next()) ++count;
  return count;
}

std::vector<std::string> KeysInSlot(const View& view, int db, int slot, uint64_t limit) {
  if (!IsVisibleSlot(view, slot)) return {};
  std::vector<std::string> keys;
  for (auto it = SlotIterator(view, db, slot); it->Valid() && keys.size() < limit; it->Next()) {
    MemoryBudget::HoldElement(it->key().size());
    keys.emplace_back(UserKeyOf(it->key()));
  }
  return keys;
}

std::optional<std::string> RandomKey(const View& view, int db, Random random) {
  constexpr uint64_t kFewKeys = 64;
  constexpr int kTries = 32;
  constexpr uint64_t kMaxSteps = 8;
  const uint8_t prefix = PrefixOf(view, db);
  const uint64_t keys = static_cast<uint64_t>(DatabaseCounts(view, db).keys);
  if (const uint64_t slots = CountVisibleSlots(view); keys > kFewKeys && slots > 0) {
    std::optional<std::string> drawn =
        slots == kSlots && view.machine_version() >= engine::kNameIndex
            ? DrawKeyByShare(view, db, keys, &random)
            : DrawKey(view, db, keys * kSlots / slots, &random);
    if (drawn) return drawn;
    auto it = NewVisibleKeys(view, db);
    for (int i = 0; i < kTries; ++i) {
      uint64_t hash = DrawHash(view, &random);
      it->Seek(HashBound(prefix, hash));
      if (!it->Valid()) it->Seek(PrefixBytes(prefix));
      if (!it->Valid()) break;
      constexpr uint64_t kSlotMask = ~uint64_t{0} << (64 - kSlotBits);
      uint64_t slot = HashOf(it->key()) & kSlotMask;
      if (slot != (hash & kSlotMask)) {
        // The draw fell into an empty slot. Keys that share a hash tag leave nearly all slots
        // empty; the first key of theirs would come up nearly always, so draw again within.
        it->Seek(HashBound(prefix, slot | (random.Next() >> kSlotBits)));
        if (!it->Valid() || (HashOf(it->key()) & kSlotMask) != slot) {
          it->Seek(HashBound(prefix, slot));
        }
      }
      // A key's chance is the gap before it; a few steps even the gaps out.
      for (uint64_t steps = random.Uniform(kMaxSteps); steps > 0; --steps) {
        it->Next();
        if (!it->Valid()) it->Seek(PrefixBytes(prefix));
      }
      std::string_view record = it->value();
      if (!view.Expired(Record::TakeHeader(&record).deadline_ms)) {
        return std::string(UserKeyOf(it->key()));
      }
    }
  }
  // Few keys, or nearly all have expired: reservoir sampling over all of them.
  std::optional<std::string> chosen;
  uint64_t seen = 0;
  Scan(view, db, 0, UINT64_MAX, [&](std::string_view key, const Header&) {
    if (random.OneIn(++seen)) chosen = std::string(key);
  });
  return chosen;
}

}  // namespace metastore::types
