// Compares all databases and function libraries of two datasets, in both directions. A key that
// differs is read again before it is reported, since the two reads are not simultaneous.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "features/migration/cli/compare/dataset.h"

namespace metastore::migration {

struct Totals {
  uint64_t keys = 0;
  uint64_t libraries = 0;
  uint64_t differences = 0;
};

using KeysByDatabase = std::map<uint64_t, Dataset::Keys>;

struct CompareOptions {
  std::string pattern = "*";
  int64_t ttl_tolerance_ms = 1000;
  // Receives one printable line for each difference.
  std::function<void(const std::string&)> on_difference;
  std::function<void(const Totals&)> on_progress;
  // The rest is optional. These keys are compared instead of all that match the pattern.
  const KeysByDatabase* only_keys = nullptr;
  std::function<void(uint64_t db, const std::string& key)> on_different_key;
  // Gets a line for each key that the target lacks and cannot store, which is then no difference.
  std::function<void(const std::string&)> on_unsupported;
  // Called before each batch of keys. A failure ends the comparison.
  std::function<Status()> check;
};

Result<Totals> Compare(Dataset* source, Dataset* target, const CompareOptions& options);

}  // namespace metastore::migration
