// Engine checkpoints as backups. RocksDB's own checksums of a file are verified before it is read,
// or damage on the node's disk would be stored under a fresh, valid checksum.
#pragma once

#include <cstdint>
#include <string>

#include "disk/data_directory.h"
#include "disk/direct_reader.h"
#include "engine/engine.h"
#include "features/backup/node/archive.h"

namespace metastore::backup {

// Holds the checkpoints of the backups in progress.
inline std::string StagingDirectory(const std::string& data_directory) {
  return PathOf(data_directory, engine::Part::kStaging);
}

// Reads the file of the running node, and reports its damage to engine::Damage.
Result<engine::Identity> ReadOwnIdentity(const std::string& data_directory);

// A backup of everything that `engine` has committed. It consists of hard links, each of which is
// removed when its file is opened, or with the result. Damage is reported too. Any thread.
Result<Backup> TakeCheckpoint(engine::Engine* engine, const std::string& data_directory,
                              int64_t taken_ms);
// The directory that SAVE wrote, or a copy. It is not modified.
Result<Backup> OpenSavedBackup(const std::string& directory);

// The bytes of the checkpoint's data files that the live database no longer uses.
uint64_t HeldBytes(const std::string& checkpoint, const std::string& data_directory);
// Removes the staged checkpoints that hold at least that much, which makes their backups fail. It
// works even while their threads hang.
Status DropStagedCheckpoints(const std::string& data_directory, uint64_t min_held_bytes);

}  // namespace metastore::backup
