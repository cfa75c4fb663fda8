#include "types/core/watch.h"

#include <xxhash.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/slot_states.h"
#include "engine/core/system_keys.h"
#include "types/core/keyspace.h"
#include "types/core/keyspace_rows.h"
#include "types/core/revision.h"
#include "types/core/rows.h"

namespace metastore::types {
namespace {

using engine::Family;
using engine::kRemovalsPrefix;

constexpr uint64_t kChunkMarks = 64;
constexpr size_t kMarkBytes = 8;
constexpr uint64_t kKeyMark = uint64_t{1} << 63;
constexpr uint64_t kDropMark = 1 << 16;

// Bits of a token. Before state machine 9 that of a missing key is 0, the start of the journal.
constexpr uint64_t kMissing = uint64_t{1} << 63;
constexpr uint64_t kExpired = uint64_t{1} << 62;            // its record was still stored
constexpr uint64_t kGroups = kMissing | uint64_t{1} << 61;  // the other bits are a hash

// The departures of the key's slot are XORed into these bits, far above any journal position.
constexpr int kDeparturesShift = 48;
constexpr uint64_t kDeparturesMask = (uint64_t{1} << 13) - 1;
constexpr size_t kSlotsPerRecord = 64;
constexpr size_t kDeparturesBytes = kSlotsPerRecord * sizeof(uint32_t);

uint64_t PositionOf(uint64_t token) { return token & (kExpired - 1); }

uint64_t MarkOf(std::string_view key, uint8_t prefix) {
  return kKeyMark | XXH3_64bits(key.data(), key.size()) << 8 | prefix;
}
uint64_t MarkOf(int db, uint8_t prefix) { return static_cast<uint64_t>(db) << 8 | prefix; }

std::string ChunkKey(uint64_t position) {
  std::string key(kRemovalsPrefix);
  PutBig32(&key, position % kMaxJournalRemovals / kChunkMarks);
  return key;
}

struct Head {
  uint64_t count = 0;
  std::string marks;
};

Head ReadHead(const engine::View& view) {
  std::string value;
  if (!view.Get(Family::kSystem, kRemovalsPrefix, &value)) return {};
  CHECK(IsJournalRecord(kRemovalsPrefix, value));
  return {ReadBig64(value.data()), value.substr(sizeof(uint64_t))};
}

bool HasJournal(const engine::View& view) {
  return engine::ReadEntrySettings(view).machine_version >= engine::kGuardedApply;
}

std::string DeparturesKey(int slot) {
  return std::string(kDeparturesPrefix) + static_cast<char>(slot / kSlotsPerRecord);
}
size_t DeparturesOffset(int slot) { return slot % kSlotsPerRecord * sizeof(uint32_t); }

uint64_t DepartureBits(const engine::View& view, std::string_view key) {
  if (engine::SlotStatesOf(view) == nullptr) return 0;
  const int slot = KeySlot(key);
  std::string counts;
  if (!view.Get(Family::kSystem, DeparturesKey(slot), &counts)) return 0;
  return (ReadBig32(&counts.at(DeparturesOffset(slot))) & kDeparturesMask) << kDeparturesShift;
}

// 0 for a missing key. RAISEREV changes it without writing the key's record.
uint64_t WatchedVersion(const engine::View& view, int db, std::string_view key) {
  const uint64_t version = VersionOf(view, db, key);
  if (version == 0 || view.machine_version() < engine::kBoundedWork) return version;
  return version + LastRevisionOfAll(view);
}

bool IsStored(const engine::View& view, std::string_view meta_key) {
  std::string record;
  return view.Get(Family::kMeta, meta_key, &record);
}

void Note(engine::Txn& txn, uint64_t mark) {
  if (txn.machine_version() >= engine::kGuardedApply) txn.removals().push_back(mark);
}

// What the journal says about some keys, from one position on.
class Removals {
 public:
  Removals(const engine::View& view, const Head& head, uint64_t from,
           std::span<const Watched> keys) {
    std::set<uint64_t> wanted;
    for (const Watched& key : keys) wanted.insert(MarkOf(key.key, 0) >> 8);
    std::string chunk;
    for (uint64_t at = from; at < head.count; ++at) {
      if (at == from || at % kChunkMarks == 0) {
        const bool is_open = at / kChunkMarks == head.count / kChunkMarks;
        if (is_open) chunk = head.marks;
        CHECK(is_open || view.Get(Family::kSystem, ChunkKey(at), &chunk));
      }
      const uint64_t mark = ReadBig64(&chunk.at(at % kChunkMarks * kMarkBytes));
      if ((mark & kKeyMark) != 0) {
        if (wanted.contains(mark >> 8)) keys_.emplace_back(mark, at);
      } else {
        last_moves_[mark] = at;
      }
    }
    std::sort(keys_.begin(), keys_.end());
  }

  // Whether the key has had a record since its token, other than the expired one that it had then.
  //
  // Each such record is either still stored or has left a mark, so the two add up to their number.
  // They are counted under every prefix that the key's database has had since the token. A
  // collision of hashes, or a drop of one of those prefixes, can report a change that did not
  // happen, but cannot hide one.
  bool HadRecord(const engine::View& view, const Watched& key) const {
    const uint64_t since = PositionOf(key.token);
    std::set<uint8_t> prefixes = {PrefixOf(view, key.db)};
    // Swaps sort before drops, whose keys cannot be looked up any more.
    for (const auto& [mark, at] : last_moves_) {
      if (at < since) continue;
      const auto prefix = static_cast<uint8_t>(mark);
      if ((mark & ~kDropMark) == MarkOf(key.db, prefix)) prefixes.insert(prefix);
      if ((mark & kDropMark) != 0 && prefixes.contains(prefix)) return true;
    }
    int64_t records = 0;
    for (const uint8_t prefix : prefixes) {
      const std::string meta_key = MetaKey(prefix, key.key);
      const auto bound = [&](uint64_t at) {
        return std::lower_bound(keys_.begin(), keys_.end(), std::pair(MarkOf(key.key, prefix), at));
      };
      records += bound(UINT64_MAX) - bound(since) + (IsStored(view, meta_key) ? 1 : 0);
    }
    return records > ((key.token & kExpired) != 0 ? 1 : 0);
  }

