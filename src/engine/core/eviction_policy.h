// The values of maxmemory-policy.
#pragma once

#include <cstdint>
#include <string_view>

namespace metastore::engine {

struct EvictionPolicy {
  // kLrm: least recently modified.
  enum Order : uint8_t { kNone, kLru, kLfu, kLrm, kRandom, kTtl };

  Order order = kNone;
  bool only_volatile = false;  // only keys with an expiry time

  static constexpr EvictionPolicy Named(std::string_view name) {
    EvictionPolicy policy{kNone, name.starts_with("volatile-")};
    if (name.ends_with("-lru")) policy.order = kLru;
    if (name.ends_with("-lfu")) policy.order = kLfu;
    if (name.ends_with("-lrm")) policy.order = kLrm;
    if (name.ends_with("-random")) policy.order = kRandom;
    if (name == "volatile-ttl") policy.order = kTtl;
    return policy;
  }
  bool evicts() const { return order != kNone; }
  bool needs_usage() const { return order == kLru || order == kLfu; }
  friend bool operator==(const EvictionPolicy&, const EvictionPolicy&) = default;
};

}  // namespace metastore::engine
