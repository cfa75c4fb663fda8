// A checkpoint is a Snapshot in a file, which saves a restarted node from building it again. It is
// never synced: one that is damaged, or that does not agree with the index, is ignored.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "features/search/derived/snapshot.h"

namespace metastore::search {

Status SaveCheckpoint(const std::string& path, const Definition& definition,
                      const Snapshot& snapshot);

// No slot is live until AdoptCheckpoint.
std::optional<Snapshot> LoadCheckpoint(const std::string& path, const Definition& definition,
                                       uint64_t max_bytes);
// Compares every slot with the tree, which is at least as new. False if it has another history.
bool AdoptCheckpoint(const types::Tree& sequence, Snapshot* snapshot);

}  // namespace metastore::search
