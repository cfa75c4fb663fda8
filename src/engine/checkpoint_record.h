// Looks into a checkpoint that nobody has open.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "disk/direct_reader.h"

namespace metastore::engine {

// The value of a kSystem key in the checkpoint at `directory`; nothing when it is absent or the
// checkpoint cannot be read, which also sets `failure`. Any thread.
std::optional<std::string> ReadCheckpointRecord(const std::string& directory,
                                                std::string_view system_key,
                                                Status* failure = nullptr);

// The files that its MANIFEST lists, without those that a crash has left unfinished. For all three
// functions, kCorruption means that a file is damaged, short, missing or unreadable.
Result<std::vector<std::string>> ListLiveFiles(const std::string& directory);
// Reads every block of those files. It starts with one that the text `suspicion` names.
Status VerifyCheckpoint(const std::string& directory, std::string_view suspicion = {},
                        const ReadRules& rules = {});
// Verifies a table, a blob file or a MANIFEST, which may be growing. Other files pass.
Status VerifyCheckpointFile(const std::string& directory, const std::string& name,
                            const ReadRules& rules = {});

}  // namespace metastore::engine
