#include "features/backup/node/backup.h"

#include <sys/stat.h>

#include <filesystem>
#include <utility>

#include "base/log.h"
#include "commands/core/errors.h"
#include "disk/damage.h"
#include "disk/data_directory.h"
#include "disk/file.h"
#include "disk/stream_files.h"
#include "engine/checkpoint_record.h"
#include "engine/generation.h"
#include "features/backup/node/checkpoint.h"
#include "replica/roles/disk_room.h"
#include "resp/refusal.h"

namespace metastore::replica {
namespace {

constexpr uint64_t kGeneration = 1;
constexpr std::string_view kCancelled = "ERR the backup was cancelled";

// A folder that also holds foreign files may be a copy that somebody keeps, so it stays whole.
Status RemoveSave(const std::string& folder) {
  RETURN_IF_ERROR(CheckOwn(folder, engine::Shape::kSave));
  return RemoveOwn(folder, engine::Shape::kSave);
}

// It compares only the texts, because the volume of backup-dir may hang. Behind a link, the
// scheduled backups are safe as foreign files.
bool IsWithin(const std::string& path, const std::string& folder) {
  const auto normal = [](const std::string& text) {
    std::error_code error;
    return std::filesystem::absolute(text + "/", error).lexically_normal().string();
  };
  return !path.empty() && normal(path).starts_with(normal(folder));
}

}  // namespace

Backups::Backups(std::string data_directory, std::string backup_dir, engine::Engine* engine,
                 const Clock* clock, std::function<uint64_t()> changes, uint64_t reserve_bytes)
    : data_directory_(std::move(data_directory)),
      backup_dir_(std::move(backup_dir)),
      reserve_bytes_(reserve_bytes),
      engine_(engine),
      clock_(clock),
      changes_(std::move(changes)) {
  info_.last_ms = clock->WallMs();
}

bool Backups::Begin(Done done) {
  MutexLock lock(mutex_);
  if (info_.started_ms != 0) return false;
  info_.asked_ms = info_.started_ms = clock_->WallMs();
  done_ = std::move(done);
  may_cancel_ = true;
  return true;
}

bool Backups::Cancel() {
  MutexLock lock(mutex_);
  return std::exchange(may_cancel_, false);
}

void Backups::Stop() {
  Cancel();
  thread_.Stop();
}

Status Backups::FailIfCancelled() const {
  MutexLock lock(mutex_);
  return may_cancel_ ? Status::Ok() : commands::errors::Custom(kCancelled);
}

std::string Backups::checkpoint() const {
  return PathOf(backup_, engine::Part::kState) + "/" + engine::GenerationName(kGeneration);
}

void Backups::Write(bool may_read) {
  thread_.Run([this, may_read, changes = changes_()] {
    const Status written = may_read ? WriteFiles() : resp::kBackupTimedOut.ToStatus();
    if (!written.ok()) {
      log::warn("the backup failed: {}", written.message());
      // Its hard links would keep deleted data on disk.
      const Status removed = RemoveSave(fresh_);
      if (!removed.ok()) log::warn("cannot remove an incomplete backup: {}", removed.message());
    }
    Done done;
    {
      MutexLock lock(mutex_);
      const int64_t now_ms = clock_->WallMs();
      if (written.message() != kCancelled) info_.last_failed = !written.ok();
      may_cancel_ = false;
      info_.last_took_ms = now_ms - info_.started_ms;
      if (written.ok()) {
        info_.stored_ms = info_.last_ms = now_ms;
        saved_changes_ = changes;
      }
      info_.started_ms = 0;
      done = std::exchange(done_, nullptr);
    }
    done(written);
  });
}

backup::BackupInfo Backups::info() const {
  MutexLock lock(mutex_);
  backup::BackupInfo info = info_;
  info.changes_since = changes_() - saved_changes_;
  return info;
}

void Backups::Tidy() {
  thread_.Run([this] {
    Status status = CheckFolders();
    if (!status.ok()) log::warn("SAVE and BGSAVE will fail: {}", status.message());
    const auto is_save = [](const std::string& folder) {
      return Exists(PathOf(folder, engine::Part::kState)) &&
             CheckOwn(folder, engine::Shape::kSave).ok();
    };
    status = is_save(fresh_) ? RemoveSave(fresh_) : Status::Ok();
    if (status.ok() && is_save(old_)) {
      status = is_save(backup_) ? RemoveSave(old_) : engine::Rename(old_, backup_);
    }
    if (!status.ok()) log::warn("cannot remove an incomplete backup: {}", status.message());
    struct stat file = {};
    if (::stat((PathOf(backup_, engine::Part::kState) + "/CURRENT").c_str(), &file) != 0) return;
    MutexLock lock(mutex_);
    info_.stored_ms = int64_t{file.st_mtime} * 1000;
  });
}

Status Backups::CheckFolders() const {
  for (const std::string& folder : {backup_, fresh_, old_}) {
    if (IsWithin(backup_dir_, folder)) {
      return Status::InvalidArgument("backup-dir is in " + folder +
                                     ", which SAVE replaces; move it to another volume");
    }
    RETURN_IF_ERROR(CheckOwn(folder, engine::Shape::kSave));
  }
  return Status::Ok();
}

// At one moment neither is called `backup`: see Tidy.
Status Backups::WriteFiles() {
  const std::string db = PathOf(fresh_, engine::Part::kState);
  RETURN_IF_ERROR(CheckFolders());
  RETURN_IF_ERROR(RemoveSave(fresh_));
  // Between volumes the files are copied instead of linked.
  const engine::EngineStats stats = engine_->Stats();
  if (engine::IsElsewhere(PathOf(data_directory_, engine::Part::kState)) &&
      FreeDiskBytes(data_directory_) < stats.sst_bytes + stats.blob_bytes + reserve_bytes_) {
    return {Code::kNoSpace,
            "the volume of " + data_directory_ + " has no space for a copy of the state"};
  }
  RETURN_IF_ERROR(engine::CreateDirectories(db));
  const std::string checkpoint = db + "/" + engine::GenerationName(kGeneration);
  RETURN_IF_ERROR(engine::Damage::OfProcess().VerifyState([&] {
    RETURN_IF_ERROR(RemoveOwn(checkpoint, engine::Shape::kDatabase));
    RETURN_IF_ERROR(engine_->Checkpoint(checkpoint));
    return engine::VerifyCheckpoint(
        checkpoint, {}, {.pace = [this](uint64_t /*bytes*/) { return FailIfCancelled(); }});
  }));
  RETURN_IF_ERROR(backup::ReadOwnIdentity(data_directory_).status());
  RETURN_IF_ERROR(
      engine::WriteFileAtomically(db + "/CURRENT", engine::GenerationName(kGeneration) + "\n"));
  RETURN_IF_ERROR(engine::DataDirectory::MarkBackup(data_directory_, fresh_));
  RETURN_IF_ERROR(CheckFolders());
  {
    MutexLock lock(mutex_);
    if (!std::exchange(may_cancel_, false)) return commands::errors::Custom(kCancelled);
  }
  if (engine::ListDirectory(backup_).ok()) {
    RETURN_IF_ERROR(RemoveSave(old_));  // which may have failed the last time
    RETURN_IF_ERROR(engine::Rename(backup_, old_));
  }
  RETURN_IF_ERROR(engine::Rename(fresh_, backup_));
  RETURN_IF_ERROR(engine::SyncDirectory(data_directory_));
  return RemoveSave(old_);
}

}  // namespace metastore::replica
