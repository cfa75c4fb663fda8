#include "features/backup/node/scheduler.h"

#include <algorithm>
#include <cstdlib>
#include <memory>

#include "base/log.h"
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

// These return the name of the sharded cluster, which is empty unless the node is in a shard.
std::string ShardedClusterOf(const Manifest& manifest) {
  const auto survey = shard_recovery::Survey::Decode(manifest.shard);
  return survey ? survey->map.cluster : std::string();
}

std::string ShardedClusterOf(const engine::Engine& engine) {
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(*engine.NewView(0));
  return map ? map->cluster : std::string();
}

// Gives up the oldest history for a new backup, unless even all of it would not be enough.
Status MakeRoom(const Node& node, const Repository& repository, const Manifest& manifest) {
  const Repository::Sizes sizes = repository.SizesFor(manifest);
  const uint64_t wanted =
      sizes.to_copy + (node.IsShortOfSpace(sizes.to_copy) ? node.Headroom() : 0);
  const auto free_bytes = [&node] { return node.free_bytes(node.options.directory); };
  if (free_bytes() >= wanted || free_bytes() + sizes.history < wanted) return Status::Ok();
  log::warn("deleting the oldest backups and log in {} to make room for a new backup",
            repository.path());
  for (bool has_more = true; has_more && free_bytes() < wanted;) {
    RETURN_IF_ERROR(repository.DropOldest(&has_more));
  }
  return Status::Ok();
}

}  // namespace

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
bool Scheduler::IsDue() const {
  return newest_ms_ == 0 || has_gap() ||
         std::abs(node_->clock->WallMs() - newest_ms_) >= node_->options.interval_ms ||
         newest_sharded_cluster_ != ShardedClusterOf(*node_->engine);
}

Status Scheduler::BackUpIfDue() {
  const uint64_t history_id = engine::ReadEntrySettings(*node_->engine->NewView(0)).history_id;
  if (history_id == 0) {
    return {Code::kUnavailable,
            "the cluster has committed no write with this version; start or upgrade all members"};
  }
  const Result<engine::Identity> identity = engine::DataDirectory::Peek(node_->data_directory);
  if (!identity.ok()) return identity.status();
  const Repository repository(node_->options.directory, *identity, history_id);
  const Result<Manifest> newest = repository.Newest();
  if (!newest.ok() && newest.code() != Code::kNotFound) return newest.status();
  if (newest.ok() && newest->identity.run > identity->run) return RolledBack(repository.path());
  newest_index_ = newest.ok() ? newest->index : 0;
  newest_ms_ = newest.ok() ? newest->taken_ms : 0;
  newest_sharded_cluster_ = newest.ok() ? ShardedClusterOf(*newest) : std::string();
  return IsDue() ? BackUp(repository) : Status::Ok();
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
  RETURN_IF_ERROR(AwaitReadBarrier());
  const Result<Backup> backup = TakeCheckpoint(node_->engine, node_->data_directory, taken_ms);
  if (!backup.ok()) return backup.status();
  if (backup->manifest.index < newest_index_) return RolledBack(repository.path());
  RETURN_IF_ERROR(MakeRoom(*node_, repository, backup->manifest));
  const uint64_t copied_before = copied_bytes_;
  const Status stored = repository.Store(*backup, [this](uint64_t bytes) {
    RETURN_IF_ERROR(node_->CheckSpaceFor(bytes));
    copied_bytes_ += bytes;
    return job_->Throttle(bytes, node_->options.bytes_per_second);
  });
  // After a failure this removes the partial copy, which may be what fills the volume.
  const Status pruned = repository.Prune(node_->options.keep, node_->options.interval_ms);
  RETURN_IF_ERROR(stored);
  newest_index_ = backup->manifest.index;
  newest_ms_ = taken_ms;
  newest_sharded_cluster_ = ShardedClusterOf(backup->manifest);
  log::info("stored a backup in {}: {}, of which {} new", repository.path(),
            backup->manifest.Describe(), FormatSize(copied_bytes_ - copied_before));
  return pruned;
}

}  // namespace metastore::backup
