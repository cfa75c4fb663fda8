#include "features/changes/stream_settings.h"

#include <algorithm>

#include "base/glob.h"
#include "features/changes/shared_values.h"

namespace metastore::changes {

StreamSettings StreamSettings::Of(const engine::ClusterSettings& cluster) {
  const auto& own = cluster.Shared<SharedValues>();
  return {cluster.change_stream,
          own.keys,
          own.values,
          static_cast<uint64_t>(own.max_value_bytes),
          static_cast<uint64_t>(own.maxlen),
          static_cast<uint64_t>(own.max_bytes)};
}

bool StreamSettings::Covers(std::string_view changed_key) const {
  return patterns.empty() || std::ranges::any_of(patterns, [&](std::string_view pattern) {
           // GlobMatch does not match the empty key with "*".
           return pattern == "*" || GlobMatch(pattern, changed_key);
         });
}

bool StreamSettings::CoversPrefix(std::string_view prefix) const {
  // Whatever follows the prefix is absorbed by the final star.
  return patterns.empty() || std::ranges::any_of(patterns, [&](std::string_view pattern) {
           return pattern == "*" ||
                  (pattern.ends_with('*') && pattern.find_first_of("[\\") == pattern.npos &&
                   GlobMatch(pattern, prefix));
         });
}

}  // namespace metastore::changes
