// What clients can see of a store, whatever its layout is.
#pragma once

#include <map>
#include <string>

#include "engine/core/view.h"

namespace metastore::routes {

// The type, expiry time and value for each database and key.
using Contents = std::map<std::string, std::string>;
Contents ContentsOf(const engine::View& view);

}  // namespace metastore::routes
