#include "engine/live_state.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "disk/file.h"
#include "disk/layout.h"
#include "engine/checkpoint_record.h"
#include "engine/core/system_keys.h"
#include "engine/generation.h"
#include "engine/manifest_check.h"

namespace metastore::engine {
namespace {

constexpr size_t kMaxCurrentBytes = 4096;

// The path that the file CURRENT in `directory` names. That file has no checksum, so it counts as
// damaged if it names nothing that exists.
Result<std::string> FollowCurrent(const std::string& directory) {
  const std::string path = directory + "/CURRENT";
  const Result<std::string> current = ReadSmallFile(path, kMaxCurrentBytes);
  if (current.code() == Code::kNotFound) return ReadFailure(path, ENOENT);
  RETURN_IF_ERROR(current.status());
  const Result<std::vector<std::string>> names = ListDirectory(directory);
  RETURN_IF_ERROR(names.status());
  for (const std::string& name : *names) {
    if (name + "\n" == *current) return directory + "/" + name;
  }
  return Status::Corruption("the file " + path + " is damaged, or what it names is missing");
}

}  // namespace

Result<std::string> FindLiveState(const std::string& data_directory) {
  Result<std::string> live = FollowCurrent(PathOf(data_directory, Part::kState));
  RETURN_IF_ERROR(live.status());
  RETURN_IF_ERROR(FollowCurrent(*live).status());
  // RocksDB accepts any content of this file, and creates a missing one.
  const Status identity = ReadSmallFile(*live + "/IDENTITY", kMaxCurrentBytes).status();
  return identity.code() == Code::kCorruption ? identity : live;
}

Status CheckLiveStateReaches(const std::string& data_directory, uint64_t index) {
  if (index == 0) return Status::Ok();
  const Result<std::string> live = FindLiveState(data_directory);
  RETURN_IF_ERROR(live.status());
  RETURN_IF_ERROR(CheckManifests(*live));
  Status failure;
  const std::string record = ReadCheckpointRecord(*live, kAppliedKey, &failure).value_or("");
  const uint64_t applied = DecodeApplied(record).value_or(Applied()).index;
  if (!failure.ok() || applied >= index) return failure;
  return Status::Corruption("the state in " + *live + " ends at index " + std::to_string(applied) +
                            " and the log begins after index " + std::to_string(index) +
                            ": entries between them are lost, or the MANIFEST is damaged");
}

Status ReplaceLiveState(const std::string& data_directory, const std::string& checkpoint) {
  const std::string db = PathOf(data_directory, Part::kState);
  RETURN_IF_ERROR(CreateDirectories(db));
  const Result<std::vector<std::string>> names = ListDirectory(db);
  RETURN_IF_ERROR(names.status());
  // CURRENT may be the damaged file.
  uint64_t last = 0;
  for (const std::string& name : *names) {
    last = std::max<uint64_t>(last, std::strtoull(name.c_str(), nullptr, 10));
  }
  const std::string name = GenerationName(last + 1);
  RETURN_IF_ERROR(Rename(checkpoint, db + "/" + name));
  RETURN_IF_ERROR(SyncDirectory(db));
  return WriteFileAtomically(db + "/CURRENT", name + "\n");
}

}  // namespace metastore::engine
