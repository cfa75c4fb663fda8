#include "features/migration/cli/transfer/shard_export.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <thread>
#include <vector>

#include "base/parse.h"
#include "cli/subcommands/progress.h"
#include "disk/stream_files.h"
#include "features/migration/cli/transfer/file_request.h"
#include "features/migration/cli/transfer/parallel.h"
#include "features/migration/cli/transfer/scratch_file.h"
#include "features/migration/cli/transfer/shard_layout.h"
#include "features/migration/cli/transfer/shard_snapshot.h"
#include "features/migration/state/portable_libraries.h"
#include "rdb/rdb_format.h"

namespace metastore::migration {
namespace {

constexpr int kMaxSnapshotAttempts = 30;
constexpr std::chrono::milliseconds kSnapshotPause(100);

using Snapshots = std::vector<ShardSnapshot>;

// Shards without slots are asked too, because the map may be out of date.
Result<Snapshots> RequestSnapshots(client::Client* node, const rdb::FileOptions& options) {
  const Result<ShardLayout> layout = ShardLayout::Ask(node);
  RETURN_IF_ERROR(layout.status());
  std::vector<std::unique_ptr<client::Client>> connections;
  for (const ShardLayout::Group& group : layout->groups()) {
    auto connected = client::Remote(group.members).Take(WasInterrupted);
    if (!connected.ok() && group.slots.empty()) continue;
    RETURN_IF_ERROR(connected.status());
    connections.push_back(std::move(*connected));
  }
  Snapshots snapshots;
  for (std::unique_ptr<client::Client>& connection : connections) {
    RETURN_IF_ERROR(RequestFile(*connection, options));
    snapshots.emplace_back(std::move(connection));
  }
  for (ShardSnapshot& snapshot : snapshots) RETURN_IF_ERROR(snapshot.ReadHead());
  return snapshots;
}

// Returns snapshots that have one RDB version and together cover all slots.
Result<Snapshots> TakeSnapshots(client::Client* node, rdb::FileOptions options) {
  for (int attempt = 1;; ++attempt) {
    Result<Snapshots> snapshots = RequestSnapshots(node, options);
    RETURN_IF_ERROR(snapshots.status());
    SlotSet missing = SlotSet::All();
    for (const ShardSnapshot& snapshot : *snapshots) {
      missing -= snapshot.head().slots;
      options.version = std::max(options.version, snapshot.head().version);
    }
    const auto has_version = [&](const auto& one) { return one.head().version == options.version; };
    if (missing.empty() && std::ranges::all_of(*snapshots, has_version)) return snapshots;
    if (attempt == kMaxSnapshotAttempts) {
      return Status::IoError("no shard serves the slots " + missing.ToString() +
                             "; see metaStore shard status");
    }
    if (!missing.empty()) std::this_thread::sleep_for(kSnapshotPause);
  }
}

Status Append(std::string_view bytes, rdb::Output& out) {
  out.Raw(bytes);
  return out.Continue() ? Status::Ok() : out.FinishFile();  // which returns the sink's error
}

Status AppendFile(const ScratchFile& file, rdb::Output& out) {
  rdb::Input in(file.ReadFrom(0), file.size());
  for (std::string_view bytes; in.left() > 0;) {
    if (!in.Take(std::min<uint64_t>(in.left(), kChunkBytes), &bytes)) {
      return Status::IoError("cannot read a temporary file: " + in.source_status().message());
    }
    RETURN_IF_ERROR(Append(bytes, out));
  }
  return Status::Ok();
}

Status WriteKeys(Snapshots& snapshots, const rdb::FileOptions& options, const std::string& temp_dir,
                 rdb::Output& out) {
  std::vector<SlotSet> wanted;
  std::deque<ScratchFile> waiting;
  SlotSet taken;
  for (const ShardSnapshot& snapshot : snapshots) {
    wanted.emplace_back(snapshot.head().slots) -= taken;
    taken |= wanted.back();
    waiting.emplace_back(temp_dir);
  }
  RETURN_IF_ERROR(RunInParallel(snapshots.size(), [&](size_t i, const auto& has_failed) {
    return snapshots[i].CopyKeys(wanted[i], options, [&](std::string_view bytes) {
      if (has_failed) return Status(Code::kUnavailable);
      if (bytes.empty()) return Status::Ok();
      return i == 0 ? Append(bytes, out) : waiting[i].Append(bytes);
    });
  }));
  for (; !waiting.empty(); waiting.pop_front()) RETURN_IF_ERROR(AppendFile(waiting.front(), out));
  return Status::Ok();
}

// A server refuses a file that has a library twice.
Status WriteLibraries(const Snapshots& snapshots, const rdb::FileOptions& options,
                      rdb::Output& out) {
  std::map<std::string, std::string_view> written;
  for (const ShardSnapshot& snapshot : snapshots) {
    for (const std::string& code : snapshot.libraries()) {
      const auto [known, is_new] = written.emplace(LibraryName(code), code);
      if (known->second != code) {
        return Status::InvalidArgument("the shards have different code for the library " +
                                       rdb::QuoteName(known->first) +
                                       "; send the same FUNCTION LOAD REPLACE to each");
      }
      if (is_new) rdb::WriteLibrary(code, options, out);
    }
  }
  return Status::Ok();
}

}  // namespace

void WarnOfChangeStream(const std::string& key) {
  if (key.empty()) return;
  PrintNotice("warning: the change stream " + rdb::QuoteName(key) +
              " is not exported, because each shard has its own");
}

Status WriteAllShards(client::Client* node, const rdb::FileOptions& options,
                      const std::string& temp_dir, const rdb::Sink& sink) {
  Result<Snapshots> snapshots = TakeSnapshots(node, options);
  RETURN_IF_ERROR(snapshots.status());
  const FileHead& head = snapshots->front().head();
  if (!options.has_key || options.has_key(0, head.change_stream))
    WarnOfChangeStream(head.change_stream);
  rdb::Output out(sink);
  out.Raw(head.magic);
  rdb::WriteFilter(options, out);
  out.Byte(rdb::kRdbSelect);
  out.Length(0);
  RETURN_IF_ERROR(WriteKeys(*snapshots, options, temp_dir, out));
  if (!options.has_key) RETURN_IF_ERROR(WriteLibraries(*snapshots, options, out));
  return out.FinishFile();
}

}  // namespace metastore::migration
