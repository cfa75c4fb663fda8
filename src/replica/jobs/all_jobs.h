// The list of background jobs. Those of features come from Feature::AddJobs.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "engine/engine.h"
#include "machine/feature.h"

namespace metastore::replica::jobs {

// Tombstones are compacted after this pause in writes, or when they have waited this long.
inline constexpr int64_t kQuietNs = 3'000'000'000;
inline constexpr int64_t kMaxTombstoneAgeNs = 10'000'000'000;

std::unique_ptr<Job> MakeKeyExpiryJob(const JobOptions& options);
std::unique_ptr<Job> MakeFieldExpiryJob(const JobOptions& options);
std::unique_ptr<Job> MakeCompactionJob(const JobOptions& options);

inline std::vector<std::unique_ptr<Job>> MakeAllJobs(const JobOptions& options) {
  std::vector<std::unique_ptr<Job>> jobs;
  jobs.push_back(MakeKeyExpiryJob(options));
  jobs.push_back(MakeFieldExpiryJob(options));
  for (const auto& feature : Features()) feature->AddJobs(options, &jobs);
  jobs.push_back(MakeCompactionJob(options));
  return jobs;
}

}  // namespace metastore::replica::jobs
