// StepLimit: keeps the steps of a job to about kMaxStepReads reads from the disk, because other
// writes wait while a step is applied. It judges by what apply has read since the previous step.
#pragma once

#include <algorithm>
#include <cstdint>

namespace metastore::replica::jobs {

inline constexpr uint64_t kMaxStepReads = 1024;

class StepLimit {
 public:
  // The size of the next step, in any unit. `disk_reads` is that of Conditions.
  uint64_t Next(uint64_t wanted, uint64_t least, uint64_t disk_reads) const {
    if (disk_reads == 0) return wanted;
    // A small step says little about the data of a much larger one.
    constexpr uint64_t kMaxGrowth = 8;
    const uint64_t reads = std::max(disk_reads - reads_at_start_, kMaxStepReads / kMaxGrowth);
    return std::min(wanted, std::max(least, size_ * kMaxStepReads / reads));
  }
  void OnStep(uint64_t size, uint64_t disk_reads) {
    size_ = size;
    reads_at_start_ = disk_reads;
  }

 private:
  uint64_t size_ = 0;
  uint64_t reads_at_start_ = 0;
};

}  // namespace metastore::replica::jobs
