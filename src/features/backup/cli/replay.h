// Applies archived log entries to a restored backup, with the state machine that a node uses. The
// result is compared with the effect digests that the nodes recorded in the archive.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/text/operator_text.h"
#include "commands/core/command_spec.h"
#include "engine/engine.h"
#include "features/backup/node/catalog.h"
#include "features/backup/state/key_watch.h"

namespace metastore::backup {

// The wall-clock stamp; none for a membership change or a leader's empty first entry. Fails if this
// binary cannot read the entry.
Result<std::optional<int64_t>> EntryTime(const raft::Entry& entry);

// A copy of `entry` with only its first `count` commands. It must have more than that.
Result<raft::Entry> KeepFirstCommands(const raft::Entry& entry, uint64_t count);

// Follows a key through a replay.
struct KeySearch {
  std::string key;
  std::optional<int> db;  // none: all databases
  // Called after each entry. False ends the replay.
  std::function<bool(const raft::Entry& entry, int64_t time_ms, const KeyChanges& changes)>
      on_entry;
};

// `engine`, in `directory`, holds the backup `base`. Without `until`, the whole archive is applied.
// It is an error if the archive has a gap before `until` or does not reach it.
Status Replay(const Catalog& catalog, const Manifest& base, const std::optional<LogPoint>& until,
              commands::CommandFinder find_command, const std::string& directory,
              engine::Engine* engine, const KeySearch* search = nullptr);

}  // namespace metastore::backup
