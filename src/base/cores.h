// How many processor cores the process may use.
#pragma once

#include <algorithm>
#include <cstdint>
#include <fstream>
#include <string>

#include "base/os/pages.h"
#include "base/os/thread.h"

namespace metastore {

// The smallest CPU quota, rounded up to cores, of the cgroups that the file `groups` names and of
// their ancestors. Both cgroup versions are read. INT64_MAX: there is no quota.
inline int64_t CoresOfGroups(const std::string& groups, const std::string& mounted) {
  int64_t cores = INT64_MAX;
  std::ifstream lines(groups);
  for (std::string line; std::getline(lines, line);) {
    const size_t names = line.find(':') + 1, path = line.find(":/", names);
    if (path == std::string::npos) continue;
    const std::string controllers = "," + line.substr(names, path - names) + ",";
    for (std::string group = line.substr(path + 1) + "/"; !group.empty();) {
      group.resize(group.rfind('/'));
      int64_t quota = 0, period = 0;
      if (controllers == ",,") {
        std::ifstream(mounted + group + "/cpu.max") >> quota >> period;
      } else if (controllers.find(",cpu,") != std::string::npos) {
        std::ifstream(mounted + "/cpu" + group + "/cpu.cfs_quota_us") >> quota;
        std::ifstream(mounted + "/cpu" + group + "/cpu.cfs_period_us") >> period;
      }
      if (quota > 0 && period > 0) cores = std::min(cores, (quota + period - 1) / period);
    }
  }
  return cores;
}

inline int64_t AvailableCores() {
  return std::min(os::AllowedCores(), CoresOfGroups(os::kOwnGroupsFile, os::kGroupsDirectory));
}

// The other half is for apply, the log and compactions.
inline int64_t IoThreadsFor(int64_t cores) { return std::clamp<int64_t>(cores / 2, 1, 8); }

}  // namespace metastore
