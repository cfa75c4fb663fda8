#include "features/scrub/node/files.h"

#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "disk/data_directory.h"
#include "disk/file.h"
#include "engine/checkpoint_record.h"
#include "engine/live_state.h"
#include "wal/log_files.h"

namespace metastore::scrub {
namespace {

using engine::Damage;

uint64_t SizeOrZero(const std::string& path) {
  std::error_code error;
  const uintmax_t bytes = std::filesystem::file_size(path, error);
  return error ? 0 : bytes;
}

Status ListCheckpoint(const std::string& checkpoint, const std::string& data_directory,
                      std::vector<File>* files) {
  const Result<std::vector<std::string>> names = engine::ListLiveFiles(checkpoint);
  RETURN_IF_ERROR(names.status());
  const Result<std::string> found = engine::FindLiveState(data_directory);
  RETURN_IF_ERROR(found.status());
  const std::string& live = *found;
  for (const std::string& name : *names) {
    const uint64_t bytes = SizeOrZero(live + "/" + name);
    // After a snapshot, the name can belong to another file that is still being written.
    if (name.starts_with("MANIFEST-") || bytes == SizeOrZero(checkpoint + "/" + name)) {
      files->push_back({Damage::kState, live, name, bytes});
    }
  }
  return Status::Ok();
}

}  // namespace

bool File::Exists() const { return ::access(path().c_str(), F_OK) == 0 || errno != ENOENT; }

Status File::Verify(const engine::ReadRules& rules) const {
  if (part == Damage::kState) return engine::VerifyCheckpointFile(directory, name, rules);
  if (part == Damage::kLog) return engine::VerifySectors(path(), segment, rules);
  engine::DirectReader reader(rules);
  RETURN_IF_ERROR(reader.Open(path()));
  const Result<std::string_view> text = reader.Read(0);
  RETURN_IF_ERROR(text.status());
  if (engine::DecodeIdentity(std::string(*text)).ok()) return Status::Ok();
  return Status::Corruption("the identity file " + path() + " is damaged");
}

// The checkpoint is deleted at once, because its links would keep deleted data on the disk.
Status ListStateFiles(engine::Engine* engine, const std::string& data_directory,
                      std::vector<File>* files) {
  const std::string scratch = PathOf(data_directory, engine::Part::kScrubScratch);
  RETURN_IF_ERROR(RemoveOwn(data_directory, engine::Part::kScrubScratch));
  RETURN_IF_ERROR(engine::CreateDirectories(scratch));
  Status status = engine->Checkpoint(scratch + "/db");
  if (status.ok()) status = ListCheckpoint(scratch + "/db", data_directory, files);
  const Status removed = RemoveOwn(data_directory, engine::Part::kScrubScratch);
  return status.ok() ? removed : status;
}

Status ListLogFiles(const std::string& data_directory, std::vector<File>* files) {
  const std::string log = PathOf(data_directory, engine::Part::kLog);
  const Result<std::vector<std::string>> names = engine::ListDirectory(log);
  RETURN_IF_ERROR(names.status());
  files->push_back(
      {Damage::kIdentity, data_directory, std::string(NameOf(engine::Part::kIdentity))});
  for (const std::string& name : *names) {
    const std::optional<uint32_t> segment = engine::SegmentNumber(name);
    if (segment)
      files->push_back({Damage::kLog, log, name, SizeOrZero(log + "/" + name), *segment});
  }
  return Status::Ok();
}

}  // namespace metastore::scrub
