#include "features/backup/node/repository.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <set>

#include "base/algorithms/crc32c.h"
#include "base/text/operator_text.h"
#include "disk/direct_reader.h"
#include "disk/file.h"
#include "disk/layout.h"

namespace metastore::backup {
namespace {

using Names = std::vector<std::string>;

constexpr std::string_view kManifestKind = "manifest";
constexpr size_t kNumberDigits = 10;
constexpr std::string_view kManifestName = "%%%%%%%%%%-#T%%%%%%Z.manifest";
// backup-dir, cluster, node.
constexpr int kMaxDepth = 2;

// Object stores do not keep empty directories.
Result<Names> ListIfPresent(const std::string& directory) {
  Result<Names> names = engine::ListDirectory(directory);
  if (names.code() == Code::kNotFound) return Names();
  return names;
}

// For a path whose name is ours. A folder or a link of that name is not.
Status RemoveFile(const std::string& path) {
  return HasOwn(path, engine::Shape::kAnyFile) ? RemoveOwn(path, engine::Shape::kAnyFile)
                                               : Status::Ok();
}

// Whether StoredName can give this name.
bool IsStoredName(std::string_view name) {
  constexpr size_t kCrcBytes = 10;  // with the two dashes
  return engine::MatchesName("#-???????\?-", name.substr(0, name.find('-') + kCrcBytes)) &&
         engine::ShapeOfEntry(engine::Shape::kDatabase, name.substr(name.find('-') + kCrcBytes));
}

// Whether it is the file of an OutputFile that was writing a part of a repository.
bool IsTemporaryName(std::string_view name) {
  const std::string_view stem = engine::WithoutDraftSuffix(name);
  return stem != name && (stem == "segment" || engine::MatchesName(kManifestName, stem) ||
                          engine::ShapeOfEntry(engine::Shape::kDatabase, stem));
}

Status RemoveIf(const std::string& directory,
                const std::function<bool(const std::string&)>& remove) {
  const Result<Names> names = ListIfPresent(directory);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (remove(name)) RETURN_IF_ERROR(RemoveFile(directory + "/" + name));
  }
  return Status::Ok();
}

Status Collect(const std::string& path, int depth, std::vector<Repository>* found) {
  const Result<Names> names = ListIfPresent(path);
  if (!names.ok()) return names.status();
  if (IsDirectory(path + "/backups") || IsDirectory(path + "/log")) found->emplace_back(path);
  for (const std::string& name : *names) {
    const bool is_ours = name.starts_with("cluster-") || name.starts_with("node-");
    if (!is_ours || depth == kMaxDepth || !IsDirectory(path + "/" + name)) continue;
    RETURN_IF_ERROR(Collect(path + "/" + name, depth + 1, found));
  }
  return Status::Ok();
}

Result<Manifest> ReadManifest(const std::string& path) {
  Result<ByteSource> source = OpenInput(path);
  if (!source.ok()) return source.status();
  FrameReader frames(path, std::move(*source));
  Result<Manifest> manifest = Manifest::Read(kManifestKind, &frames);
  if (!manifest.ok()) return manifest;
  const Result<FrameType> type = frames.Next(0);
  if (!type.ok()) return type.status();
  if (*type != FrameType::kEnd) return frames.Damaged("unexpected data");
  return manifest;
}

// The number orders the backups, because the clock can step back.
std::string NextManifestName(const Names& paths, int64_t taken_ms) {
  const char* last = paths.empty() ? "0" : &paths.back()[paths.back().rfind('/') + 1];
  std::string time = FormatTime(taken_ms);
  std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
  return fmt::format("{:0{}}-{}Z{}", std::strtoull(last, nullptr, 10) + 1, kNumberDigits,
                     time.substr(0, time.find('.')), kManifestSuffix);
}

// RocksDB's file numbers repeat after a snapshot is installed, so the name alone proves nothing.
const Manifest::File* FindSame(const Manifest& previous, const Manifest::File& file) {
  const Manifest::File* stored = IsDataFile(file.name) ? previous.Find(file.name) : nullptr;
  const bool is_same =
      stored != nullptr && stored->size == file.size && stored->modified_ns == file.modified_ns;
  return is_same ? stored : nullptr;
}

uint64_t FileBytes(const std::string& path) {
  std::error_code error;
  const uintmax_t size = std::filesystem::file_size(path, error);
  return error ? 0 : size;
}

Status StoreFile(const Backup& backup, const Repository::Admit& admit, const std::string& files,
                 Manifest::File* file) {
  const Result<ByteSource> source = backup.open(*file);
  if (!source.ok()) return source.status();
  OutputFile out;
  RETURN_IF_ERROR(out.Open(files + "/" + file->name));
  file->crc = 0;
  const auto write = [&](std::string_view bytes) {
    RETURN_IF_ERROR(admit(bytes.size()));
    file->crc = ExtendCrc32c(file->crc, bytes);
    return out.Write(bytes);
  };
  RETURN_IF_ERROR(Copy(*source, write));
  return out.CommitAs(files + "/" + StoredName(*file));
}

Result<ByteSource> OpenStoredFile(const std::string& files, const Manifest::File& file) {
  const std::string path = files + "/" + StoredName(file);
  if (!Exists(path)) return Status::Corruption(path + " is missing");
  Result<ByteSource> opened = OpenInput(path);
  if (!opened.ok()) return opened;
  return ByteSource([source = ExpectSize(std::move(*opened), file.size, path), path,
                     expected = file.crc, crc = uint32_t{0}]() mutable -> Result<std::string_view> {
    Result<std::string_view> bytes = source();
    if (!bytes.ok()) return bytes;
    crc = ExtendCrc32c(crc, *bytes);
    if (!bytes->empty() || crc == expected) return bytes;
    return Status::Corruption(path + " is damaged: checksum mismatch");
  });
}

}  // namespace

