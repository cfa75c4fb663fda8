#include "features/backup/node/downloads.h"

#include <chrono>
#include <utility>
#include <vector>

#include "base/log.h"
#include "features/backup/node/checkpoint.h"
#include "resp/refusal.h"

namespace metastore::backup {
namespace {

constexpr std::chrono::milliseconds kSweepInterval(500);
constexpr std::chrono::milliseconds kIdleInterval(3'600'000);

Status Failed(const Status& cause) {
  log::warn("a backup download failed: {}", cause.message());
  return {Code::kReply, "ERR " + cause.message()};
}

}  // namespace

void Downloads::Begin(const Owner& owner, const Done& done) {
  node_->read_barrier([this, owner, done, taken_ms = node_->clock->WallMs()](bool granted) {
    inbox_.Put([this, owner, done, taken_ms, granted] {
      if (granted) return done(Open(owner, taken_ms));
      done(resp::kBackupTimedOut.ToStatus());
    });
  });
}

void Downloads::Continue(const Owner& owner, const Done& done) {
  inbox_.Put([this, owner, done] { done(Read(owner)); });
}

void Downloads::Run() {
  std::vector<std::function<void()>> tasks;
  while (inbox_.WaitAndTakeAllFor(downloads_.empty() ? kIdleInterval : kSweepInterval, &tasks)) {
    for (const std::function<void()>& task : tasks) task();
    DropAbandoned();
  }
  downloads_.clear();
}

Result<std::string> Downloads::Open(const Owner& owner, int64_t taken_ms) {
  DropAbandoned();
  if (downloads_.size() >= kMaxDownloads) {
    return Status(Code::kReply, "ERR too many backup downloads; wait or use another node");
  }
  Result<Backup> backup = TakeCheckpoint(node_->engine, node_->data_directory, taken_ms);
  if (!backup.ok()) return Failed(backup.status());
  log::info("a client is downloading a backup: {}", backup->manifest.Describe());
  downloads_[owner] = {std::make_unique<ArchiveWriter>(std::move(*backup)), node_->clock->BootNs()};
  size_ = downloads_.size();
  return Read(owner);
}

Result<std::string> Downloads::Read(const Owner& owner) {
  const auto found = downloads_.find(owner);
  if (found == downloads_.end()) {
    return Status(Code::kReply,
                  "ERR no download is in progress, or it was idle for 10 minutes; start one with "
                  "ARCHIVE BEGIN");
  }
  Result<std::string> piece = found->second.writer->Next();
  const Status status =
      piece.ok() ? job_->Throttle(piece->size(), node_->options.bytes_per_second) : piece.status();
  found->second.used_ns = node_->clock->BootNs();
  if (status.ok()) return piece;
  downloads_.erase(found);
  return Failed(status);
}

void Downloads::DropAbandoned() {
  const int64_t now_ns = node_->clock->BootNs();
  std::erase_if(downloads_, [now_ns](const auto& entry) {
    return entry.first.expired() || now_ns - entry.second.used_ns >= kDownloadIdleNs;
  });
  size_ = downloads_.size();
}

}  // namespace metastore::backup
