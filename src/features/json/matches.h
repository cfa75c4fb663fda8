// Evaluates a path. These functions charge the root's Work, and so may throw LimitReached.
#pragma once

#include <functional>
#include <vector>

#include "features/json/location.h"
#include "features/json/path.h"
#include "features/json/value.h"

namespace metastore::json {

// Returns whether to go on. The value is valid only during the call.
using VisitMatch = std::function<bool(const Value& match)>;
void ForEachMatch(const Path& path, const Value& root, const VisitMatch& visit);

// The matches in the same order, for a write.
std::vector<Location> Locate(const Path& path, const Value& root);

// The first `count` segments of a singular path.
Location LocationOf(const Path& path, size_t count);

}  // namespace metastore::json
