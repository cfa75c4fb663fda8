#include "features/backup/node/backup_service.h"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <utility>

#include "base/last_words.h"
#include "base/log.h"
#include "base/text/operator_text.h"
#include "commands/core/errors.h"
#include "disk/file.h"
#include "features/backup/node/checkpoint.h"
#include "replica/roles/disk_room.h"
#include "resp/writer.h"

namespace metastore::backup {
namespace {

// The log's current and spare files.
constexpr uint64_t kLogFilesBytes = 256 << 20;
// What the archive's backlog, or a backup in progress, may hold on a disk that is short of space.
constexpr uint64_t kMaxHeldWhenShortBytes = 16 << 20;
constexpr int64_t kHoldPollNs = 100'000'000;
constexpr std::chrono::seconds kStopTimeout(5);

// The free space that backups leave on the data disk. The node's own use swings as its log grows
// and is truncated, and must not reach the reserve because backups took the space at a low point.
uint64_t HeadroomBytes(const BackupServiceOptions& options) {
  return 2 * options.disk_reserve_bytes + options.log_flush_bytes + kLogFilesBytes;
}

void WarnIfFailed(const Status& status) {
  if (!status.ok()) log::warn("cannot remove an incomplete backup: {}", status.message());
}

}  // namespace

BackupService::BackupService(BackupServiceOptions options, const Clock* clock)
    : options_(std::move(options)),
      worker_(options_.host.worker),
      node_{.options = options_.backup,
            .data_directory = options_.directory,
            .engine = options_.host.engine,
            .log = options_.host.log,
            .clock = clock,
            .headroom_bytes = HeadroomBytes(options_),
            .log_files_bytes = kLogFilesBytes,
            .lendable_bytes = options_.disk_reserve_bytes,
            .free_bytes = replica::FreeDiskBytes,
            .read_barrier = options_.host.read_barrier},
      saves_(options_.directory, options_.backup.directory, node_.engine, clock,
             options_.host.changes, options_.disk_reserve_bytes) {}

void BackupService::Start() {
  saves_.Tidy();
  download_job_.Start([this] { downloads_.Run(); });
  if (!options_.backup.directory.empty()) schedule_job_.Start([this] { scheduler_.Run(); });
  if (options_.backup.archives_log) archive_job_.Start([this] { archiver_.Run(); });
}

void BackupService::Stop() {
  const auto jobs = {&download_job_, &schedule_job_, &archive_job_};
  for (Job* job : jobs) job->Cancel();
  downloads_.Close();
  saves_.Stop();
  const auto deadline = std::chrono::steady_clock::now() + kStopTimeout;
  for (Job* job : jobs) {
    if (job->Join(deadline)) continue;
    EndProcess(EXIT_SUCCESS,
               "stopped without waiting for a backup or the log archive; no data is lost, and "
               "archiving resumes at the next start");
  }
}

bool BackupService::StartSave(replica::Backups::Done done) {
  if (!saves_.Begin(std::move(done))) return false;
  options_.host.read_barrier([this](bool granted) { saves_.Write(granted); });
  return true;
}

void BackupService::SubmitSave(replica::Lane lane, uint64_t ticket) {
  const auto answer = [this, lane, ticket](const Status& status) {
    std::string encoded;
    resp::Writer reply(&encoded, 2);
    if (status.ok()) {
      reply.Ok();
    } else {
      commands::WriteError(status, reply);
    }
    options_.replica->Reply(lane, ticket, encoded);
  };
  if (!StartSave(answer)) answer(commands::errors::SaveInProgress());
}

void BackupService::BeginDownload(replica::Lane lane, uint64_t ticket, Downloads::Owner owner) {
  downloads_.Begin(owner, ReplyWithPiece(lane, ticket));
}

void BackupService::ContinueDownload(replica::Lane lane, uint64_t ticket, Downloads::Owner owner) {
  downloads_.Continue(owner, ReplyWithPiece(lane, ticket));
}

Downloads::Done BackupService::ReplyWithPiece(replica::Lane lane, uint64_t ticket) {
  return [this, lane, ticket](const Result<std::string>& piece) {
    std::string encoded;
    resp::Writer reply(&encoded, 2);
    if (piece.ok()) {
      reply.Bulk(*piece);
    } else {
      commands::WriteError(piece.status(), reply);
    }
    options_.replica->Reply(lane, ticket, encoded);
  };
}

raft::Index BackupService::HoldLog(raft::Position flushed) {
  flushed_ = flushed;
  kept_after_ = KeepLogAfter();
  return kept_after_;
}

// The next flush may never come: a full disk refuses the writes that would cause it.
std::optional<raft::Position> BackupService::PollLogHold(int64_t now_ns) {
  if (now_ns - polled_ns_ < kHoldPollNs) return std::nullopt;
  polled_ns_ = now_ns;
  if (KeepLogAfter() > kept_after_ && kept_after_ < flushed_.index) return flushed_;
  return std::nullopt;
}

raft::Index BackupService::KeepLogAfter() {
  if (!options_.backup.archives_log) return UINT64_MAX;
  const raft::Index archived = archiver_.archived();
  const uint64_t backlog = options_.host.log_bytes_after(archived);
  uint64_t limit = options_.backup.max_backlog_bytes;
  if (is_short_of_space_) limit = std::min(limit, kMaxHeldWhenShortBytes);
  // A long interval alone must neither cause a gap nor keep a damaged log from healing.
  if (backlog >= std::min(limit / 4, kSegmentBytes) || node_.log->DamagedThrough() > archived) {
    archiver_.Hurry();
  }
  return backlog > limit ? UINT64_MAX : archived;
}

void BackupService::WatchDisk() {
  is_short_of_space_ = node_.IsShortOfSpace();
  if (worker_->disk_nearly_full()) {
    WarnIfFailed(DropStagedCheckpoints(options_.directory, kMaxHeldWhenShortBytes));
  }
  held_bytes_ = HeldBytes(saves_.checkpoint(), options_.directory);
  const bool fills = SaveFillsDisk();
  if (fills && !warned_of_held_space_) log::warn("{}", HeldSpaceMessage());
  warned_of_held_space_ = fills;
}

std::string BackupService::HeldSpaceMessage() const {
  return "The disk is nearly full, and the last SAVE holds " + FormatSize(held_bytes_) +
         " that the node no longer uses. Remove " +
         PathOf(options_.directory, engine::Part::kSave) + " or run SAVE again.";
}

BackupInfo BackupService::Summary() const {
  BackupInfo info = saves_.info();
  info.held_bytes = held_bytes_;
  info.downloads = downloads_.size();
  info.scheduled_ms = scheduler_.newest_ms();
  info.verified_ms = scheduler_.verified_ms();
  info.scheduled_copied_bytes = scheduler_.copied_bytes();
  info.scheduled_ownership = scheduler_.newest_ownership();
  info.is_on_data_disk = scheduler_.is_on_data_disk();
  info.uploaded_s = scheduler_.uploaded_s();
  info.archives_log = options_.backup.archives_log;
  info.archived_index = archiver_.archived();
  if (SaveFillsDisk()) info.alarms.push_back({"backup_holds_space", HeldSpaceMessage()});
  if (const std::string problem = schedule_job_.problem(); !problem.empty()) {
    info.scheduled_failed = true;
    info.alarms.push_back({"scheduled_backup_failed", "The scheduled backup failed: " + problem});
  }
  if (scheduler_.found_damage()) {
    info.alarms.push_back(
        {"backup_damaged",
         "A file in backup-dir was damaged or missing; the log names it. The node "
         "replaces it with a new backup. Check that volume, and run metaStore "
         "check --from to see whether older backups are affected."});
  }
  if (const std::string problem = archive_job_.problem(); !problem.empty()) {
    info.archive_failed = true;
    info.alarms.push_back({"log_archive_failed", "The log archive is failing: " + problem});
  }
  if (scheduler_.has_gap()) {
    info.archive_failed = true;
    info.alarms.push_back({"log_archive_gap",
                           "The log archive lacks entries after the newest backup. Later writes "
                           "cannot be restored until the node completes another one."});
  }
  return info;
}

}  // namespace metastore::backup
