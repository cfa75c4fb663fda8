// What is left of flushed databases and deleted collections, and its removal.
#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/memory_budget.h"
#include "engine/core/system_keys.h"
#include "types/core/database_change.h"
#include "types/core/elements.h"
#include "types/core/keyspace.h"
#include "types/core/keyspace_rows.h"
#include "types/core/loads.h"
#include "types/core/name_index.h"
#include "types/core/shadow_databases.h"
#include "types/core/watch.h"
#include "types/tree/whole_trees.h"

namespace metastore::types {

using engine::Family;
using engine::KeyCounts;
using engine::Txn;
using engine::View;

// Family::kSystem
//   dead collection := 'c' order:be64  value := (type | layout):u8 [id:be64]  default id: the order
//   dead floor      := 'c'             value := order:be64            none that is dead is below
//   dead prefix     := 'd' prefix:u8   value := stage:u8 version:be64 [next_meta_key]
//
// Dead collections stand in the order in which they died, so that the floor only rises: below it
// lie the remains of all that were removed lately, which a search would step over one by one.
//
// stage 0: its keys are still there, 1: they are removed, 2: as 0, and from next_meta_key on its
// spread collections are still to be queued. Version: when it came into that stage.
namespace {

constexpr uint8_t kStageDead = 0;
constexpr uint8_t kStageRemoved = 1;
constexpr uint8_t kStageHasCollections = 2;

// Bounds of a call of Reclaim.
constexpr size_t kReclaimCollections = 256;
constexpr size_t kReclaimRecords = 4096;
// More rows or bytes than that are removed by a range tombstone, which costs later reads a little,
// instead of being read, which a long string's would hold all other commands up for.
constexpr size_t kReclaimRows = 256;
constexpr size_t kReclaimRowBytes = 64 << 10;

struct DeadCollection {
  uint64_t order = 0;
  uint64_t id = 0;
  Type type = Type::kString;
  uint8_t layout = 0;
};

std::vector<DeadCollection> DeadCollections(const View& view, size_t limit) {
  const std::string prefix(engine::kDeadCollectionPrefix);
  std::string floor;
  uint64_t first = 0;
  if (view.Get(Family::kSystem, prefix, &floor)) first = ReadBig64(floor.data());
  const std::string begin = engine::DeadCollectionKey(first);
  std::vector<DeadCollection> dead;
  auto it = view.NewIterator(Family::kSystem, begin, engine::PrefixEnd(prefix));
  for (it->Seek(begin); it->Valid() && dead.size() < limit; it->Next()) {
    std::string_view rest = it->key().substr(prefix.size());
    std::string_view value = it->value().substr(1);
    DeadCollection one;
    one.layout = Record::Layout(it->value());
    one.type = static_cast<Type>(it->value()[0] ^ one.layout);
    CHECK(TakeBig64(&rest, &one.order));
    if (!TakeBig64(&value, &one.id)) one.id = one.order;
    dead.push_back(one);
  }
  return dead;
}

void RemoveElements(Txn& txn, Family family, uint64_t id) {
  const std::string begin = ElementPrefix(family, id);
  const std::string end = engine::PrefixEnd(begin);
  std::vector<std::string> rows;
  size_t bytes = 0;
  const auto many = [&] { return rows.size() > kReclaimRows || bytes > kReclaimRowBytes; };
  {
    auto it = txn.NewIterator(family, begin, end);
    for (it->Seek(begin); it->Valid() && !many(); it->Next()) {
      rows.emplace_back(it->key());
      bytes += it->value().size();
    }
  }
  if (many()) {
    txn.DeleteDeadRange(family, begin, end);
  } else {
    for (const std::string& row : rows) txn.Delete(family, row);
  }
}

void RemoveDeadCollections(Txn& txn) {
  const std::vector<DeadCollection> collections = DeadCollections(txn, kReclaimCollections);
  if (collections.empty()) return;
  for (const DeadCollection& dead : collections) {
    if (dead.layout == kPaged) {
      DeleteTrees(txn, dead.id, TreesOf(dead.type));
    } else if (dead.layout == kSingleRow) {
      txn.Delete(Family::kData,
                 ElementPrefix(Family::kData, dead.id).append(sizeof(uint32_t), '\0'));
    } else {
      for (Family family : {Family::kData, Family::kIndex}) RemoveElements(txn, family, dead.id);
    }
    txn.Delete(Family::kSystem, engine::DeadCollectionKey(dead.order));
  }
  std::string floor;
  PutBig64(&floor, collections.back().order + 1);
  txn.Put(Family::kSystem, engine::kDeadCollectionPrefix, std::move(floor));
}

struct DeadPrefix {
  uint8_t prefix = 0;
  uint8_t stage = 0;
  uint64_t version = 0;
  std::string next_meta_key;