Repository::Repository(const std::string& backup_dir, const engine::Identity& identity,
                       uint64_t history_id)
    : path_(fmt::format("{}/{}/node-{}-{:016x}", backup_dir, ClusterKey(identity, history_id),
                        identity.node_id, identity.disk_incarnation)) {}

Result<std::vector<Repository>> Repository::FindAll(const std::string& path) {
  std::vector<Repository> found;
  RETURN_IF_ERROR(Collect(path, 0, &found));
  return found;
}

Result<Names> Repository::Manifests() const {
  const std::string directory = path_ + "/backups/";
  Result<Names> names = ListIfPresent(directory);
  if (!names.ok()) return names;
  std::erase_if(*names,
                [](const std::string& name) { return !engine::MatchesName(kManifestName, name); });
  for (std::string& name : *names) name = directory + name;
  return names;
}

Result<std::vector<Segment>> Repository::Segments() const {
  const std::string directory = log_directory();
  const Result<Names> names = ListIfPresent(directory);
  if (!names.ok()) return names.status();
  std::vector<Segment> segments;
  for (const std::string& name : *names) {
    if (auto segment = Segment::FromFileName(directory, name))
      segments.push_back(std::move(*segment));
  }
  return segments;
}

Result<Manifest> Repository::Newest() const {
  Result<Names> paths = Manifests();
  if (!paths.ok()) return paths.status();
  for (; !paths->empty(); paths->pop_back()) {
    Result<Manifest> manifest = ReadManifest(paths->back());
    if (manifest.code() != Code::kCorruption) return manifest;
  }
  return Status::NotFound();
}

