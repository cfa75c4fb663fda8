// The list of background jobs. Those that need only the replicated state come from
// Feature::AddJobs.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "engine/engine.h"
#include "machine/evict/node_state.h"
#include "machine/feature.h"

namespace metastore::replica::jobs {

// Tombstones are compacted after this pause in writes, or when they have waited this long.
inline constexpr int64_t kQuietNs = 3'000'000'000;
inline constexpr int64_t kMaxTombstoneAgeNs = 10'000'000'000;

struct JobOptions {
  engine::Engine* engine = nullptr;
  evict::NodeState* eviction = nullptr;
  evict::WriteFeed* writes = nullptr;  // for the choice of victims
  uint64_t seed = 0;
  uint64_t keys_per_share = 1000;
  // Expiry searches start over this often. That finds rows that were written with a time that had
  // already passed, such as that of a renamed hash with expired fields.
  int64_t rewind_interval_ns = 60'000'000'000;
};

std::unique_ptr<Job> MakeKeyExpiryJob(const JobOptions& options);
std::unique_ptr<Job> MakeFieldExpiryJob(const JobOptions& options);
std::unique_ptr<Job> MakeEvictionJob(const JobOptions& options);
std::unique_ptr<Job> MakeCompactionJob(const JobOptions& options);

inline std::vector<std::unique_ptr<Job>> MakeAllJobs(const JobOptions& options) {
  std::vector<std::unique_ptr<Job>> jobs;
  jobs.push_back(MakeKeyExpiryJob(options));
  jobs.push_back(MakeFieldExpiryJob(options));
  jobs.push_back(MakeEvictionJob(options));
  for (const auto& feature : Features()) feature->AddJobs(&jobs);
  jobs.push_back(MakeCompactionJob(options));
  return jobs;
}

}  // namespace metastore::replica::jobs
