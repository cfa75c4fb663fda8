// The consistency of a read, as the staleness that its client accepts. Any value between the two
// named ones is a bound in milliseconds.
#pragma once

#include <cstdint>

namespace metastore::server {

using MaxStaleness = uint32_t;

inline constexpr MaxStaleness kLinearizable = 0;
inline constexpr MaxStaleness kAnyStaleness = UINT32_MAX;
inline constexpr int64_t kMaxStalenessBoundMs = INT32_MAX;

}  // namespace metastore::server
