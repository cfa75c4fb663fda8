// Shows the keys of a database as a tree of prefixes, the largest first.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "features/space/cli/sample.h"

namespace metastore::space {

struct Totals {
  double keys = 0;
  double bytes = 0;
  double with_ttl = 0;
};

struct Database {
  Totals exact;
  std::vector<SampledKey> sample;
  bool is_estimate = false;
};

struct TreeOptions {
  std::string separators = ":";
  int64_t depth = 3;
};

void PrintHeading();
void PrintTree(int db, Database database, const TreeOptions& options);

}  // namespace metastore::space
