#include "features/backup/node/shard_set.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "disk/file.h"
#include "disk/layout.h"
#include "features/backup/node/frames.h"
#include "machine/fields.h"

namespace metastore::backup {
namespace {

constexpr std::string_view kShardSetKind = "shard manifest";

bool IsArchiveOfShard(std::string_view name) {
  // The stamp is in milliseconds, which tells it from the dates in names that people choose.
  return engine::MatchesName("shard-#-%%%%%%%%%%%%%.msb", name);
}

}  // namespace

bool IsOfShardSet(std::string_view name) {
  return name == kShardSetName || IsArchiveOfShard(name) || name.ends_with(kTemporarySuffix);
}

void ShardSet::Add(shards::ShardId shard, int64_t stamp) {
  archives[shard] = fmt::format("shard-{}-{}.msb", shard, stamp);
}

Result<ShardSet> ShardSet::Read(const std::string& path) {
  const bool names_manifest =
      path.substr(path.rfind('/') + 1) == kShardSetName && !IsDirectory(path);
  ShardSet set{names_manifest ? ParentOf(path) : path};
  const std::string manifest = set.directory + "/" + std::string(kShardSetName);
  if (!Exists(manifest)) return Status::NotFound();
  Result<ByteSource> source = OpenInput(manifest);
  if (!source.ok()) return source.status();
  FrameReader frames(manifest, std::move(*source));
  RETURN_IF_ERROR(frames.ReadHeader(kShardSetKind));
  for (std::string_view in = frames.payload(); !in.empty();) {
    shards::ShardId shard = 0;
    std::string name;
    if (!TakeFields(&in, shard, name) || !IsArchiveOfShard(name)) {
      return frames.Damaged("invalid list of archives");
    }
    set.archives[shard] = name;
  }
  const Result<FrameType> end = frames.Next(0);
  if (!end.ok()) return end.status();
  if (*end != FrameType::kEnd || set.archives.empty()) return frames.Damaged("unexpected data");
  return set;
}

Status ShardSet::Write() const {
  std::string header;
  for (const auto& [shard, name] : archives) PutFields(&header, shard, name);
  FrameWriter frames(kShardSetKind, header);
  frames.Add(FrameType::kEnd, {});
  OutputFile out;
  RETURN_IF_ERROR(out.Open(directory + "/" + std::string(kShardSetName)));
  RETURN_IF_ERROR(out.Write(frames.Take()));
  RETURN_IF_ERROR(out.Commit());

  const Result<std::vector<std::string>> names = engine::ListDirectory(directory);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const auto is_it = [&name](const auto& archive) { return archive.second == name; };
    if (!IsArchiveOfShard(name) || std::ranges::any_of(archives, is_it)) continue;
    RETURN_IF_ERROR(RemoveOwn(directory + "/" + name, engine::Shape::kAnyFile));
  }
  return Status::Ok();
}

}  // namespace metastore::backup