  std::string Encode() const {
    std::string value(1, static_cast<char>(stage));
    PutBig64(&value, version);
    return value.append(next_meta_key);
  }
};

std::vector<DeadPrefix> DeadPrefixes(const View& view) {
  std::vector<DeadPrefix> dead;
  const std::string_view begin = engine::kDeadDatabasePrefix;
  auto it = view.NewIterator(Family::kSystem, begin, engine::PrefixEnd(begin));
  for (it->Seek(begin); it->Valid(); it->Next()) {
    CHECK_EQ(it->key().size(), begin.size() + 1);
    DeadPrefix entry;
    entry.prefix = static_cast<uint8_t>(it->key().back());
    std::string_view value = it->value();
    CHECK(TakeByte(&value, &entry.stage));
    CHECK(TakeBig64(&value, &entry.version));
    entry.next_meta_key = value;
    dead.push_back(std::move(entry));
  }
  return dead;
}

void DeleteOneByOne(Txn& txn, int db) {
  engine::Events::Mute mute(&txn.events());
  std::vector<std::string> keys;
  const uint8_t prefix = PrefixOf(txn, db);
  {
    auto it = txn.NewIterator(Family::kMeta, PrefixBytes(prefix), PrefixRangeEnd(prefix));
    for (it->Seek(PrefixBytes(prefix)); it->Valid(); it->Next()) {
      MemoryBudget::HoldElement(it->key().size());
      keys.emplace_back(UserKeyOf(it->key()));
    }
  }
  for (const std::string& key : keys) WritableKey(txn, db, key).Delete();
}

// Queues some of the spread collections below a dead prefix; true when none is left.
bool BuryCollections(Txn& txn, DeadPrefix* dead) {
  std::vector<DeadCollection> found;
  auto it = txn.NewIterator(Family::kMeta, PrefixBytes(dead->prefix), PrefixRangeEnd(dead->prefix));
  size_t seen = 0;
  for (it->Seek(dead->next_meta_key); it->Valid() && seen < kReclaimRecords; it->Next(), ++seen) {
    std::string_view payload = it->value();
    const Header header = Record::TakeHeader(&payload);
    const uint64_t id = Record::CollectionId(header, payload);
    if (id != 0) found.push_back({0, id, header.type, Record::Layout(payload)});
  }
  const bool done = !it->Valid();
  if (!done) dead->next_meta_key = it->key();
  for (const DeadCollection& one : found) Bury(txn, one.id, one.type, one.layout);
  return done;
}

// Takes a dead prefix on to its next stage, or some way there.
void Advance(Txn& txn, uint64_t now, DeadPrefix* dead) {
  const std::string system_key = engine::DeadDatabaseKey(dead->prefix);
  if (dead->stage == kStageRemoved) {
    txn.Delete(Family::kSystem, system_key);
    return;
  }
  dead->version = now;
  if (dead->stage != kStageHasCollections || BuryCollections(txn, dead)) {
    txn.DeleteDeadRange(Family::kMeta, PrefixBytes(dead->prefix), PrefixRangeEnd(dead->prefix));
    for (char tag : {kExpiryTag, kFieldExpiryTag}) {
      txn.DeleteDeadRange(Family::kIndex, ExpiryPrefix(tag, dead->prefix),
                          ExpiryPrefix(tag, static_cast<uint8_t>(dead->prefix + 1)));
    }
    dead->stage = kStageRemoved;
    dead->next_meta_key.clear();
  }
  txn.Put(Family::kSystem, system_key, dead->Encode());
}

}  // namespace

void Bury(Txn& txn, uint64_t id, Type type, uint8_t layout) {
  std::string value(1, static_cast<char>(static_cast<uint8_t>(type) | layout));
  PutBig64(&value, id);
  txn.Put(Family::kSystem, engine::DeadCollectionKey(txn.NewVersion()), std::move(value));
}

std::vector<uint8_t> UnusedPrefixes(const View& view) {
  std::array<bool, 255> used{};
  for (uint8_t prefix : view.databases().prefix) used[prefix] = true;
  for (const DeadPrefix& dead : DeadPrefixes(view)) used[dead.prefix] = true;
  for (uint8_t prefix : ShadowDatabases(view).value_or(view.databases()).prefix)
    used[prefix] = true;
  std::vector<uint8_t> unused;
  for (size_t prefix = 0; prefix < used.size(); ++prefix) {
    if (!used[prefix]) unused.push_back(static_cast<uint8_t>(prefix));
  }
  return unused;
}

void RetirePrefix(Txn& txn, uint8_t prefix) {
  DeadPrefix dead = {prefix, kStageDead, txn.NewVersion(), {}};
  if (txn.Counts(prefix).spread > 0) {
    dead.stage = kStageHasCollections;
    dead.next_meta_key = PrefixBytes(prefix);
  }
  txn.SetCounts(prefix, KeyCounts{});
  UnindexPrefix(txn, prefix);
  txn.Put(Family::kSystem, engine::DeadDatabaseKey(prefix), dead.Encode());
}

namespace {

void RemoveAllKeys(Txn& txn, int db) {
  txn.events().TouchDatabase(db);
  const uint8_t old_prefix = PrefixOf(txn, db);
  const int64_t keys = txn.Counts(old_prefix).keys;
  if (keys == 0) return;
  std::vector<uint8_t> unused;
  if (keys > kFlushOneByOneKeys) unused = UnusedPrefixes(txn);
  if (unused.empty()) {
    DeleteOneByOne(txn, db);
    return;
  }
  NoteDrop(txn, db);
  engine::DatabaseMap map = txn.databases();
  map.prefix[db] = unused.front();
  txn.SetDatabases(map);
  txn.SetCounts(unused.front(), KeyCounts{});
  RetirePrefix(txn, old_prefix);
}

}  // namespace

void FlushDatabase(Txn& txn, int db) {
  DatabaseChange change(txn, db == 0);
  RemoveAllKeys(txn, db);
  txn.observers().Notify(&engine::KeyObserver::OnFlush, db);
  change.Finish();
}

void Reclaim(Txn& txn) {
  RemoveDeadCollections(txn);
  if (txn.machine_version() >= engine::kPagedCollections) {
    EndAbandonedLoads(txn);
    SweepDetached(txn, [&](uint64_t id, std::string_view place) { EraseIfStale(txn, id, place); });
  }
  const uint64_t now = txn.NewVersion();
  const auto& live = txn.databases().prefix;
  for (DeadPrefix& dead : DeadPrefixes(txn)) {
    // Not twice in an entry.
    if (engine::EntryOf(dead.version) >= txn.entry_index()) continue;
    CHECK(std::find(live.begin(), live.end(), dead.prefix) == live.end());
    Advance(txn, now, &dead);
  }
}

}  // namespace metastore::types
