// The options for scheduled backups and the log archive.
#pragma once

#include <cstdint>
#include <string>

#include "config/options.h"

namespace metastore::backup {

struct OptionValues {
  std::string backup_dir;  // empty: neither
  int64_t backup_interval_s = 0;
  int64_t backup_keep = 0;
  int64_t backup_max_age_s = 0;
  int64_t backup_bytes_per_s = 0;
  bool log_archive = false;
  int64_t log_archive_interval_ms = 0;
  int64_t log_archive_backlog_bytes = 0;
};

extern const server::OptionGroup kOptionGroup;

}  // namespace metastore::backup
