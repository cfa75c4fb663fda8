#include "engine/live_state.h"

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "disk/file.h"
#include "engine/checkpoint_record.h"
#include "engine/generation.h"

namespace metastore::engine {
namespace {

constexpr size_t kMaxCurrentBytes = 4096;

// A file named CURRENT has no checksum. It counts as damaged if its directory has files with
// `prefix`, and it names none of them.
Status VerifyCurrent(const std::string& directory, std::string_view prefix) {
  const Result<std::vector<std::string>> names = ListDirectory(directory);
  RETURN_IF_ERROR(names.status());
  const Result<std::string> current = ReadSmallFile(directory + "/CURRENT", kMaxCurrentBytes);
  RETURN_IF_ERROR(current.status());
  const auto is_candidate = [prefix](const std::string& name) { return name.starts_with(prefix); };
  const auto is_named = [&current](const std::string& name) { return name + "\n" == *current; };
  if (std::ranges::none_of(*names, is_candidate) || std::ranges::any_of(*names, is_named)) {
    return Status::Ok();
  }
  return Status::Corruption("the file " + directory + "/CURRENT is damaged");
}

}  // namespace

Status VerifyLiveState(const std::string& data_directory, std::string_view suspicion) {
  const std::string db = data_directory + "/db";
  RETURN_IF_ERROR(VerifyCurrent(db, "0"));
  const Result<uint64_t> generation = ReadCurrentGeneration(db);
  RETURN_IF_ERROR(generation.status());
  const std::string live = db + "/" + GenerationName(*generation);
  RETURN_IF_ERROR(VerifyCurrent(live, "MANIFEST-"));
  return VerifyCheckpoint(live, suspicion);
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
