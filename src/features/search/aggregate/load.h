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
  bool is_numeric;
};

// The View and the definition must outlive it. With `loads_all`, it also fills Row::others.
std::unique_ptr<Stage> MakeLoad(const engine::View& view, const Definition& definition,
                                uint64_t dialect, std::vector<Loaded> loaded, bool loads_all);

}  // namespace metastore::search
