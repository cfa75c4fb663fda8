#include "features/backup/node/catalog.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "features/backup/node/checkpoint.h"
#include "features/backup/node/lineage.h"
#include "features/backup/node/log_cursor.h"
#include "features/backup/node/repository.h"

namespace metastore::backup {
namespace {

bool IsSingleBackup(const std::string& path) {
  return !IsDirectory(path) || Exists(PathOf(path, engine::Part::kBackupMark));
}

Result<Backup> OpenSingleBackup(const std::string& path) {
  if (IsDirectory(path)) return OpenSavedBackup(path);
  if (path.ends_with(kManifestSuffix)) return OpenStoredBackup(path);
  Result<ByteSource> source = OpenInput(path);
  if (!source.ok()) return source.status();
  return OpenArchive(path == "-" ? "standard input" : path, std::move(*source));
}

Status AddRepositories(const std::string& path, Clusters* clusters) {
  const Result<std::vector<Repository>> found = Repository::FindAll(path);
  if (!found.ok()) return found.status();
  Status status = Status::InvalidArgument(path + " holds no backup and no archived log");
  for (const Repository& repository : *found) {
    const Result<std::string> key = repository.ReadClusterKey();
    if (key.code() == Code::kNotFound) continue;
    if (!key.ok()) return key.status();
    (*clusters)[*key].push_back(repository);
    status = Status::Ok();
  }
  return status;
}

// A line for each cluster but `skipped`.
std::string ListClusters(const Clusters& clusters, const std::string& skipped = "") {
  std::string lines;
  for (const auto& [key, repositories] : clusters) {
    if (key == skipped) continue;
    lines += "\n  " + ParentOf(repositories.front().path());
    const Result<Manifest> newest = repositories.front().Newest();
    if (newest.ok()) lines += " (" + newest->Describe() + ")";
  }
  return lines;
}

Result<std::string> ChooseCluster(const std::optional<Backup>& named, const Clusters& clusters,
                                  const std::optional<LogPoint>& point) {
  if (named) {
    std::string key = named->manifest.cluster_key();
    if (clusters.empty() || clusters.contains(key)) return key;
    return Status::InvalidArgument(named->name +
                                   " and the archived log are from different clusters");
  }
  if (clusters.size() == 1) return clusters.begin()->first;
  if (const std::optional<std::string> key = ChooseInLineage(clusters, point)) return *key;
  return Status::InvalidArgument("found backups of several clusters; give one of these as --from:" +
                                 ListClusters(clusters));
}

bool Precedes(const Manifest& manifest, const std::optional<LogPoint>& point) {
  if (!point) return true;
  return point->time_ms ? manifest.entry_ms < *point->time_ms : manifest.index < point->index;
}

bool IsOlder(const Manifest& a, const Manifest& b) {
  return std::tie(a.index, a.taken_ms) < std::tie(b.index, b.taken_ms);
}

}  // namespace

Result<Catalog> Catalog::Open(const std::vector<std::string>& paths,
                              const std::optional<LogPoint>& point) {
  CHECK(!paths.empty());
  Catalog catalog;
  Clusters clusters;
  for (const std::string& path : paths) {
    if (!IsSingleBackup(path)) {
      RETURN_IF_ERROR(AddRepositories(path, &clusters));
      continue;
    }
    Result<Backup> backup = OpenSingleBackup(path);
    if (!backup.ok()) return backup.status();
    if (catalog.named_backup)
      return Status::InvalidArgument("--from names two backups; choose one");
    catalog.named_backup = std::move(*backup);
  }
  const Result<std::string> key = ChooseCluster(catalog.named_backup, clusters, point);
  if (!key.ok()) return key.status();
  catalog.cluster_key = *key;
  if (!catalog.named_backup && clusters.size() > 1) {
    catalog.choice = "Using " + ParentOf(clusters[*key].front().path()) +
                     ". For the data from before or after a restore, give one of these as --from:" +
                     ListClusters(clusters, *key);
  }
  for (const Repository& repository : clusters[*key]) {
    catalog.is_archiving = catalog.is_archiving || Exists(repository.archiving_mark());
    const Result<std::vector<std::string>> manifests = repository.Manifests();
    if (!manifests.ok()) return manifests.status();
    auto& paths_of_kind = catalog.named_backup ? catalog.other_manifests : catalog.manifests;
    paths_of_kind.insert(paths_of_kind.end(), manifests->begin(), manifests->end());
    const Result<std::vector<Segment>> segments = repository.Segments();
    if (!segments.ok()) return segments.status();
    catalog.segments.insert(catalog.segments.end(), segments->begin(), segments->end());
  }
  std::sort(catalog.segments.begin(), catalog.segments.end(),
            [](const Segment& a, const Segment& b) {
              return std::tie(a.first, a.path) < std::tie(b.first, b.path);
            });
  return catalog;
}

Result<Backup> Catalog::ChooseBackup(const std::optional<LogPoint>& until) const {
  if (named_backup && Precedes(named_backup->manifest, until)) return *named_backup;
  std::optional<Backup> best;
  std::optional<Backup> oldest = named_backup;
  // By directory. A damaged manifest does not matter if a later one of its node will do.
  std::map<std::string, Status> unreadable;
  for (const std::string& path : manifests) {
    const Result<Backup> backup = OpenStoredBackup(path);
    if (!backup.ok()) {
      unreadable[ParentOf(path)] = backup.status();
      continue;
    }
    const Manifest& manifest = backup->manifest;
    if (manifest.cluster_key() != cluster_key)
      return Status::Corruption(path + " is from another cluster");
    if (!oldest || IsOlder(manifest, oldest->manifest)) oldest = *backup;
    if (!Precedes(manifest, until)) continue;
    unreadable.erase(ParentOf(path));
    if (!best || IsOlder(best->manifest, manifest)) best = *backup;
  }
  if (!unreadable.empty()) {
    const Status& cause = unreadable.begin()->second;
    return Status(cause.code(), cause.message() + "; add another manifest as --from");
  }
  if (best) return std::move(*best);
  if (!oldest) return Status::InvalidArgument("there is no backup to replay the archived log on");
  return Status::InvalidArgument("there is no backup from before " + until->ToString() +
                                 "; the oldest is of " + oldest->manifest.Describe());
}

Status Catalog::CheckNothingNewer(raft::Index reached) const {
  for (const std::string& path : other_manifests) {
    // Naming a backup is the way around a damaged manifest.
    const Result<Backup> backup = OpenStoredBackup(path);
    if (!backup.ok() || backup->manifest.index <= reached) continue;
    return Status::Corruption(GapError(reached + 1, backup->manifest.index).message() + ", but " +
                              path + " has their effects. Restore that backup, or use --until " +
                              std::to_string(reached + 1));
  }
  return Status::Ok();
}

}  // namespace metastore::backup
