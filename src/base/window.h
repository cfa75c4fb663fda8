// Sizes the window of a transfer, so that its throughput does not depend on the distance.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace metastore {

inline constexpr int64_t kNearbyRoundNs = 20'000'000;
inline constexpr int64_t kMaxWindowScale = 32;

// How many windows that suit a nearby peer are needed when an answer takes `round_ns`.
constexpr size_t WindowScale(int64_t round_ns) {
  return static_cast<size_t>(
      std::clamp<int64_t>(1 + round_ns / kNearbyRoundNs, 1, kMaxWindowScale));
}

}  // namespace metastore
