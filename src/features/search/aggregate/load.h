// LOAD: the stages that read a row's key.
#pragma once

#include <cstdint>
#include <memory>

#include "features/search/aggregate/stages.h"
#include "features/search/search_options.h"

namespace metastore::search {

struct Loaded {
  Returned source;
  size_t column;
  std::optional<FieldType> type;  // if the value is indexed
  bool folds_case = false;        // steps compute with the lower case
};

// The View and the definition must outlive it. With `loads_all`, it also fills Row::others.
std::unique_ptr<Stage> MakeLoad(const engine::View& view, const Definition& definition,
                                const QueryOptions& options, std::vector<Loaded> loaded,
                                bool loads_all);
// Appends to each row the terms by which FT.SEARCH would sort these fields.
std::unique_ptr<Stage> MakeSortTerms(const engine::View& view, const Definition& definition,
                                     std::vector<size_t> fields, bool is_whole);

}  // namespace metastore::search
