#include "features/backup/cli/replay.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "base/os/thread.h"
#include "disk/volumes.h"
#include "features/backup/cli/archive_referee.h"
#include "features/backup/node/log_cursor.h"
#include "machine/proposal.h"
#include "machine/state_machine.h"
#include "replica/roles/disk_room.h"

namespace metastore::backup {
namespace {

constexpr size_t kBytesPerSpaceCheck = 256 << 10;
// The engine waits indefinitely on a full disk, so replay stops while a flush still fits.
constexpr uint64_t kMinFreeBytes = 128 << 20;

class Replayer {
 public:
  Replayer(const Catalog* catalog, engine::Engine* engine, commands::CommandFinder find_command,
           std::string directory)
      : engine_(engine),
        directory_(std::move(directory)),
        referee_(catalog),
        machine_(engine, raft::kNoNode, 0, find_command) {
    machine_.set_referee(&referee_);
  }

  raft::Index applied() const { return machine_.applied().index; }
  KeyWatch& key_watch() { return machine_.feature<KeyWatch>(); }

  // kNotFound: the archive ends before the verdict on a run of the entry. The committed state is
  // then that of the entry before, and Commit must not follow.
  Status Apply(const raft::Entry& entry, std::optional<uint64_t> digest) {
    if (entry.term < machine_.applied().term) return Diverged(entry.index);
    std::vector<replica::LaneReply> no_replies;
    Commit();  // any entry may be abandoned
    key_watch().Expect(entry);
    try {
      machine_.Apply(entry, &no_replies);
    } catch (const unwind::Abandoned&) {
      if (referee_.read_status().code() == Code::kNotFound) return Status::NotFound();
      if (referee_.read_status().code() == Code::kUnavailable) return referee_.read_status();
      return Status::Corruption(
          fmt::format("the outcome of a script or command in entry {} is unknown: {}. Add another "
                      "node's archive with "
                      "--from, or use --until {}",
                      entry.index, referee_.read_status().message(), entry.index));
    }
    if (digest && *digest != engine_->txn().digest().value()) return Diverged(entry.index);
    unchecked_bytes_ += machine_.uncommitted_bytes();
    if (unchecked_bytes_ < kBytesPerSpaceCheck) return Status::Ok();
    unchecked_bytes_ = 0;
    if (replica::FreeDiskBytes(engine::VolumeOf(directory_, engine::Part::kState)) <
        kMinFreeBytes) {
      return {Code::kNoSpace, "the disk of " + directory_ + " is too full to replay the log"};
    }
    return Status::Ok();
  }

  void Commit() {
    machine_.Commit();
    machine_.TakeEvents();
    machine_.TakeDigestPoints();
  }

 private:
  static Status Diverged(raft::Index index) {
    return Status::Corruption(fmt::format(
        "replay differs from the archived state at entry {}; the backup and the log may be from "
        "different copies of a data directory",
        index));
  }

  engine::Engine* const engine_;
  const std::string directory_;
  ArchiveReferee referee_;
  replica::StateMachine machine_;
  size_t unchecked_bytes_ = 0;
};

// A backup can prove that nothing was written between the archive's last entry and `until`.
bool WasIdleUntil(const Manifest& base, const std::optional<LogPoint>& until) {
  return until && until->time_ms && base.taken_ms >= *until->time_ms;
}

Status NotReached(const LogPoint& until, raft::Index last, int64_t last_ms) {
  return Status::InvalidArgument(fmt::format(
      "the archived log does not reach {}: entries after {} ({}) are missing or were never "
      "written. Wait for the archive, add another node's with --from, or use --until {}",
      until.ToString(), last, FormatTime(last_ms), last + 1));
}

}  // namespace

Result<std::optional<int64_t>> EntryTime(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kNormal || entry.Data().empty())
    return std::optional<int64_t>();
  if (replica::IsOfNewerProgram(entry.Data())) {
    return Status::InvalidArgument(
        fmt::format("entry {} was written by a newer metaStore; use that version", entry.index));
  }
  replica::EntryReader reader(entry.Data());
  RETURN_IF_ERROR(reader.ReadHeader());
  return std::optional(reader.now_ms() - reader.expiry_offset_ms());
}

