#include "types/core/name_index.h"

#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <vector>

#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "engine/core/uncharged.h"
#include "types/core/index_ledger.h"
#include "types/core/keyspace_rows.h"
#include "types/core/stored_keys.h"
#include "types/tree/writable_tree.h"

namespace metastore::types {

using engine::Family;
using engine::Txn;

namespace {

constexpr size_t kRowHeadBytes = 2;
constexpr size_t kDigestBytes = 16;
// Constants of the state machine: the upkeep in one entry may write this part of the entry's memory
// budget, and at least this much.
constexpr uint64_t kBudgetPerUpkeep = 12;
constexpr uint64_t kMinUpkeepBytes = 16 << 20;
// An edit of a page needs this much less memory than the row that its weight assumes.
constexpr uint64_t kSpareWeight = 48;

// The tree's id is read once for each entry that creates or deletes keys.
struct KnownId {
  std::optional<uint64_t> entry;
  uint64_t id = 0;
};

// 0: there is no index.
uint64_t CurrentId(const Txn& txn) {
  if (txn.machine_version() < engine::kNameIndex) return 0;
  KnownId& known = txn.Attached<KnownId>();
  if (known.entry != txn.entry_index()) {
    const engine::UnpaidWork unpaid(txn);
    known = {txn.entry_index(), NameIndex::Load(txn).value_or(NameIndex()).id};
  }
  return known.id;
}

void Store(Txn& txn, const std::optional<NameIndex>& index) {
  const auto forget = [&txn] { txn.Attached<KnownId>() = {}; };
  forget();
  txn.OnRollback(forget);
  if (!index) return txn.Delete(Family::kSystem, kNameIndexKey);
  std::string value;
  PutBig64(&value, index->id);
  txn.Put(Family::kSystem, kNameIndexKey, value + index->next);
}

}  // namespace

std::optional<NameIndex> NameIndex::Decode(std::string_view value) {
  uint64_t id = 0;
  if (!TakeBig64(&value, &id) || id == 0 || value.size() > kMetaKeyHead) return std::nullopt;
  return NameIndex{id, std::string(value)};
}

std::optional<NameIndex> NameIndex::Load(const engine::View& view) {
  std::string value;
  if (!view.Get(Family::kSystem, kNameIndexKey, &value)) return std::nullopt;
  std::optional<NameIndex> index = Decode(value);
  CHECK_MSG(index.has_value(), "the record of the key index is damaged");
  return index;
}

std::string NameRow::Bound(uint8_t prefix, uint64_t bucket, std::string_view start) {
  std::string row = {static_cast<char>(prefix), static_cast<char>(bucket)};
  row.append(start.substr(0, kMaxIndexedNameBytes));
  return row;
}

std::string NameRow::Of(std::string_view meta_key) {
  const std::string_view key = UserKeyOf(meta_key);
  const uint64_t hash = HashOf(meta_key);
  std::string row = Bound(static_cast<uint8_t>(meta_key[0]), hash >> (64 - kNameBucketBits), key);
  if (key.size() <= kMaxIndexedNameBytes) return row;
  // A client can make hashes collide, and two keys must never share a row.
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(key.data()), key.size(), digest.data());
  PutBig64(&row, hash);
  row.append(digest.begin(), digest.begin() + kDigestBytes);
  return row;
}

std::optional<NameRow> NameRow::Parse(std::string_view row) {
  if (row.size() < kRowHeadBytes) return std::nullopt;
  const std::string_view name = row.substr(kRowHeadBytes);
  if (name.size() <= kMaxIndexedNameBytes) return NameRow{KeyHash(name), name};
  if (name.size() != kMaxIndexedNameBytes + sizeof(uint64_t) + kDigestBytes) return std::nullopt;
  return NameRow{ReadBig64(name.data() + kMaxIndexedNameBytes), std::nullopt};
}

void BeginNameIndex(Txn& txn) {
  if (!NameIndex::Load(txn)) Store(txn, NameIndex{txn.NewVersion(), HashBound(0, 0)});
}

void ContinueNameIndex(Txn& txn) {
  std::optional<NameIndex> index = NameIndex::Load(txn);
  if (!index || index->ready()) return;
  std::vector<std::string> rows;
  const auto note = [&](std::string_view meta_key, std::string_view /*record*/) {
    rows.push_back(NameRow::Of(meta_key));
  };
  if (VisitStoredKeys(txn, &index->next, note)) index->next.clear();
  std::ranges::sort(rows);
  WritableTree names(txn, index->id, TreeKind::kElements);
  for (const std::string& row : rows) names.Put(row, {});
  Store(txn, index);
}

void DropNameIndex(Txn& txn) {
  const std::optional<NameIndex> index = NameIndex::Load(txn);
  if (!index) return;
  Bury(txn, index->id, Type::kSet, kPaged);
  Store(txn, std::nullopt);
}

void IndexExistence(Txn& txn, std::string_view meta_key, bool exists) {
  IndexLedger::Add(&index_ledger.changed_names, 1);
  const uint64_t id = CurrentId(txn);
  if (id == 0) return;
  const engine::UnpaidWork unpaid(txn);
  WritableTree names(txn, id, TreeKind::kElements);
  const uint64_t before = txn.weight().bytes();
  if (exists) {
    names.Put(NameRow::Of(meta_key), {});
  } else {
    names.Erase(NameRow::Of(meta_key));
  }
  const uint64_t weight = txn.weight().bytes() - before;
  txn.weight().CountUpkeep(weight - std::min(weight, kSpareWeight));
  if (HasOutgrownNameIndex(txn)) DropNameIndex(txn);
}

bool HasOutgrownNameIndex(const Txn& txn) {
  const uint64_t bytes = txn.weight().upkeep_bytes();
  if (bytes <= kMinUpkeepBytes || txn.machine_version() < engine::kIndexBalance) return false;
  const engine::UnpaidWork unpaid(txn);
  return bytes > engine::ReadEntrySettings(txn).command_memory_bytes / kBudgetPerUpkeep;
}

void UnindexPrefix(Txn& txn, uint8_t prefix) {
  const uint64_t id = CurrentId(txn);
  if (id == 0) return;
  const engine::UnpaidWork unpaid(txn);
  WritableTree names(txn, id, TreeKind::kElements);
  const uint64_t first = names.Rank(PrefixBytes(prefix));
  names.EraseRanks(first, names.Rank(PrefixRangeEnd(prefix)));
}

}  // namespace metastore::types
