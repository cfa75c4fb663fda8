// The file REPAIRS, which holds the times of a node's recent repairs in Unix seconds.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "base/status.h"

namespace metastore::engine {

class RepairRecord {
 public:
  // A file that is missing or unreadable counts as empty.
  explicit RepairRecord(std::string data_directory);

  int64_t CountLastDay(int64_t now_s) const;
  bool Has(int64_t time_s) const { return std::ranges::count(times_s_, time_s) > 0; }
  // Adds a repair to the file, and drops those that no longer count.
  Status Add(int64_t now_s);

 private:
  const std::string directory_;
  std::vector<int64_t> times_s_;
};

}  // namespace metastore::engine
