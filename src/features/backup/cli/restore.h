// `metaStore restore`: unpacks a backup, replays the archived log on it, and makes the result a new
// single-node cluster. The source is only read.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/text/operator_text.h"
#include "cli/tools/new_cluster.h"
#include "commands/core/command_spec.h"
#include "disk/stream_files.h"
#include "engine/engine.h"
#include "features/backup/node/catalog.h"
#include "machine/shards/shard_map.h"

namespace metastore::backup {

struct KeySearch;  // replay.h

struct RestoreSource {
  std::vector<std::string> from;       // see Catalog::Open
  std::optional<LogPoint> until = {};  // none: as far as the archive goes
  commands::CommandFinder find_command = nullptr;
  raft::NodeId id = raft::kNoNode;  // of the restored node; none: that of the backup's node
  std::optional<shards::ShardId> shard = {};  // which the restored state must be of
  const KeySearch* search = nullptr;
};

struct Rebuilt {
  std::string summary;
  std::string peer_url;  // of the restored node's ID in the backup's cluster
  std::optional<shards::ShardMap> map = {};
};

// Writes the state into an empty `directory`, in the form that SAVE writes.
Result<Rebuilt> Rebuild(const Catalog& catalog, const RestoreSource& source,
                        const std::string& directory);

// Call it within engine::RestoreUnderMark. Returns a report.
Result<std::string> Restore(const RestoreSource& source, replica::NewClusterOptions target,
                            std::optional<shards::ShardMap>* restored_map = nullptr);

// A backup's state in a temporary directory, for tools that read it.
class OpenedBackup {
 public:
  // An empty `scratch_parent` is $TMPDIR.
  static Result<std::unique_ptr<OpenedBackup>> Open(const RestoreSource& source,
                                                    const std::string& scratch_parent);
  OpenedBackup(TemporaryDirectory directory, std::unique_ptr<engine::Engine> opened)
      : directory_(std::move(directory)), engine_(std::move(opened)) {}
  const metastore::engine::Engine& engine() const { return *engine_; }

 private:
  TemporaryDirectory directory_;
  std::unique_ptr<metastore::engine::Engine> engine_;
};

}  // namespace metastore::backup
