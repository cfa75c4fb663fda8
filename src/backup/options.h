// The options backup-* and log-archive*; config/options.cc describes them.
#pragma once

#include <cstdint>
#include <string>

namespace metastore::backup {

struct Options {
  std::string directory;
  int64_t interval_ms = 0;
  size_t keep = 1;
  uint64_t bytes_per_second = 0;
  bool archives_log = false;
  int64_t archive_interval_ms = 0;
  uint64_t max_backlog_bytes = 0;
};

}  // namespace metastore::backup