Result<raft::Entry> KeepFirstCommands(const raft::Entry& entry, uint64_t count) {
  const Status too_few = Status::InvalidArgument(
      fmt::format("entry {} has no command {}; see metaStore log", entry.index, count + 1));
  const std::string_view data = entry.Data();
  replica::EntryReader reader(data);
  if (entry.type != raft::EntryType::kNormal || !reader.ReadHeader().ok()) return too_few;
  replica::BatchHeader header;
  size_t kept_bytes = 0;
  for (;; count -= header.count) {
    kept_bytes = data.size() - reader.unread_batches().size();
    if (!reader.NextBatch(&header).ok()) return too_few;
    if (header.count > count) break;
  }
  std::string_view items = reader.unread_items();
  replica::Item item;
  for (header.count = 0; header.count < count; ++header.count) {
    if (!reader.NextItem(&item).ok()) return too_few;
  }
  items.remove_suffix(reader.unread_items().size());
  raft::Entry shortened = entry;
  shortened.data = std::make_shared<const std::string>(
      std::string(data.substr(0, kept_bytes)) + replica::EncodeBatch(header, std::string(items)));
  return shortened;
}

static Status ReplayHere(const Catalog& catalog, const Manifest& base,
                         const std::optional<LogPoint>& until, commands::CommandFinder find_command,
                         const std::string& directory, engine::Engine* engine,
                         const KeySearch* search) {
  Replayer replayer(&catalog, engine, find_command, directory);
  if (replayer.applied() != base.index) {
    return Status::Corruption("the backup's data does not match its manifest");
  }
  if (search != nullptr) replayer.key_watch().Start(search->key, search->db);
  const LogPoint end = until.value_or(LogPoint());
  LogCursor cursor(&catalog, base.index + 1);
  int64_t last_ms = base.entry_ms;
  while (replayer.applied() + 1 != end.index || end.command > 1) {
    const Result<raft::Entry> entry = cursor.Next();
    if (!entry.ok()) {
      const bool ended = entry.code() == Code::kNotFound;
      if ((ended && !until) || WasIdleUntil(base, until)) break;
      if (ended) return NotReached(end, replayer.applied(), last_ms);
      if (entry.code() != Code::kCorruption) return entry.status();
      return Status::Corruption(
          fmt::format("{}. Add another node's archive with --from, or use --until {}",
                      entry.status().message(), replayer.applied() + 1));
    }
    const Result<std::optional<int64_t>> time_ms = EntryTime(*entry);
    if (!time_ms.ok()) return time_ms.status();
    last_ms = time_ms->value_or(last_ms);
    if (end.time_ms && last_ms >= *end.time_ms) break;
    const bool is_last = entry->index == end.index;
    const Result<raft::Entry> part = is_last ? KeepFirstCommands(*entry, end.command - 1) : entry;
    RETURN_IF_ERROR(part.status());
    const Status applied = replayer.Apply(*part, is_last ? std::nullopt : cursor.digest());
    if (applied.code() == Code::kNotFound) {
      return until ? NotReached(end, entry->index - 1, last_ms) : engine->Flush();
    }
    RETURN_IF_ERROR(applied);
    if (is_last) break;
    if (search != nullptr && !search->on_entry(*entry, last_ms, replayer.key_watch().Take())) break;
  }
  replayer.Commit();
  return engine->Flush();
}

// The main thread's stack may be too small for a script.
Status Replay(const Catalog& catalog, const Manifest& base, const std::optional<LogPoint>& until,
              commands::CommandFinder find_command, const std::string& directory,
              engine::Engine* engine, const KeySearch* search) {
  Status status;
  os::Thread([&] {
    status = ReplayHere(catalog, base, until, find_command, directory, engine, search);
  }).Join();
  return status;
}

}  // namespace metastore::backup
