// Extractor: reads the values of an index's fields from a hash or a JSON document.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "engine/core/view.h"
#include "features/json/path.h"
#include "features/search/definition.h"
#include "features/search/document.h"
#include "types/core/keyspace.h"

namespace metastore::search {

// For all paths of one index in one JSON document (json::Work). A constant of the state machine.
inline constexpr uint64_t kMaxPathSteps = 1'000'000;
// The compiled paths that an Extractor keeps. It compiles the others for each document, one at a
// time, and counts that as steps. A constant of the state machine.
inline constexpr uint64_t kMaxKeptPathBytes = 96 << 10;

// Both follow the rules of the index. `work` may be null.
Result<json::Path> ParsePath(const Definition& definition, std::string_view identifier,
                             json::Work* work = nullptr);
Status CheckPaths(const Definition& definition, json::Work* work = nullptr);

class Extractor {
 public:
  // The definition has passed CheckPaths.
  explicit Extractor(const Definition& definition);

  // `header` is that of the key, which exists in the View. Returns kNotFound if the key has another
  // type or all its fields have expired. Any other error says why it cannot be indexed.
  Result<Document> Extract(const engine::View& view, int db, std::string_view key,
                           const types::Header& header, Content* content = nullptr) const;
  // What SORTBY compares in a key of database 0, however long it is. Empty without a value.
  std::string WholeSortTerm(const engine::View& view, std::string_view key, size_t field) const;
  // Whether keys of this type can be documents.
  bool Reads(types::Type type) const;

 private:
  Status FromHash(const engine::View& view, int db, std::string_view key,
                  DocumentBuilder* builder) const;
  Status FromJson(const engine::View& view, int db, std::string_view key,
                  DocumentBuilder* builder) const;

  Definition definition_;
  std::vector<json::Path> paths_;  // of the first fields, for JSON
};

}  // namespace metastore::search
