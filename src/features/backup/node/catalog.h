// Catalog: the backups and log segments of one cluster that the paths of --from hold.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/text/operator_text.h"
#include "features/backup/node/archive.h"
#include "features/backup/node/segment.h"

namespace metastore::backup {

struct Catalog {
  // A path is a directory with repositories, or a single backup: an archive, "-", a manifest or
  // the directory that SAVE wrote. With a single backup, repositories supply only the log. `point`
  // chooses between a cluster and those that were restored from it
  // (features/backup/node/lineage.h).
  static Result<Catalog> Open(const std::vector<std::string>& paths,
                              const std::optional<LogPoint>& point = {});
  // The newest backup that holds nothing from `until` on.
  Result<Backup> ChooseBackup(const std::optional<LogPoint>& until) const;
  // An error if another backup in the directories holds entries after `reached`, which proves that
  // the end of the archived log is missing.
  Status CheckNothingNewer(raft::Index reached) const;

  std::string cluster_key;
  std::string choice;         // for the operator, if the cluster was chosen among several
  bool is_archiving = false;  // see Repository::archiving_mark
  std::optional<Backup> named_backup;
  std::vector<std::string> manifests;
  std::vector<std::string> other_manifests;  // in place of `manifests` if a backup is named
  std::vector<Segment> segments;             // of all nodes, by first index
};

}  // namespace metastore::backup
