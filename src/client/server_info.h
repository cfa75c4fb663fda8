// Parsers for what a Redis server reports about itself in INFO and CLUSTER NODES.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/algorithms/crc16.h"
#include "base/status.h"

namespace metastore::client {

// Empty if `info` has no such field.
std::string_view InfoField(std::string_view info, std::string_view name);

// Slots are a bitmap of this size. An empty bitmap stands for a server outside a cluster.
inline constexpr size_t kSlotBitmapBytes = kSlots / 8;

inline bool OwnsKey(std::string_view slots, std::string_view key) {
  if (slots.empty()) return true;
  const auto slot = static_cast<size_t>(KeySlot(key));
  return (static_cast<uint8_t>(slots[slot / 8]) >> (slot % 8) & 1) != 0;
}

struct Master {
  std::string host;
  uint16_t port = 0;
  std::string slots;
  bool operator==(const Master&) const = default;
};

struct ClusterNodes {
  std::vector<Master> masters;  // those with slots, in an order that depends only on the slots
  bool is_resharding = false;   // the node that answered is sending or receiving a slot
};

// `asked_host` replaces the address of a node that does not know its own.
Result<ClusterNodes> ParseClusterNodes(const std::string& text, const std::string& asked_host);

}  // namespace metastore::client
