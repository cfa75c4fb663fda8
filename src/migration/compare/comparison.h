// Compares all databases and function libraries of two datasets, in both directions. A key that
// differs is read again before it is reported, since the two reads are not simultaneous.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "migration/compare/dataset.h"

namespace metastore::compare {

struct Totals {
  uint64_t keys = 0;
  uint64_t libraries = 0;
  uint64_t differences = 0;
};

struct Options {
  std::string pattern = "*";
  int64_t ttl_tolerance_ms = 1000;
  // Receives one printable line for each difference.
  std::function<void(const std::string&)> on_difference;
  std::function<void(const Totals&)> on_progress;
};

Result<Totals> Compare(Dataset* source, Dataset* target, const Options& options);

}  // namespace metastore::compare
