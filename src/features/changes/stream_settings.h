// The cluster settings of the change stream.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "engine/core/cluster_settings.h"

namespace metastore::changes {

struct StreamSettings {
  static StreamSettings Of(const engine::ClusterSettings& cluster);
  static StreamSettings Read(const engine::View& view) {
    return Of(engine::ReadClusterSettings(view));
  }

  bool on() const { return !key.empty(); }
  bool Covers(std::string_view changed_key) const;
  // True only if every key with the prefix is covered. Patterns with classes or escapes do not
  // count.
  bool CoversPrefix(std::string_view prefix) const;
  friend bool operator==(const StreamSettings&, const StreamSettings&) = default;

  std::string key;                    // in database 0
  std::vector<std::string> patterns;  // empty: all keys
  bool values = false;
  uint64_t max_value_bytes = 0;
  uint64_t max_length = 0;
  uint64_t max_bytes = 0;  // from state machine 10 on
};

}  // namespace metastore::changes