Result<std::string> Repository::ReadClusterKey() const {
  const Result<Manifest> newest = Newest();
  if (newest.ok()) return newest->cluster_key();
  if (newest.code() != Code::kNotFound) return newest.status();
  const Result<std::vector<Segment>> segments = Segments();
  if (!segments.ok()) return segments.status();
  Result<std::string> key = Status::NotFound();
  for (const Segment& segment : *segments) {
    Result<ByteSource> source = OpenInput(segment.path);
    if (!source.ok()) return source.status();
    key = SegmentReader(segment, std::move(*source)).ReadHeader();
    if (key.ok()) return key;
  }
  // Damaged manifests must not pass for an empty repository.
  const Result<Names> paths = Manifests();
  if (paths.ok() && !paths->empty()) RETURN_IF_ERROR(ReadManifest(paths->back()).status());
  return key;
}

Result<bool> Repository::IsIntact(const Manifest::File& stored, const Audit& audit) const {
  const std::string path = path_ + "/files/" + StoredName(stored);
  engine::DirectReader reader({});
  Status read = reader.Open(path);
  uint32_t crc = 0;
  for (uint64_t at = 0; read.ok() && at < stored.size; at += engine::DirectReader::kPieceBytes) {
    if (audit.pace) {
      RETURN_IF_ERROR(
          audit.pace(std::min<uint64_t>(engine::DirectReader::kPieceBytes, stored.size - at)));
    }
    const Result<std::string_view> bytes = reader.Read(at);
    read = bytes.status();
    if (bytes.ok()) crc = ExtendCrc32c(crc, *bytes);
  }
  if (read.ok() && (reader.size() != stored.size || crc != stored.crc)) {
    read = Status::Corruption(path + " is damaged: size or checksum mismatch");
  }
  if (!read.ok() && audit.on_damage) audit.on_damage(stored, read);
  return read.ok();
}

Status Repository::Store(const Backup& backup, const Admit& admit, const Audit& audit) const {
  const std::string files = path_ + "/files";
  RETURN_IF_ERROR(engine::CreateDirectories(files));
  RETURN_IF_ERROR(engine::CreateDirectories(path_ + "/backups"));
  const Result<Manifest> previous = Newest();
  if (!previous.ok() && previous.code() != Code::kNotFound) return previous.status();
  Manifest manifest = backup.manifest;
  for (Manifest::File& file : manifest.files) {
    RETURN_IF_ERROR(admit(0));
    const Manifest::File* stored = previous.ok() ? FindSame(*previous, file) : nullptr;
    const Result<bool> reuses = stored != nullptr ? IsIntact(*stored, audit) : false;
    RETURN_IF_ERROR(reuses.status());
    if (stored != nullptr && *reuses) {
      file.crc = stored->crc;
    } else {
      RETURN_IF_ERROR(StoreFile(backup, admit, files, &file));
    }
  }
  RETURN_IF_ERROR(backup.finish());

  const Result<Names> paths = Manifests();
  if (!paths.ok()) return paths.status();
  FrameWriter frames(kManifestKind, manifest.Encode());
  frames.Add(FrameType::kEnd, {});
  OutputFile out;
  RETURN_IF_ERROR(out.Open(path_ + "/backups/" + NextManifestName(*paths, manifest.taken_ms)));
  RETURN_IF_ERROR(out.Write(frames.Take()));
  return out.Commit();
}

Repository::Sizes Repository::SizesFor(const Manifest& manifest,
                                       const std::set<std::string>& damaged) const {
  const std::string files = path_ + "/files";
  const Result<Manifest> read = Newest();
  const Manifest newest = read.ok() ? *read : Manifest();
  Sizes sizes;
  for (const Manifest::File& file : manifest.files) {
    const Manifest::File* stored = FindSame(newest, file);
    const bool is_stored = stored != nullptr && !damaged.contains(file.name) &&
                           FileBytes(files + "/" + StoredName(*stored)) == file.size;
    if (!is_stored) sizes.to_copy += file.size;
  }
  const Result<Names> stored = ListIfPresent(files);
  const Result<std::vector<Segment>> segments = Segments();
  if (!stored.ok() || !segments.ok()) return sizes;
  std::set<std::string> old(stored->begin(), stored->end());
  for (const Manifest::File& file : newest.files) old.erase(StoredName(file));
  for (const std::string& name : old) sizes.history += FileBytes(files + "/" + name);
  for (size_t i = 0; i + 1 < segments->size(); ++i) sizes.history += FileBytes((*segments)[i].path);
  return sizes;
}

