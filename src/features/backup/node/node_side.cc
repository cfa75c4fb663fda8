#include "features/backup/node/node_side.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>

#include "base/os/files.h"
#include "config/config.h"
#include "config/loader.h"
#include "features/backup/node/backup_service.h"
#include "features/backup/node/options.h"
#include "replica/threaded_replica.h"
#include "server/node/server.h"

namespace metastore::backup {
namespace {

Options OptionsOf(const server::Settings& settings) {
  const auto& own = settings.Of<OptionValues>();
  return {.directory = own.backup_dir,
          .interval_ms = own.backup_interval_s * 1000,
          .keep = static_cast<size_t>(own.backup_keep),
          .max_age_ms = own.backup_max_age_s * 1000,
          .bytes_per_second = static_cast<uint64_t>(own.backup_bytes_per_s),
          .archives_log = own.log_archive,
          .archive_interval_ms = own.log_archive_interval_ms,
          .max_backlog_bytes = static_cast<uint64_t>(own.log_archive_backlog_bytes)};
}

class Service final : public server::NodeService {
 public:
  Service(const server::NodeParts& parts, const server::Settings& settings)
      : backups_({.backup = OptionsOf(settings),
                  .directory = settings.data_dir,
                  .disk_reserve_bytes = static_cast<uint64_t>(settings.disk_reserve_bytes),
                  .log_flush_bytes = static_cast<uint64_t>(settings.log_flush_bytes),
                  .host = parts.replica.MakePartHost(),
                  .replica = &parts.replica},
                 &parts.server.clock()) {
    parts.replica.AddPart(&backups_);
    parts.server.Provide<BackupControl>(&backups_);
    parts.server.saved_copy_bytes = [this] { return backups_.Summary().held_bytes; };
  }

 private:
  BackupService backups_;
};

void AddFields(const BackupInfo& info, int64_t now_ms, server::Report* out) {
  out->Field("rdb_changes_since_last_save", info.changes_since);
  out->Field("rdb_bgsave_in_progress", info.started_ms != 0 ? 1 : 0);
  out->Field("rdb_last_save_time", info.last_ms / 1000);
  out->Field("rdb_last_bgsave_status", info.last_failed ? "err" : "ok");
  out->Field("rdb_last_bgsave_time_sec", info.last_took_ms < 0 ? -1 : info.last_took_ms / 1000);
  out->Field("rdb_current_bgsave_time_sec",
             info.started_ms == 0 ? -1 : (now_ms - info.started_ms) / 1000);
  out->Field("backup_held_bytes", info.held_bytes)
      .Gauge("Disk space that only the last SAVE uses.");
  out->Field("backup_downloads", info.downloads);
  out->Field("scheduled_backup_last_time", info.scheduled_ms / 1000);
  out->Field("scheduled_backup_verified_time", info.verified_ms / 1000)
      .Gauge("When the newest scheduled backup was last verified; 0: not yet.",
             "backup_verified_timestamp_seconds");
  out->Field("scheduled_backup_status", info.scheduled_failed ? "err" : "ok");
  out->Field("scheduled_backup_copied_bytes", info.scheduled_copied_bytes);
  out->Field("log_archive_enabled", info.archives_log ? 1 : 0);
  out->Field("log_archive_status", info.archive_failed ? "err" : "ok");
  out->Field("log_archive_index", info.archived_index).Gauge("Last entry in the log archive.");
}

// A job from the time of Redis sends BGSAVE and then copies the RDB file, which nothing renews.
void AddStaleRdbAlarm(const server::Config& config, int64_t saved_ms, server::Report* report) {
  const server::Loaded& loaded = config.loaded();
  std::vector<std::filesystem::path> places = {config.settings()->data_dir};
  if (loaded.dialect == server::Dialect::kRedis) places.emplace_back(loaded.redis_dir);
  for (const std::filesystem::path& place : places) {
    const std::string path = place / loaded.dbfilename;
    struct stat file = {};
    if (::stat(path.c_str(), &file) != 0 || !S_ISREG(file.st_mode)) continue;
    if (os::ModifiedNs(file) / 1'000'000 >= saved_ms) continue;
    return report->alarms.push_back(
        {"stale_rdb_file", "SAVE and BGSAVE do not write " + path +
                               ", so a job that copies it gets old data. Change that job "
                               "(docs/operating/migration.md), and move the file away."});
  }
}

}  // namespace

std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts) {
  return std::make_unique<Service>(parts, *parts.server.config().settings());
}

void Describe(server::Server& server, server::Report* report) {
  const BackupControl* backups = server.Find<BackupControl>();
  if (backups == nullptr) return;
  const BackupInfo info = backups->Summary();
  const int64_t now_ms = server.clock().WallMs();
  if (report->Begin("persistence")) AddFields(info, now_ms, report);
  if (!report->Begin("diagnosis")) return;
  if (info.scheduled_ms != 0) {
    report->Field("backup_age_s", std::max<int64_t>(0, now_ms / 1000 - info.scheduled_ms / 1000));
    if (info.verified_ms != 0) {
      report->Field("backup_verified_age_s",
                    std::max<int64_t>(0, now_ms - info.verified_ms) / 1000);
    }
    const size_t ownership = OwnershipOf(shards::ReadShardMap(*server.replica().NewView()));
    report->Field("backup_precedes_move", ownership != info.scheduled_ownership ? 1 : 0);
    report->Field("backup_on_data_disk", info.is_on_data_disk ? 1 : 0);
    if (info.uploaded_s != 0) report->Field("backup_upload_age_s", now_ms / 1000 - info.uploaded_s);
  }

  const int64_t newest_s = std::max(info.stored_ms, info.scheduled_ms) / 1000;
  server::Metrics& metrics = report->metrics;
  metrics.Gauge("last_backup_timestamp_seconds", "Time of the last successful backup; 0: none.",
                static_cast<uint64_t>(newest_s));
  metrics.Gauge("last_backup_failed", "1 if the last backup attempt failed.",
                info.last_failed || info.scheduled_failed);
  metrics.Gauge("log_archive_failed", "1 while new writes are not restorable from the log archive.",
                info.archive_failed);

  std::string age = newest_s == 0 ? "none" : server::Period(now_ms / 1000 - newest_s) + " ago";
  if (info.started_ms != 0) age = "in progress";
  report->tables.push_back(
      {.id = "disk", .title = {}, .rows = {server::Row{{"Last backup"}, {age}}}});
  if (info.last_failed) {
    report->alarms.push_back(
        {"backup_failed",
         "The last backup failed. Fix the cause given in the log and run BGSAVE."});
  }
  if (const int64_t saved_ms = info.asked_ms != 0 ? info.asked_ms : info.stored_ms; saved_ms != 0) {
    AddStaleRdbAlarm(server.config(), saved_ms, report);
  }
  report->alarms.insert(report->alarms.end(), info.alarms.begin(), info.alarms.end());
}

}  // namespace metastore::backup
