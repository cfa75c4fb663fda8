// The simulation's commands on JSON documents, Bloom filters and indexes. They need kBoundedWork.
//
// Most change a few keys at random. Database 0 has the indexes, and the keys of database 1 are also
// flushed, swapped and evicted (collection_load.h). Two kinds of reads are judged:
//   - a query returns exactly the documents that match in the same state, also during a build;
//   - a filter contains every item that was acknowledged before the read was sent.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/support/collection_load.h"

namespace metastore::replica {

class ModuleLoad {
 public:
  using Operation = CollectionLoad::Operation;

  // Without `long_builds`, FT.CREATE always completes the index.
  Operation Next(Random& random, bool long_builds);

  // Empty if nothing is wrong.
  const std::string& failure() const { return failure_; }
  // The documents that judged queries have returned.
  uint64_t matches() const { return matches_; }

 private:
  Operation Query(Random& random);
  Operation OnFilter(Random& random);

  std::string failure_;
  uint64_t matches_ = 0;
  uint64_t next_item_ = 0;
  std::vector<std::string> items_;  // acknowledged
};

}  // namespace metastore::replica
