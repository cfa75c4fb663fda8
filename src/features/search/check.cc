// What `metaStore check` verifies about indexes: their structure, and that the rows are exactly
// those that the keys call for.
#include "features/search/arguments.h"
#include "features/search/extractor.h"
#include "features/search/index_trees.h"
#include "features/search/search.h"
#include "features/search/timeless_view.h"
#include "types/core/keyspace_rows.h"
#include "types/tree/whole_trees.h"

namespace metastore::search {
namespace {

Status CompareWithKeys(const engine::View& view, const Index& index) {
  const IndexTrees trees(view, index);
  const Extractor extractor(index.definition);
  const uint64_t cursor = BuildCursor(view, index).value_or(UINT64_MAX);
  Status status;
  uint64_t expected_rows = 0;
  types::Scan(view, 0, 0, UINT64_MAX, [&](std::string_view key, const types::Header& header) {
    if (!status.ok() || !index.definition.Covers(key)) return;
    const std::optional<uint64_t> rows =
        trees.CountRowsOf(key, extractor.Extract(view, 0, key, header));
    expected_rows += rows.value_or(0);
    if (!rows && types::KeyHash(key) >> types::kCursorShift < cursor) {
      status = Status::Corruption("does not agree with the key " + Quoted(key));
    }
  });
  RETURN_IF_ERROR(status);
  uint64_t stored_rows = 0;
  for (uint64_t id = index.first_id; id < index.end_id(); ++id) {
    stored_rows += types::Tree(view, id, types::TreeKind::kElements).size();
  }
  if (stored_rows == expected_rows) return Status::Ok();
  return Status::Corruption("has rows that belong to no key");
}

}  // namespace

std::vector<uint64_t> Search::CollectionIds(const engine::View& view) const {
  std::vector<uint64_t> ids = {kCatalogId};
  if (!CheckCatalog(view).ok()) return ids;
  for (const Index& index : MaintainedIndexes(view)) {
    for (uint64_t id = index.first_id; id < index.end_id(); ++id) ids.push_back(id);
  }
  for (const Deletion& deletion : FirstDeletions(view, SIZE_MAX)) {
    ids.push_back(deletion.index.documents_id());
  }
  return ids;
}

std::vector<std::string> Search::Check(const engine::View& view) const {
  if (const Status catalog = CheckCatalog(view); !catalog.ok()) {
    return {"the catalog of indexes has " + catalog.message()};
  }
  std::vector<std::string> problems;
  for (const uint64_t id : CollectionIds(view)) {
    const Status tree =
        types::CheckTrees(view, id, types::TreesOf(types::Type::kSet), /*ordered=*/true);
    if (!tree.ok()) problems.push_back("an index has " + tree.message());
  }
  return problems;
}

std::vector<std::string> Search::CheckAgainstKeys(const engine::View& view,
                                                  const engine::DatabaseMap& databases) const {
  std::vector<std::string> problems;
  for (const Index& index : MaintainedIndexes(view)) {
    const Status status = CompareWithKeys(TimelessView(view, databases), index);
    if (!status.ok())
      problems.push_back("the index " + Quoted(index.name) + " " + status.message());
  }
  return problems;
}

}  // namespace metastore::search
