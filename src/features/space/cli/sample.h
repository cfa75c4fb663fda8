// Takes a uniform sample of the keys of a database from one Raft group.
//
// Keys are stored by slot, and within a slot by a hash of the whole name. The sample is the first
// part of each slot, so it is also fair to the many keys that share one hash tag.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/algorithms/slot_set.h"
#include "client/client.h"

namespace metastore::space {

struct SampledKey {
  std::string name;
  int64_t bytes = 0;
  bool has_ttl = false;
  double weight = 1;  // the number of keys that it stands for
};

// Adds about that `fraction` of the keys of the selected database to *keys.
Status Sample(client::Client* client, const SlotSet& slots, double fraction,
              std::vector<SampledKey>* keys);

}  // namespace metastore::space
