// Placement: what an operator has said about a member, with replica-priority and availability-zone.
#pragma once

#include <cstdint>
#include <string>

namespace metastore::replica {

struct Placement {
  uint32_t priority = 100;  // lower numbers are preferred as the leader, but 0 comes last
  std::string zone = {};
};

}  // namespace metastore::replica
