#include "features/backup/node/options.h"

namespace metastore::backup {
namespace {

using enum server::OptionType;
using server::kAny;
using server::kAtStart;
using server::kOwn;
using server::Range;

constexpr server::OptionSpec kRows[] = {
    {"backup-dir", kText, kOwn<&OptionValues::backup_dir>, "", kAny, kAtStart,
     "Directory for scheduled incremental backups, on another volume; empty disables them."},
    {"backup-interval", kInteger, kOwn<&OptionValues::backup_interval_s>, "3600",
     Range(1, 366 * 86400, "s"), kAtStart, "Time between scheduled backups."},
    {"backup-keep", kInteger, kOwn<&OptionValues::backup_keep>, "24", Range(1, 10000, "backups"),
     kAtStart, "Scheduled backups to keep; the log archive reaches back to the oldest of them."},
    {"backup-max-age", kInteger, kOwn<&OptionValues::backup_max_age_s>, "0",
     Range(0, 3660 * 86400, "s"), kAtStart,
     "Age beyond which scheduled backups are deleted, except the newest; 0 means no limit."},
    {"backup-rate", kMemory, kOwn<&OptionValues::backup_bytes_per_s>, "64mb",
     Range(0, INT64_MAX, "bytes/s"), kAtStart,
     "Bandwidth of a scheduled backup, and of all backup downloads together; 0 means no limit.",
     server::OptionTier::kAdvanced},
    {"log-archive", kBool, kOwn<&OptionValues::log_archive>, "no", kAny, kAtStart,
     "Copy committed log entries to backup-dir, for point-in-time recovery."},
    {"log-archive-interval", kInteger, kOwn<&OptionValues::log_archive_interval_ms>, "10000",
     Range(100, 3600000, "ms"), kAtStart,
     "Time between copies to the log archive; each one that has new entries adds a file.",
     server::OptionTier::kAdvanced},
    {"log-archive-backlog", kMemory, kOwn<&OptionValues::log_archive_backlog_bytes>, "1gb",
     Range(1 << 20, INT64_MAX, "bytes"), kAtStart,
     "Log to keep on the data disk for a failing archive; beyond it, the archive gets a gap.",
     server::OptionTier::kAdvanced},
};

std::string_view CheckTogether(const server::Settings& settings) {
  const auto& own = settings.Of<OptionValues>();
  return own.log_archive && own.backup_dir.empty() ? "log-archive needs backup-dir" : "";
}

}  // namespace

constinit const server::OptionGroup kOptionGroup = {"Backups", kRows, CheckTogether};

}  // namespace metastore::backup
