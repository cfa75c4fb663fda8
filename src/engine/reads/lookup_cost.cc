#include "engine/reads/lookup_cost.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "engine/reads/disk_wait.h"

namespace metastore::engine {
namespace {

// Lookups that are served from memory must not contend for a cache line.
constexpr uint64_t kLookupsPerReport = 64;

constinit std::atomic<uint64_t> total_lookups = 0, total_read_bytes = 0, total_excess_bytes = 0;
constinit thread_local uint64_t unreported_lookups = 0;

}  // namespace

LookupCost TotalLookupCost() { return {total_lookups, total_read_bytes, total_excess_bytes}; }

void LookupMeter::Count(size_t found_bytes) const {
  const ReadAttempt* attempt = ReadAttempt::current();
  if (attempt == nullptr || !attempt->refused()) ++unreported_lookups;
  const uint64_t bytes = bytes_of_thread_ - bytes_before_;
  if (bytes == 0 && unreported_lookups < kLookupsPerReport) return;
  total_lookups += std::exchange(unreported_lookups, 0);
  total_read_bytes += bytes;
  total_excess_bytes += bytes - std::min<uint64_t>(bytes, found_bytes);
}

}  // namespace metastore::engine
