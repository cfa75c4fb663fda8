#include "features/backup/node/log_archiver.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "base/log.h"
#include "disk/file.h"
#include "features/backup/node/checkpoint.h"

namespace metastore::backup {
namespace {

constexpr int64_t kPollNs = 100'000'000;
constexpr int64_t kRetryNs = 5'000'000'000;
// LogStore::Read holds the log's lock while it looks up this many entries.
constexpr raft::Index kMaxReadEntries = 1024;
// A node can apply an entry before its own log has it.
constexpr int64_t kSyncPollNs = 5'000'000;
constexpr int kMaxSyncPolls = 400;

struct State {
  engine::Applied applied;
  engine::EntrySettings settings;
};

State ReadState(const engine::Engine& engine) {
  const std::unique_ptr<engine::View> view = engine.NewView(0);
  std::string record;
  if (!view->Get(engine::Family::kSystem, engine::kAppliedKey, &record)) return {};
  return {engine::DecodeApplied(record).value_or(engine::Applied()),
          engine::ReadEntrySettings(*view)};
}

// If so, all earlier entries in the log are committed too (Raft's log matching property).
bool IsInLog(const engine::LogStore& log, const engine::Applied& applied) {
  const Result<raft::Term> term = log.TermAt(applied.index);
  return term.ok() && *term == applied.term;
}

}  // namespace

void LogArchiver::Run() {
  const int64_t interval_ns = node_->options.archive_interval_ms * 1'000'000;
  int64_t due_ns = 0;
  bool failed = false;
  while (job_->Sleep(kPollNs).ok()) {
    const int64_t now_ns = node_->clock->BootNs();
    if (now_ns < due_ns && (failed || !hurry_)) continue;
    const Status status = CatchUp();
    hurry_ = false;
    job_->Report(status);
    failed = !status.ok();
    due_ns = now_ns + (failed ? std::min(kRetryNs, interval_ns) : interval_ns);
  }
  Status last = CatchUp();
  if (last.ok() && !archiving_mark_.empty())
    last = RemoveOwn(archiving_mark_, engine::Shape::kEmpty);
  job_->Report(last);
}

Status LogArchiver::CatchUp() {
  const auto [applied, settings] = ReadState(*node_->engine);
  if (settings.history_id == 0) return Status::Ok();  // the scheduler reports it if this lasts
  const Result<engine::Identity> identity = ReadOwnIdentity(node_->data_directory);
  if (!identity.ok()) return identity.status();
  const Repository repository(node_->options.directory, *identity, settings.history_id);
  const std::string cluster_key = ClusterKey(*identity, settings.history_id);
  // The volume may have been replaced or emptied.
  if (!Exists(last_segment_)) RETURN_IF_ERROR(Resume(repository, cluster_key));

  for (int polls = 0; !IsInLog(*node_->log, applied); ++polls) {
    if (applied.index < node_->log->start().index) return Status::Ok();  // a snapshot replaced it
    if (polls == kMaxSyncPolls)
      return Status::IoError("the Raft log is not syncing; check the data disk");
    RETURN_IF_ERROR(job_->Sleep(kSyncPollNs));
  }
  while (archived_ < applied.index) {
    const raft::Index log_start = node_->log->start().index;
    if (log_start > std::max(archived(), gapless_after())) {
      if (archived_ > gapless_after_) {
        log::error(
            "the log archive has a gap after entry {}: the Raft log was truncated or replaced by a "
            "snapshot",
            archived());
      }
      gapless_after_ = log_start;
    }
    if (log_start >= applied.index) break;
    RETURN_IF_ERROR(
        WriteSegment(repository, cluster_key, applied, applied.now_ms - settings.expiry_offset_ms));
  }
  return Status::Ok();
}

Status LogArchiver::Resume(const Repository& repository, const std::string& cluster_key) {
  last_segment_.clear();
  RETURN_IF_ERROR(engine::CreateDirectories(repository.log_directory()));
  RETURN_IF_ERROR(RemoveTemporaryFiles(repository.log_directory()));
  archiving_mark_ = repository.archiving_mark();
  if (!Exists(archiving_mark_)) {
    OutputFile mark;
    RETURN_IF_ERROR(mark.Open(archiving_mark_));
    RETURN_IF_ERROR(mark.Commit());
  }
  const Result<std::vector<Segment>> segments = repository.Segments();
  if (!segments.ok()) return segments.status();
  if (segments->empty()) {
    archived_ = 0;
    gapless_after_ = node_->log->start().index;
    return Status::Ok();
  }
  const Result<raft::Entry> last = VerifySegment(segments->back(), cluster_key);
  if (last.code() == Code::kCorruption) {
    return Status::Corruption(last.status().message() + "; remove that file to resume");
  }
  if (!last.ok()) return last.status();
  if (last->index > node_->log->last_index()) return RolledBack(repository.path());
  const Result<std::vector<raft::Entry>> own = node_->log->Read(last->index, last->index + 1, 0);
  if (own.ok() && (own->front().term != last->term || own->front().Data() != last->Data())) {
    return RolledBack(repository.path());
  }
  // The attempt that named the last segment may have failed to sync it.
  RETURN_IF_ERROR(engine::SyncDirectory(repository.log_directory()));
  auto run = segments->end() - 1;
  while (run != segments->begin() && (run - 1)->last + 1 >= run->first) --run;
  gapless_after_ = run->first - 1;
  archived_ = last->index;
  last_segment_ = segments->back().path;
  return Status::Ok();
}

Status LogArchiver::WriteSegment(const Repository& repository, const std::string& cluster_key,
                                 const engine::Applied& applied, int64_t applied_ms) {
  const raft::Index first = std::max(archived(), gapless_after()) + 1;
  SegmentWriter writer(cluster_key, first);
  OutputFile out;
  RETURN_IF_ERROR(out.Open(repository.log_directory() + "/segment"));
  while (writer.next() <= applied.index && out.size() < kSegmentBytes) {
    const raft::Index end = std::min(applied.index + 1, writer.next() + kMaxReadEntries);
    const Result<std::vector<raft::Entry>> entries =
        node_->log->Read(writer.next(), end, kChunkBytes);
    if (entries.code() == Code::kNotFound) {
      return Status::IoError(
          "it cannot keep up with the writes; use a faster volume for backup-dir");
    }
    if (entries.code() == Code::kCorruption) {
      if (writer.next() > first) break;
      // Waiting for the entry would keep the log from discarding its damaged part.
      log::error("the log archive has a gap after entry {}: {}", first - 1, entries.ToString());
      gapless_after_ = archived_ = std::clamp(node_->log->DamagedThrough(), first, applied.index);
      return Status::Ok();
    }
    if (!entries.ok()) return entries.status();
    for (const raft::Entry& entry : *entries) writer.Add(entry);
    const std::string bytes = writer.Take();
    RETURN_IF_ERROR(node_->CheckSpaceFor(bytes.size()));
    RETURN_IF_ERROR(out.Write(bytes));
    job_->NoteProgress();
  }
  const Segment segment{.first = first, .last = writer.next() - 1, .end_ms = applied_ms};
  writer.End(segment.last == applied.index ? std::optional(applied.digest) : std::nullopt);
  RETURN_IF_ERROR(out.Write(writer.Take()));
  const std::string path = repository.log_directory() + "/" + segment.FileName();
  last_segment_.clear();
  RETURN_IF_ERROR(out.CommitAs(path));
  last_segment_ = path;
  archived_ = segment.last;
  return Status::Ok();
}

}  // namespace metastore::backup
