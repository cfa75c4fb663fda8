#include "features/search/catalog.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "features/search/extractor.h"
#include "types/core/keyspace.h"
#include "types/tree/whole_trees.h"
#include "types/tree/writable_tree.h"

namespace metastore::search {
namespace {

constexpr char kAliasRow = 'a';
constexpr char kBuildRow = 'b';
constexpr char kIndexRow = 'i';
constexpr char kOutgoingRow = 'o';
constexpr char kLastUseRow = 't';
constexpr char kDeletionRow = 'x';

types::Tree Catalog(const engine::View& view) {
  return {view, kCatalogId, types::TreeKind::kElements};
}
types::WritableTree WritableCatalog(engine::Txn& txn) {
  return {txn, kCatalogId, types::TreeKind::kElements};
}

std::string CatalogKey(char kind, std::string_view name = {}) {
  return std::string(1, kind).append(name);
}

std::string DeletionKey(const Deletion& deletion) {
  std::string key = CatalogKey(kDeletionRow);
  PutBig64(&key, deletion.index.first_id);
  return key;
}

void PutIndex(std::string* out, const Index& index) {
  PutBig64(out, index.first_id);
  index.definition.AppendTo(out);
}

std::optional<Index> DecodeIndex(std::string_view name, std::string_view value) {
  uint64_t first_id = 0;
  if (!TakeBig64(&value, &first_id)) return std::nullopt;
  std::optional<Definition> definition = Definition::Decode(value);
  if (!definition) return std::nullopt;
  return Index{std::string(name), std::move(*definition), first_id};
}

std::optional<Index> DecodeOutgoing(std::string_view name, std::string_view value) {
  std::optional<Index> index = DecodeIndex(name, value);
  if (index) index->is_outgoing = true;
  return index;
}

std::optional<Alias> DecodeAlias(std::string_view name, std::string_view value) {
  return Alias{std::string(name), std::string(value)};
}

std::optional<Build> DecodeBuild(std::string_view name, std::string_view value) {
  if (value.size() != sizeof(uint64_t)) return std::nullopt;
  return Build{std::string(name), ReadBig64(value.data())};
}

std::optional<LastUse> DecodeLastUse(std::string_view value) {
  LastUse use;
  if (!TakeBig64(&value, &use.entry)) return std::nullopt;
  for (uint64_t voter = 0; TakeBig64(&value, &voter);) use.voters.insert(voter);
  return value.empty() ? std::optional(use) : std::nullopt;
}

std::optional<Deletion> DecodeDeletion(std::string_view /*id*/, std::string_view value) {
  Deletion deletion;
  uint8_t has_cursor = 0;
  if (!TakeByte(&value, &deletion.prefix) || !TakeBig64(&value, &deletion.revision) ||
      !TakeByte(&value, &has_cursor) ||
      (has_cursor != 0 && !TakeBig64(&value, &deletion.cursor.emplace()))) {
    return std::nullopt;
  }
  std::optional<Index> index = DecodeIndex({}, value);
  if (!index) return std::nullopt;
  deletion.index = std::move(*index);
  return deletion;
}

template <class Entry>
using Decoder = std::optional<Entry> (*)(std::string_view name, std::string_view value);

template <class Entry>
Entry Intact(std::optional<Entry> entry) {
  CHECK_MSG(entry.has_value(), "the catalog of indexes is damaged");
  return std::move(*entry);
}

template <class Entry>
std::vector<Entry> ReadEntries(const engine::View& view, char kind, Decoder<Entry> decode,
                               size_t limit = SIZE_MAX) {
  std::vector<Entry> entries;
  for (types::TreeCursor row = Catalog(view).LowerBound(CatalogKey(kind));
       row.Valid() && row.key().starts_with(kind) && entries.size() < limit; row.Next()) {
    entries.push_back(Intact(decode(row.key().substr(1), row.value())));
  }
  return entries;
}

bool IsValidEntry(const engine::View& view, std::string_view key, std::string_view value) {
  if (key.empty()) return false;
  const std::string_view name = key.substr(1);
  if (key[0] == kAliasRow) return Catalog(view).Get(CatalogKey(kIndexRow, value), nullptr);
  if (key[0] == kOutgoingRow && !Catalog(view).Get(CatalogKey(kBuildRow, name), nullptr)) {
    return false;
  }
  if (key[0] == kIndexRow || key[0] == kOutgoingRow) {
    const std::optional<Index> index = DecodeIndex(name, value);
    return index && CheckPaths(index->definition).ok() &&
           (index->definition.idle_s > 0) ==
               Catalog(view).Get(CatalogKey(kLastUseRow, name), nullptr);
  }
  if (key[0] == kDeletionRow) {
    const std::optional<Deletion> deletion = DecodeDeletion(name, value);
    return deletion && CheckPaths(deletion->index.definition).ok();
  }
  const bool decodes = key[0] == kLastUseRow ? DecodeLastUse(value).has_value()
                                             : key[0] == kBuildRow && DecodeBuild(name, value);
  return decodes && Catalog(view).Get(CatalogKey(kIndexRow, name), nullptr);
}

}  // namespace

std::optional<Index> FindIndex(const engine::View& view, std::string_view name) {
  std::string value;
  if (name.size() > kMaxIndexNameBytes || !Catalog(view).Get(CatalogKey(kIndexRow, name), &value)) {
    return std::nullopt;
  }
  return Intact(DecodeIndex(name, value));
}

std::vector<Index> AllIndexes(const engine::View& view) {
  return ReadEntries(view, kIndexRow, DecodeIndex);
}

std::optional<Index> FindOutgoing(const engine::View& view, std::string_view name) {
  std::string value;
  if (view.machine_version() < engine::kRuleSets ||
      !Catalog(view).Get(CatalogKey(kOutgoingRow, name), &value)) {
    return std::nullopt;
  }
  return Intact(DecodeOutgoing(name, value));
}

std::vector<Index> MaintainedIndexes(const engine::View& view) {
  std::vector<Index> indexes = AllIndexes(view);
  std::ranges::move(ReadEntries(view, kOutgoingRow, DecodeOutgoing), std::back_inserter(indexes));
  return indexes;
}

size_t LargestOverlap(const std::vector<Index>& indexes) {
  using Prefix = std::pair<std::string_view, size_t>;  // and the position of its index
  std::vector<Prefix> prefixes;
  for (size_t i = 0; i < indexes.size(); ++i) {
    for (const std::string& prefix : indexes[i].definition.prefixes)
      prefixes.emplace_back(prefix, i);
  }
  std::ranges::sort(prefixes);
  std::vector<Prefix> covering;  // for each index that covers the current prefix, its shortest
  size_t largest = 0;
  for (const auto& [prefix, index] : prefixes) {
    while (!covering.empty() && !prefix.starts_with(covering.back().first)) covering.pop_back();
    if (std::ranges::count(covering, index, &Prefix::second) == 0) {
      covering.emplace_back(prefix, index);
    }
    largest = std::max(largest, covering.size());
  }
  return largest;
}

void SaveIndex(engine::Txn& txn, const Index& index) {
  std::string value;
  PutIndex(&value, index);
  WritableCatalog(txn).Put(CatalogKey(index.is_outgoing ? kOutgoingRow : kIndexRow, index.name),
                           value);
}

void EraseIndex(engine::Txn& txn, const Index& index) {
  if (!index.is_outgoing) SetBuildCursor(txn, index.name, std::nullopt);
  if (!index.is_outgoing && index.definition.idle_s > 0) {
    WritableCatalog(txn).Erase(CatalogKey(kLastUseRow, index.name));
  }
  WritableCatalog(txn).Erase(CatalogKey(index.is_outgoing ? kOutgoingRow : kIndexRow, index.name));
}

std::optional<Index> ResolveIndex(const engine::View& view, std::string_view name) {
  if (std::optional<Index> index = FindIndex(view, name)) return index;
  const std::optional<std::string> target = FindAlias(view, name);
  return target ? FindIndex(view, *target) : std::nullopt;
}

std::optional<std::string> FindAlias(const engine::View& view, std::string_view alias) {
  std::string index;
  if (view.machine_version() < engine::kFullSearch || alias.size() > kMaxIndexNameBytes ||
      !Catalog(view).Get(CatalogKey(kAliasRow, alias), &index)) {
    return std::nullopt;
  }
  return index;
}

std::vector<Alias> AllAliases(const engine::View& view) {
  if (view.machine_version() < engine::kFullSearch) return {};
  return ReadEntries(view, kAliasRow, DecodeAlias);
}

void SetAlias(engine::Txn& txn, std::string_view alias, std::optional<std::string_view> index) {
  const std::string key = CatalogKey(kAliasRow, alias);
  if (index) {
    WritableCatalog(txn).Put(key, *index);
  } else {
    WritableCatalog(txn).Erase(key);
  }
}

void EraseAliasesOf(engine::Txn& txn, std::string_view index) {
  for (const Alias& alias : AllAliases(txn)) {
    if (alias.index == index) SetAlias(txn, alias.name, std::nullopt);
  }
}

std::optional<uint64_t> BuildCursor(const engine::View& view, std::string_view name) {
  std::string value;
  if (!Catalog(view).Get(CatalogKey(kBuildRow, name), &value)) return std::nullopt;
  return Intact(DecodeBuild(name, value)).cursor;
}

std::vector<Build> AllBuilds(const engine::View& view) {
  return ReadEntries(view, kBuildRow, DecodeBuild);
}

void SetBuildCursor(engine::Txn& txn, std::string_view name, std::optional<uint64_t> cursor) {
  if (!cursor) {
    WritableCatalog(txn).Erase(CatalogKey(kBuildRow, name));
    return;
  }
  std::string value;
  PutBig64(&value, *cursor);
  WritableCatalog(txn).Put(CatalogKey(kBuildRow, name), value);
}

std::optional<LastUse> FindLastUse(const engine::View& view, std::string_view name) {
  std::string value;
  if (name.size() > kMaxIndexNameBytes ||
      !Catalog(view).Get(CatalogKey(kLastUseRow, name), &value)) {
    return std::nullopt;
  }
  return Intact(DecodeLastUse(value));
}

void SaveLastUse(engine::Txn& txn, std::string_view name, const LastUse& use) {
  std::string value;
  PutBig64(&value, use.entry);
  for (const uint64_t voter : use.voters) PutBig64(&value, voter);
  WritableCatalog(txn).Put(CatalogKey(kLastUseRow, name), value);
}

std::vector<Deletion> FirstDeletions(const engine::View& view, size_t limit) {
  return ReadEntries(view, kDeletionRow, DecodeDeletion, limit);
}

void SaveDeletion(engine::Txn& txn, const Deletion& deletion) {
  std::string value(1, static_cast<char>(deletion.prefix));
  PutBig64(&value, deletion.revision);
  value.push_back(deletion.cursor ? '\1' : '\0');
  if (deletion.cursor) PutBig64(&value, *deletion.cursor);
  PutIndex(&value, deletion.index);
  WritableCatalog(txn).Put(DeletionKey(deletion), value);
}

void EraseDeletion(engine::Txn& txn, const Deletion& deletion) {
  WritableCatalog(txn).Erase(DeletionKey(deletion));
}

Status CheckCatalog(const engine::View& view) {
  RETURN_IF_ERROR(
      types::CheckTrees(view, kCatalogId, types::TreesOf(types::Type::kSet), /*ordered=*/true));
  for (types::TreeCursor row = Catalog(view).At(0); row.Valid(); row.Next()) {
    if (!IsValidEntry(view, row.key(), row.value())) {
      return Status::Corruption("a row that does not decode");
    }
  }
  return Status::Ok();
}

}  // namespace metastore::search
