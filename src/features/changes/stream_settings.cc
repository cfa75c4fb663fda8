#include "features/changes/stream_settings.h"

#include <algorithm>

#include "base/glob.h"

namespace metastore::changes {

StreamSettings StreamSettings::Of(const engine::ClusterSettings& cluster) {
  return {cluster.change_stream,
          cluster.change_stream_keys,
          cluster.change_stream_values,
          static_cast<uint64_t>(cluster.change_stream_max_value_bytes),
          static_cast<uint64_t>(cluster.change_stream_maxlen),
          static_cast<uint64_t>(cluster.change_stream_max_bytes)};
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