 private:
  std::vector<std::pair<uint64_t, uint64_t>> keys_;  // mark and position
  std::map<uint64_t, uint64_t> last_moves_;          // the same, of databases
};

}  // namespace

uint64_t WatchToken(const engine::View& view, int db, std::string_view key) {
  const uint64_t version = WatchedVersion(view, db, key);
  const uint64_t departures = DepartureBits(view, key);
  if (version != 0 || !HasJournal(view)) return version ^ departures;
  const bool expired = IsStored(view, MetaKey(PrefixOf(view, db), key));
  return (kMissing | (expired ? kExpired : 0) | ReadHead(view).count) ^ departures;
}

std::optional<uint64_t> GroupsToken(const engine::View& view, int db, std::string_view key) {
  const std::optional<Record> record = Peek(view, db, key);
  // A stream that gets its first group or producer is spread, which changes its version.
  if (!record || record->header().type != Type::kStream || record->collection_id() == 0 ||
      engine::ReadEntrySettings(view).machine_version < engine::kBoundedWork) {
    return std::nullopt;
  }
  std::string_view payload = record->payload();
  const auto row = Rows(view, CollectionHeader::Take(&payload), TreeKind::kGroups).NewIterator();
  uint64_t hash = 0;
  for (row->Seek({}); row->Valid(); row->Next()) {
    hash = XXH3_64bits_withSeed(row->key().data(), row->key().size(), hash);
    hash = XXH3_64bits_withSeed(row->value().data(), row->value().size(), hash);
  }
  return kGroups | hash;
}

bool AreUnchanged(const engine::View& view, std::span<const Watched> keys) {
  std::vector<Watched> missing;
  uint64_t oldest = UINT64_MAX;
  for (Watched key : keys) {
    if ((key.token & kGroups) == kGroups && view.machine_version() >= engine::kBoundedWork) {
      if (GroupsToken(view, key.db, key.key) != key.token) return false;
      continue;
    }
    key.token ^= DepartureBits(view, key.key);
    const uint64_t version = (key.token & kMissing) != 0 ? 0 : key.token;
    if (WatchedVersion(view, key.db, key.key) != version) return false;
    if (version != 0) continue;
    if (PositionOf(key.token) >> kDeparturesShift != 0) return false;
    missing.push_back(key);
    oldest = std::min(oldest, PositionOf(key.token));
  }
  if (missing.empty() || !HasJournal(view)) return true;
  const Head head = ReadHead(view);
  if (head.count - oldest > kMaxJournalRemovals) return false;
  const Removals removals(view, head, oldest, missing);
  return std::none_of(missing.begin(), missing.end(),
                      [&](const Watched& key) { return removals.HadRecord(view, key); });
}

void NoteRemoval(engine::Txn& txn, std::string_view meta_key) {
  Note(txn, MarkOf(UserKeyOf(meta_key), static_cast<uint8_t>(meta_key[0])));
}
void NoteSwap(engine::Txn& txn, int db) { Note(txn, MarkOf(db, PrefixOf(txn, db))); }
void NoteDrop(engine::Txn& txn, int db) { Note(txn, kDropMark | MarkOf(db, PrefixOf(txn, db))); }

void NoteDeparture(engine::Txn& txn, const SlotSet& slots) {
  std::map<std::string, std::string> records;
  for (const int slot : slots.Slots()) {
    const auto [record, is_new] = records.try_emplace(DeparturesKey(slot));
    std::string& counts = record->second;
    if (is_new && !txn.Get(Family::kSystem, record->first, &counts)) {
      counts.assign(kDeparturesBytes, '\0');
    }
    std::string count;
    PutBig32(&count, ReadBig32(&counts.at(DeparturesOffset(slot))) + 1);
    counts.replace(DeparturesOffset(slot), count.size(), count);
  }
  for (auto& [key, counts] : records) txn.Put(Family::kSystem, key, std::move(counts));
}

void JournalRemovals(engine::Txn& txn) {
  if (txn.removals().empty()) return;
  Head head = ReadHead(txn);
  for (const uint64_t mark : std::exchange(txn.removals(), {})) {
    PutBig64(&head.marks, mark);
    if (++head.count % kChunkMarks != 0) continue;
    txn.Put(Family::kSystem, ChunkKey(head.count - 1), std::exchange(head.marks, {}));
  }
  std::string value;
  PutBig64(&value, head.count);
  txn.Put(Family::kSystem, kRemovalsPrefix, value + head.marks);
}

bool IsDeparturesRecord(std::string_view name, std::string_view value) {
  return name.size() == 1 && value.size() == kDeparturesBytes;
}

bool IsJournalRecord(std::string_view key, std::string_view value) {
  if (key != kRemovalsPrefix) {
    return key.size() == ChunkKey(0).size() && value.size() == kChunkMarks * kMarkBytes;
  }
  uint64_t count = 0;
  return TakeBig64(&value, &count) && value.size() == count % kChunkMarks * kMarkBytes;
}

}  // namespace metastore::types
