// Duties: the work of a shard's leader towards other shards. Each runs while its node leads and the
// shard has a map that is not detached, and returns when Port::Leads is false.
#pragma once

#include <span>

#include "features/sharding/node/port.h"

namespace metastore::sharding {

struct Duty {
  const char* name;  // of its thread
  void (*run)(Port& port);
};

std::span<const Duty> Duties();

}  // namespace metastore::sharding
