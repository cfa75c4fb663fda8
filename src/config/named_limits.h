// Options whose value is a list of limits, such as "shop=100 mail=20". 0 means no limit.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/parse.h"

namespace metastore::server {

using NamedLimits = std::map<std::string, int64_t, std::less<>>;

// Nothing if a word is malformed. Of two limits for one name, the lower counts, because the lists
// of the founders are joined.
inline std::optional<NamedLimits> ParseNamedLimits(const std::vector<std::string>& words,
                                                   bool (*parse)(std::string_view, uint64_t*)) {
  NamedLimits limits;
  for (const std::string& word : words) {
    const size_t equals = word.rfind('=');
    uint64_t limit = 0;
    if (equals == 0 || equals == word.npos || !parse(word.substr(equals + 1), &limit) ||
        limit > INT64_MAX / 2) {
      return std::nullopt;
    }
    int64_t& kept = limits[word.substr(0, equals)];
    if (limit != 0 && (kept == 0 || static_cast<int64_t>(limit) < kept))
      kept = static_cast<int64_t>(limit);
  }
  return limits;
}

inline int64_t LimitOf(const NamedLimits& limits, std::string_view name) {
  const auto found = limits.find(name);
  return found == limits.end() ? 0 : found->second;
}

}  // namespace metastore::server
