// The floats of INCRBYFLOAT, related commands and blocking timeouts.
#pragma once

#include <optional>
#include <string_view>

#include "base/algorithms/float80.h"
#include "engine/core/released_versions.h"

namespace metastore::types {

inline std::optional<Float80> ParseFloat(std::string_view text, uint8_t machine_version) {
  constexpr size_t kMaxBytes = 5119;  // as in Redis
  if (text.size() > kMaxBytes && machine_version >= engine::kStrictNumbers) return std::nullopt;
  return Float80::Parse(text);
}

}  // namespace metastore::types
