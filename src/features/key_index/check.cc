// The key index's part of `metaStore check`.
#include <xxhash.h>

#include <set>

#include "features/key_index/balance.h"
#include "features/key_index/key_index.h"
#include "types/core/keyspace_rows.h"
#include "types/core/name_index.h"
#include "types/core/shadow_databases.h"
#include "types/tree/whole_trees.h"

namespace metastore::key_index {
namespace {

using engine::Family;
using types::NameIndex;
using types::NameRow;

// Another check reports a record that does not decode.
std::optional<NameIndex> FindIndex(const engine::View& view) {
  std::string value;
  if (!view.Get(Family::kSystem, types::kNameIndexKey, &value)) return std::nullopt;
  return NameIndex::Decode(value);
}

}  // namespace

std::vector<replica::RecordType> KeyIndex::RecordTypes() const {
  return {{types::kNameIndexKey, replica::IsSingle<NameIndex::Decode>,
           "the record of the key index does not decode"},
          {kBalanceKey, replica::IsSingle<Balance::Decode>,
           "the balance of the key index does not decode"}};
}

std::vector<uint64_t> KeyIndex::CollectionIds(const engine::View& view) const {
  if (const std::optional<NameIndex> index = FindIndex(view)) return {index->id};
  return {};
}

std::vector<std::string> KeyIndex::Check(const engine::View& view) const {
  for (const uint64_t id : CollectionIds(view)) {
    const Status status = types::CheckTrees(view, id, types::TreesOf(types::Type::kSet), true);
    if (!status.ok()) return {"the key index has " + status.message()};
  }
  return {};
}

// Equal sums of hashes mean equal sets, without a lookup for each name.
std::vector<std::string> KeyIndex::CheckAgainstKeys(const engine::View& view,
                                                    const engine::DatabaseMap& databases) const {
  const std::optional<NameIndex> index = FindIndex(view);
  if (!index) return {};
  std::set<uint8_t> prefixes(databases.prefix.begin(), databases.prefix.end());
  if (const auto shadows = types::ShadowDatabases(view)) {
    prefixes.insert(shadows->prefix.begin(), shadows->prefix.end());
  }
  const types::Tree names = index->names(view);
  uint64_t difference = 0;
  for (const uint8_t prefix : prefixes) {
    const std::string begin = types::PrefixBytes(prefix);
    const auto it = view.NewIterator(Family::kMeta, begin, types::PrefixRangeEnd(prefix));
    for (it->Seek(begin); it->Valid(); it->Next()) {
      const std::string row = NameRow::Of(it->key());
      // Beyond the position of the build, only newer keys have their rows.
      if (index->ready() || it->key() < index->next || names.Get(row, nullptr)) {
        difference += XXH3_64bits(row.data(), row.size());
      }
    }
  }
  for (types::TreeCursor row = names.At(0); row.Valid(); row.Next()) {
    difference -= XXH3_64bits(row.key().data(), row.key().size());
  }
  if (difference == 0) return {};
  return {"the key index and the keys differ; set key-index to no and then to yes to rebuild it"};
}

}  // namespace metastore::key_index