Result<bool> Repository::DropOldest() const {
  const Result<Names> paths = Manifests();
  RETURN_IF_ERROR(paths.status());
  size_t intact = 0;
  for (const std::string& path : *paths) intact += ReadManifest(path).code() != Code::kCorruption;
  RETURN_IF_ERROR(Prune(std::max<size_t>(intact, 2) - 1));
  return intact > 2;
}

Status Repository::DropNewestLog(uint64_t bytes) const {
  Result<std::vector<Segment>> segments = Segments();
  RETURN_IF_ERROR(segments.status());
  if (!segments->empty()) segments->pop_back();  // it tells the archiver where to resume
  for (uint64_t freed = 0; freed < bytes && !segments->empty(); segments->pop_back()) {
    freed += FileBytes(segments->back().path);
    RETURN_IF_ERROR(RemoveFile(segments->back().path));
  }
  return Status::Ok();
}

Status Repository::Prune(size_t keep, int64_t interval_ms, int64_t since_ms) const {
  CHECK_GT(keep, 0u);
  Result<Names> expired = Manifests();
  if (!expired.ok()) return expired.status();
  std::set<std::string> needed;
  raft::Index oldest_index = 0;
  const int64_t min_span_ms = static_cast<int64_t>(keep - 1) * interval_ms;
  int64_t newest_ms = 0, span_ms = 0;
  size_t kept = 0;
  for (; !expired->empty() && (kept < keep || span_ms < min_span_ms); expired->pop_back()) {
    const Result<Manifest> manifest = ReadManifest(expired->back());
    // A damaged backup must not displace a good one.
    if (manifest.code() == Code::kCorruption) continue;
    if (!manifest.ok()) return manifest.status();
    if (kept > 0 && manifest->taken_ms < since_ms) break;
    for (const Manifest::File& file : manifest->files) needed.insert(StoredName(file));
    oldest_index = manifest->index;
    if (++kept == 1) newest_ms = manifest->taken_ms;
    span_ms = std::abs(newest_ms - manifest->taken_ms);
  }
  // Manifests go first, so that a crash leaves none without its files.
  for (const std::string& path : *expired) RETURN_IF_ERROR(RemoveFile(path));
  if (!expired->empty()) RETURN_IF_ERROR(engine::SyncDirectory(path_ + "/backups"));
  RETURN_IF_ERROR(RemoveTemporaryFiles(path_ + "/backups"));
  RETURN_IF_ERROR(RemoveIf(path_ + "/files", [&](const std::string& name) {
    return IsTemporaryName(name) || (IsStoredName(name) && !needed.contains(name));
  }));

  const Result<std::vector<Segment>> segments = Segments();
  if (!segments.ok()) return segments.status();
  // The last segment tells the archiver where to resume.
  for (size_t i = 0; i + 1 < segments->size() && (*segments)[i].last <= oldest_index; ++i) {
    RETURN_IF_ERROR(RemoveFile((*segments)[i].path));
  }
  return Status::Ok();
}

std::string StoredName(const Manifest::File& file) {
  return fmt::format("{}-{:08x}-{}", file.size, file.crc, file.name);
}

Result<Backup> OpenStoredBackup(const std::string& manifest_path) {
  Result<Manifest> manifest = ReadManifest(manifest_path);
  if (!manifest.ok()) return manifest.status();
  const std::string parent = ParentOf(manifest_path);
  const std::string files =
      (parent.ends_with("/backups") ? ParentOf(parent) : parent + "/..") + "/files";
  return Backup{manifest_path, std::move(*manifest),
                [files](const Manifest::File& file) { return OpenStoredFile(files, file); }};
}

Status RemoveTemporaryFiles(const std::string& directory) {
  return RemoveIf(directory, IsTemporaryName);
}

}  // namespace metastore::backup
