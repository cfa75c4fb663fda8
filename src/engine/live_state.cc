#include "engine/live_state.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "disk/file.h"
#include "engine/checkpoint_record.h"
#include "engine/generation.h"

namespace metastore::engine {

Status VerifyLiveState(const std::string& data_directory, std::string_view suspicion) {
  const std::string db = data_directory + "/db";
  const Result<uint64_t> generation = ReadCurrentGeneration(db);
  RETURN_IF_ERROR(generation.status());
  return VerifyCheckpoint(db + "/" + GenerationName(*generation), suspicion);
}

Status ReplaceLiveState(const std::string& data_directory, const std::string& checkpoint) {
  const std::string db = data_directory + "/db";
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
