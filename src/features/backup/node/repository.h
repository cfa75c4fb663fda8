// Repository: one node's scheduled backups and log archive, in
// <backup-dir>/cluster-KEY/node-ID-DISK.
//
//   backups/NUMBER-TIME.manifest   one per backup, written after its files
//   files/SIZE-CRC-NAME            shared by the backups that contain them
//   log/FIRST-LAST-MS.log          see segment.h
//   ARCHIVING                      empty; see archiving_mark
//   UPLOADED                       empty; see uploaded_mark
//
// Files never change, except that a damaged one is replaced. Only that node writes here, so nodes
// can share a backup-dir without locks. The object holds only the path. One thread may call Store
// and Prune while another adds segments.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "features/backup/node/archive.h"
#include "features/backup/node/manifest.h"
#include "features/backup/node/segment.h"

namespace metastore::backup {

inline constexpr std::string_view kManifestSuffix = ".manifest";

class Repository {
 public:
  // Called before that many bytes are written. It may wait, and an error cancels the backup.
  using Admit = std::function<Status(uint64_t bytes)>;
  // How stored files are read back.
  struct Audit {
    Admit pace;  // called before that many bytes are read
    std::function<void(const Manifest::File& file, const Status& cause)> on_damage;
  };

  explicit Repository(std::string path) : path_(std::move(path)) {}
  Repository(const std::string& backup_dir, const engine::Identity& identity, uint64_t history_id);
  // The repositories in a backup-dir, in a cluster's directory, or at `path` itself.
  static Result<std::vector<Repository>> FindAll(const std::string& path);

  const std::string& path() const { return path_; }
  std::string log_directory() const { return path_ + "/log"; }
  // Exists while the node may have entries that the archive lacks: from its start until a shutdown
  // that has archived them all.
  std::string archiving_mark() const { return path_ + "/ARCHIVING"; }
  // The only file that the node does not write: deploy/backup/upload.sh touches it after each run.
  std::string uploaded_mark() const { return path_ + "/UPLOADED"; }
  // Paths, oldest first.
  Result<std::vector<std::string>> Manifests() const;
  // In log order.
  Result<std::vector<Segment>> Segments() const;
  // The newest backup whose manifest is intact. kNotFound: there is none.
  Result<Manifest> Newest() const;
  // From the files' headers, because the directories may have been renamed. kNotFound: no files.
  Result<std::string> ReadClusterKey() const;

  // Copies the files of which the newest backup has no intact copy. It opens only those. A damaged
  // copy is replaced under its name, which also repairs the older backups that share it.
  Status Store(const Backup& backup, const Admit& admit, const Audit& audit = {}) const;
  // Reads a stored file from the volume itself. It fails only if `audit.pace` does.
  Result<bool> IsIntact(const Manifest::File& stored, const Audit& audit) const;
  // Keeps the newest `keep` backups, their files, and the log since the oldest of them.
  // It keeps more if they are closer together than `interval_ms`, so that a burst of backups after
  // gaps cannot erase the history.
  // It keeps only the newest backup and those that were taken at or after `since_ms`, though.
  Status Prune(size_t keep, int64_t interval_ms = 0, int64_t since_ms = INT64_MIN) const;

  struct Sizes {
    uint64_t to_copy = 0;  // the backup's files that are not stored yet
    uint64_t history = 0;  // all that the two functions below can delete
  };
  // `damaged` names the files whose stored copies are known to be useless.
  Sizes SizesFor(const Manifest& manifest, const std::set<std::string>& damaged = {}) const;
  // Deletes the oldest backup and its log, but nothing that the newest needs. Returns whether more
  // than one backup is left.
  Result<bool> DropOldest() const;
  // Deletes that much log from the end, so that the rest can still be replayed on a backup.
  Status DropNewestLog(uint64_t bytes) const;

 private:
  std::string path_;
};

// A file's name in files/.
std::string StoredName(const Manifest::File& file);
// The backup with that manifest file. Its files may be opened in any order.
Result<Backup> OpenStoredBackup(const std::string& manifest_path);
Status RemoveTemporaryFiles(const std::string& directory);

}  // namespace metastore::backup
