// MultiGet: looks keys up together, so that their waits for memory overlap. It leaves out those on
// the disk.
#pragma once

#include <rocksdb/options.h>

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "engine/core/view.h"

namespace metastore::engine {

class Database;

// The keys are in byte order, each once. `visit` gets their positions and values, none for an
// absent key. Keys are left out where values are so large that it does not pay, and those that
// cannot be read.
void MultiGet(const Database& database, rocksdb::ReadOptions options, Family family,
              std::span<const std::string_view> keys,
              const std::function<void(size_t, std::optional<std::string>)>& visit);

}  // namespace metastore::engine
