#include "engine/cache_shares.h"

#include <algorithm>

namespace metastore::engine {
namespace {

// A cache evicts in steps, so a full one stays a little below its limit.
constexpr double kFullSlack = 17.0 / 16;
// Even an idle cache may take this part of the memory, so that it can show its worth.
constexpr double kLeastClaim = 1.0 / 64;
constexpr double kMostEarned = 1.0 / 8;
constexpr double kFixedClaim = 1e6;

}  // namespace

CacheShares::Limits CacheShares::Divide(uint64_t room_bytes,
                                        const std::array<CacheUse, kCaches>& uses) {
  const auto whole = std::max(1.0, static_cast<double>(room_bytes));
  double room = whole;
  double claimed = 0;
  std::array<double, kCaches> first{};
  std::array<double, kCaches> held{};
  for (size_t i = 0; i < kCaches; ++i) {
    const CacheUse& use = uses[i];
    const auto bytes = static_cast<double>(use.bytes);
    first[i] = least_bytes_ + std::min(static_cast<double>(use.needed_bytes), whole * 3 / 4);
    held[i] = std::max(0.0, bytes - first[i]);
    room = std::max(0.0, room - std::min(bytes, first[i]));
    double claim = std::min(granted_[i], held[i] * kFullSlack);
    if (!use.keeps_what_it_takes) claim = std::min(claim, claims_[i]);
    claim = std::max(claim, whole * kLeastClaim);
    claims_[i] = claim + std::min(static_cast<double>(use.earned_bytes), whole * kMostEarned);
    if (use.is_fixed) claims_[i] = std::max(held[i], whole * kLeastClaim) * kFixedClaim;
    claimed += claims_[i];
  }

  // Caches that hold less than their part leave the difference to the others.
  std::array<size_t, kCaches> order = {0, 1, 2};
  std::ranges::sort(order, {}, [&](size_t i) { return held[i] / claims_[i]; });
  for (const size_t i : {order[0], order[1]}) {
    if (held[i] * kFullSlack >= room * claims_[i] / claimed) break;
    room -= held[i];
    claimed -= claims_[i];
  }

  Limits limits{};
  for (size_t i = 0; i < kCaches; ++i) {
    granted_[i] = std::min(whole, room * claims_[i] / claimed);
    limits[i] = static_cast<uint64_t>(first[i] + granted_[i]);
  }
  return limits;
}

}  // namespace metastore::engine
