#include "features/backup/cli/download_shards.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <future>
#include <utility>
#include <vector>

#include "disk/file.h"
#include "disk/stream_files.h"
#include "features/backup/cli/download.h"
#include "features/backup/cli/surveyed_shard.h"
#include "features/backup/node/shard_set.h"

namespace metastore::backup {
namespace {

// The checkpoints fit unless the hold has expired, or a shard was added meanwhile.
constexpr int kMaxAttempts = 3;

// One shard's download. It waits between its checkpoint and its data for the verdict on all
// checkpoints. They run at the same time, because a node drops a download that is idle for long.
class ShardDownload {
 public:
  ShardDownload(const client::Endpoint& endpoint, const std::string& path,
                const std::shared_future<Status>& verdict)
      : checkpoint_(taken_.get_future()),
        done_(std::async(std::launch::async, &ShardDownload::Run, this, endpoint, path, verdict)) {}

  // Call each once.
  Result<Manifest> AwaitCheckpoint() { return checkpoint_.get(); }
  Result<Manifest> AwaitArchive() { return done_.get(); }

 private:
  Result<Manifest> Run(const client::Endpoint& endpoint, const std::string& path,
                       const std::shared_future<Status>& verdict) {
    bool is_taken = false;
    Result<Manifest> result = Download(endpoint, path, [&](const Manifest& manifest) {
      is_taken = true;
      taken_.set_value(manifest);
      return verdict.get();
    });
    if (!is_taken) taken_.set_value(result);
    return result;
  }

  std::promise<Result<Manifest>> taken_;
  std::future<Result<Manifest>> checkpoint_;
  std::future<Result<Manifest>> done_;
};

using ShardDownloads = std::map<shards::ShardId, ShardDownload>;

Status OfShard(shards::ShardId id, const Status& error) {
  return {error.code(), fmt::format("shard {}: {}", id, error.message())};
}

// kBusy: the checkpoints do not fit together.
Status JudgeCheckpoints(ShardDownloads* downloads) {
  Surveys surveys;
  for (auto& [id, download] : *downloads) {
    const Result<Manifest> manifest = download.AwaitCheckpoint();
    if (!manifest.ok()) return OfShard(id, manifest.status());
    const auto survey = Survey::Decode(manifest->shard);
    if (!survey || survey->id() != id) return {Code::kBusy, "a node has changed its shard"};
    surveys.emplace(id, *survey);
  }
  const Status fit = CheckOneOwner(surveys);
  if (!fit.ok()) return {Code::kBusy, fit.message()};
  for (const shards::ShardId id : ShardsWithData(MergedMap(surveys))) {
    if (!surveys.contains(id)) return {Code::kBusy, "a shard was added during the backup"};
  }
  return Status::Ok();
}

Result<std::string> DownloadOnce(const client::Endpoint& endpoint, ShardSet* set) {
  Result<SurveyedShard> first = SurveyedShard::Open(endpoint);
  if (!first.ok()) return first.status();
  SurveyedShards reached;
  const shards::ShardId first_id = first->survey.id();
  reached.emplace(first_id, std::move(*first));
  RETURN_IF_ERROR(ReachOthers(endpoint, &reached));
  MoveHold hold(&reached);
  RETURN_IF_ERROR(hold.Begin());

  const auto now = std::chrono::system_clock::now().time_since_epoch();
  std::promise<Status> verdict;
  const std::shared_future<Status> awaited = verdict.get_future().share();
  ShardDownloads downloads;
  for (const auto& [id, shard] : reached) {
    set->Add(id, std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
    downloads.try_emplace(id, shard.client->endpoint(), set->PathOf(id), awaited);
  }
  Status status = JudgeCheckpoints(&downloads);
  verdict.set_value(status);
  hold.End();

  std::string report =
      fmt::format("Backup complete: {} shards in {}", reached.size(), set->directory);
  for (auto& [id, download] : downloads) {
    const Result<Manifest> manifest = download.AwaitArchive();
    if (manifest.ok()) report += fmt::format("\n  shard {}: {}", id, manifest->Describe());
    if (!manifest.ok() && status.ok()) status = OfShard(id, manifest.status());
  }
  RETURN_IF_ERROR(status);
  return report;
}

// Keeps a second backup from removing this one's archives. Without locks in the file system, it
// does nothing.
class DirectoryLock {
 public:
  explicit DirectoryLock(const std::string& directory)
      : fd_(::open(directory.c_str(), O_RDONLY | O_CLOEXEC)),
        is_taken_by_another_(::flock(fd_, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {}
  ~DirectoryLock() { ::close(fd_); }
  DirectoryLock(const DirectoryLock&) = delete;
  DirectoryLock& operator=(const DirectoryLock&) = delete;

  bool is_taken_by_another() const { return is_taken_by_another_; }

 private:
  const int fd_;
  const bool is_taken_by_another_;
};

Status ClaimDirectory(const std::string& directory) {
  if (directory == "-" || (Exists(directory) && !IsDirectory(directory))) {
    return Status::InvalidArgument(
        "the cluster has several shards, so --output must be a directory or not exist yet; "
        "--one-shard writes a single archive of one shard");
  }
  RETURN_IF_ERROR(engine::CreateDirectories(directory));
  const Result<std::vector<std::string>> names = engine::ListDirectory(directory);
  if (!names.ok()) return names.status();
  const auto other = std::ranges::find_if_not(*names, IsOfShardSet);
  if (other == names->end()) return Status::Ok();
  return Status::InvalidArgument(directory + " holds other files, such as " + *other +
                                 "; choose a new --output");
}

}  // namespace

bool IsOfAttachedShard(const Manifest& manifest) {
  const auto survey = Survey::Decode(manifest.shard);
  return survey && !survey->map.detached;
}

bool IsInShardedCluster(const client::Endpoint& endpoint) {
  const Result<SurveyedShard> shard = SurveyedShard::Open(endpoint);
  // Whatever keeps it from answering is reported by the attempt to back it up.
  return shard.ok() ? !shard->survey.map.detached : shard.code() != Code::kNotFound;
}

Result<std::string> DownloadShards(const client::Endpoint& endpoint, const std::string& directory) {
  const bool existed = Exists(directory);
  RETURN_IF_ERROR(ClaimDirectory(directory));
  const DirectoryLock lock(directory);
  if (lock.is_taken_by_another()) {
    return Status(Code::kUnavailable, "another backup is writing to " + directory);
  }
  for (int attempt = 1;; ++attempt) {
    ShardSet set{directory};
    Result<std::string> report = DownloadOnce(endpoint, &set);
    if (report.ok()) {
      RETURN_IF_ERROR(set.Write());
      return report;
    }
    for (const auto& [id, name] : set.archives) ::unlink(set.PathOf(id).c_str());
    if (report.code() == Code::kBusy && attempt < kMaxAttempts) continue;
    if (!existed) ::rmdir(directory.c_str());
    return report;
  }
}

}  // namespace metastore::backup
