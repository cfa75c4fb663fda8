#include "features/backup/node/scheduler.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdlib>
#include <memory>

#include "base/log.h"
#include "base/os/file_modes.h"
#include "base/text/operator_text.h"
#include "features/backup/node/checkpoint.h"
#include "features/backup/state/survey.h"

namespace metastore::backup {
namespace {

constexpr int64_t kSchedulePollNs = 100'000'000;
constexpr int64_t kBarrierPollNs = 5'000'000;
// The repository is read again this often, in case its volume was replaced or emptied.
constexpr int64_t kRescanNs = 10'000'000'000;
constexpr int64_t kMinRetryNs = 1'000'000'000;
constexpr int64_t kMaxRetryNs = 300'000'000'000;
// A start-up or an election raises no alarm.
constexpr int64_t kUnavailableGraceNs = 30'000'000'000;
// Limits the extra backups that a series of small moves causes.
constexpr int64_t kMinMoveBackupGapMs = 5000;
constexpr int64_t kVerifyIntervalMs = 86'400'000;
// Monitoring must get to see the alarm, however soon the next backup follows.
constexpr int64_t kMinDamageAlarmNs = 60'000'000'000;

std::optional<shards::ShardMap> ShardMapOf(const Manifest& manifest) {
  const auto survey = Survey::Decode(manifest.shard);
  return survey ? std::optional(survey->map) : std::nullopt;
}

bool HasPendingMoves(const shards::ShardMap& map) {
  return std::ranges::any_of(map.orders,
                             [&](const auto& order) { return !map.Pending(order).empty(); });
}

bool AreOnOneFileSystem(const std::string& first, const std::string& second) {
  struct stat a = {}, b = {};
  return ::stat(first.c_str(), &a) == 0 && ::stat(second.c_str(), &b) == 0 && a.st_dev == b.st_dev;
}

// Gives up the oldest history for a new backup, unless even all of it would not be enough. The
// newest backup still needs its log if the new one fails, so the new one first borrows from the
// headroom. Returns true if it has to replace the newest, to pay that back.
Result<bool> MakeRoom(const Node& node, const Repository& repository,
                      const Repository::Sizes& sizes) {
  const auto missing_bytes = [&](uint64_t borrowed_bytes) {
    const uint64_t needed = node.SpaceNeededFor(sizes.to_copy, borrowed_bytes);
    return needed - std::min(needed, node.free_bytes(node.options.directory));
  };
  if (const uint64_t bytes = missing_bytes(0); bytes == 0 || bytes > sizes.history) return false;
  log::warn("deleting the oldest backups and log in {} to make room for a new backup",
            repository.path());
  for (Result<bool> has_more = true; *has_more;) {
    has_more = repository.DropOldest();
    RETURN_IF_ERROR(has_more.status());
    if (missing_bytes(0) == 0) return false;
  }
  if (const uint64_t bytes = missing_bytes(node.lendable_bytes); bytes > 0) {
    log::warn("deleting {} of the newest archived log, without which no backup fits",
              FormatSize(bytes));
    RETURN_IF_ERROR(repository.DropNewestLog(bytes));
  }
  return true;
}

}  // namespace

size_t OwnershipOf(const std::optional<shards::ShardMap>& map) {
  if (!map) return 0;
  std::string ranges;
  for (const auto& [first, last, owner] : map->owners) {
    if (owner.shard == map->own) ranges += fmt::format("{}-{}@{} ", first, last, owner.epoch);
  }
  return std::hash<std::string>()(ranges);
}

void Scheduler::Run() {
  const int64_t max_retry_ns = std::min(kMaxRetryNs, node_->options.interval_ms * 1'000'000);
  int64_t retry_ns = 0;
  int64_t ready_ns = node_->clock->BootNs();
  while (job_->Sleep(std::max(kSchedulePollNs, retry_ns)).ok()) {
    if (!IsDue() && node_->clock->BootNs() - ready_ns < kRescanNs) continue;
    const Status status = BackUpIfDue();
    if (!job_->Sleep(0).ok()) return;
    if (status.code() == Code::kUnavailable) {
      if (node_->clock->BootNs() - ready_ns >= kUnavailableGraceNs) job_->Report(status);
      continue;
    }
    ready_ns = node_->clock->BootNs();
    job_->Report(status);
    retry_ns = status.ok() ? 0 : std::min(std::max(2 * retry_ns, kMinRetryNs), max_retry_ns);
  }
}

// A backup from the future, after the clock was corrected, must not suspend the schedule. A group
// that has become a shard needs a backup that says so, or a restore could not tell which one it is.
// After its moves it needs another, because the earlier ones lack the slots that have arrived.
bool Scheduler::IsDue() const {
  const int64_t age_ms = std::abs(node_->clock->WallMs() - newest_ms_);
  if (newest_ms_ == 0 || has_gap() || age_ms >= node_->options.interval_ms) return true;
  if (!damaged_files_.empty()) return true;
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(*node_->engine->NewView(0));
  if (newest_sharded_cluster_ != (map ? map->cluster : "")) return true;
  return map && age_ms >= kMinMoveBackupGapMs && newest_ownership_ != OwnershipOf(map) &&
         !HasPendingMoves(*map);
}

void Scheduler::NoteNewest(const Manifest& manifest) {
  const std::optional<shards::ShardMap> map = ShardMapOf(manifest);
  newest_sharded_cluster_ = map ? map->cluster : "";
  newest_ownership_ = OwnershipOf(map);
  newest_index_ = manifest.index;
  newest_ms_ = manifest.taken_ms;
  is_on_data_disk_ = AreOnOneFileSystem(node_->options.directory, node_->data_directory);
}

Status Scheduler::BackUpIfDue() {
  const uint64_t history_id = engine::ReadEntrySettings(*node_->engine->NewView(0)).history_id;
  if (history_id == 0) {
    return {Code::kUnavailable,
            "the cluster has committed no write yet; start a majority of its members"};
  }
  const Result<engine::Identity> identity = ReadOwnIdentity(node_->data_directory);
  if (!identity.ok()) return identity.status();
  const Repository repository(node_->options.directory, *identity, history_id);
  os::MakePrivate(repository.path());
  const Result<Manifest> newest = repository.Newest();
  if (!newest.ok() && newest.code() != Code::kNotFound) return newest.status();
  if (newest.ok() && newest->identity.run > identity->run) return RolledBack(repository.path());
  NoteNewest(newest.ok() ? *newest : Manifest());
  struct stat mark = {};
  uploaded_s_ = ::stat(repository.uploaded_mark().c_str(), &mark) == 0 ? mark.st_mtime : 0;
  if (!IsDue() &&
      (verified_ms_ == 0 || std::abs(node_->clock->WallMs() - verified_ms_) >= kVerifyIntervalMs)) {
    VerifyNewest(repository, *newest);
  }
  return IsDue() ? BackUp(repository) : Status::Ok();
}

Repository::Audit Scheduler::MakeAudit() {
  return {[this](uint64_t bytes) { return job_->Throttle(bytes, node_->options.bytes_per_second); },
          [this](const Manifest::File& file, const Status& cause) {
            verified_ms_ = 0;
            damaged_files_.insert(file.name);
            NoteDamage(cause);
          }};
}

void Scheduler::NoteDamage(const Status& cause) {
  log::error("a stored backup is damaged: {}", cause.message());
  damage_found_ns_ = node_->clock->BootNs();
  found_damage_ = true;
}

void Scheduler::NoteVerified(const Repository& repository, int64_t began_ns) {
  const Result<std::vector<std::string>> manifests = repository.Manifests();
  for (size_t i = 0; manifests.ok() && i < manifests->size(); ++i) {
    const Status opened = OpenStoredBackup((*manifests)[i]).status();
    if (opened.code() == Code::kCorruption) NoteDamage(opened);
  }
  damaged_files_.clear();
  verified_ms_ = node_->clock->WallMs();
  if (began_ns - damage_found_ns_ >= kMinDamageAlarmNs) found_damage_ = false;
}

void Scheduler::VerifyNewest(const Repository& repository, const Manifest& newest) {
  const int64_t began_ns = node_->clock->BootNs();
  Repository::Audit audit = MakeAudit();
  audit.pace = [this, pace = audit.pace](uint64_t bytes) {
    return IsDue() ? Status(Code::kBusy, "a backup is due") : pace(bytes);
  };
  for (const Manifest::File& file : newest.files) {
    const Result<bool> is_intact = repository.IsIntact(file, audit);
    if (!is_intact.ok() || !*is_intact) return;
  }
  NoteVerified(repository, began_ns);
}

Status Scheduler::AwaitReadBarrier() {
  enum class Answer { kNone, kGranted, kRefused };
  // Shared because the answer may come after the job was cancelled.
  const auto answer = std::make_shared<std::atomic<Answer>>(Answer::kNone);
  node_->read_barrier(
      [answer](bool granted) { *answer = granted ? Answer::kGranted : Answer::kRefused; });
  while (*answer == Answer::kNone) RETURN_IF_ERROR(job_->Sleep(kBarrierPollNs));
  if (*answer == Answer::kGranted) return Status::Ok();
  return {Code::kUnavailable,
          "this node has no quorum or is still catching up, so its data may be stale"};
}

Status Scheduler::BackUp(const Repository& repository) {
  const int64_t taken_ms = node_->clock->WallMs();
  const int64_t began_ns = node_->clock->BootNs();
  RETURN_IF_ERROR(AwaitReadBarrier());
  const Result<Backup> backup = TakeCheckpoint(node_->engine, node_->data_directory, taken_ms);
  if (!backup.ok()) return backup.status();
  if (backup->manifest.index < newest_index_) return RolledBack(repository.path());
  const Result<bool> replaces =
      MakeRoom(*node_, repository, repository.SizesFor(backup->manifest, damaged_files_));
  RETURN_IF_ERROR(replaces.status());
  const uint64_t copied_before = copied_bytes_;
  const auto admit = [&](uint64_t bytes) {
    RETURN_IF_ERROR(node_->CheckSpaceFor(bytes, *replaces ? node_->lendable_bytes : 0));
    copied_bytes_ += bytes;
    return job_->Throttle(bytes, node_->options.bytes_per_second);
  };
  const Status stored = repository.Store(*backup, admit, MakeAudit());
  // After a failure this removes the partial copy, which may be what fills the volume.
  const Options& options = node_->options;
  const Status pruned =
      repository.Prune(*replaces ? 1 : options.keep, options.interval_ms,
                       options.max_age_ms == 0 ? INT64_MIN : taken_ms - options.max_age_ms);
  RETURN_IF_ERROR(stored);
  NoteVerified(repository, began_ns);
  NoteNewest(backup->manifest);
  log::info("stored a backup in {}: {}, of which {} new", repository.path(),
            backup->manifest.Describe(), FormatSize(copied_bytes_ - copied_before));
  return pruned;
}

}  // namespace metastore::backup
