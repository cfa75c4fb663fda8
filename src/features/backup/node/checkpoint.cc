#include "features/backup/node/checkpoint.h"

#include <sys/stat.h>

#include <cerrno>
#include <memory>
#include <optional>
#include <utility>

#include "base/os/files.h"
#include "disk/damage.h"
#include "disk/file.h"
#include "disk/restore_mark.h"
#include "engine/checkpoint_record.h"
#include "engine/core/system_keys.h"
#include "engine/generation.h"
#include "features/backup/state/survey.h"

namespace metastore::backup {
namespace {

constexpr size_t kMaxMarkBytes = 8192;

Result<std::string> CurrentGeneration(const std::string& data_directory) {
  const std::string db = PathOf(data_directory, engine::Part::kState);
  const Result<uint64_t> number = engine::ReadCurrentGeneration(db);
  if (!number.ok()) return number.status();
  return db + "/" + engine::GenerationName(*number);
}

Result<Manifest> Describe(const std::string& checkpoint, const engine::Identity& identity) {
  const Result<std::vector<std::string>> names = engine::ListDirectory(checkpoint);
  if (names.code() == Code::kNotFound) return Status::Corruption(checkpoint + " is missing");
  if (!names.ok()) return names.status();
  Manifest manifest;
  manifest.identity = identity;
  for (const std::string& name : *names) {
    const std::string path = checkpoint + "/" + name;
    struct stat about = {};
    if (::stat(path.c_str(), &about) != 0) return engine::ErrnoStatus("examine", path, errno);
    const auto modified_ns = static_cast<uint64_t>(os::ModifiedNs(about));
    manifest.files.push_back({name, static_cast<uint64_t>(about.st_size), modified_ns});
  }
  Status unreadable;
  const auto record = [&](std::string_view key) {
    return engine::ReadCheckpointRecord(checkpoint, key, &unreadable).value_or("");
  };
  // Absent before state machine 4.
  const engine::EntrySettings settings =
      engine::DecodeEntrySettings(record(engine::kEntrySettingsKey))
          .value_or(engine::EntrySettings());
  const std::optional<engine::Applied> applied = engine::DecodeApplied(record(engine::kAppliedKey));
  if (!applied) return Status::Corruption("cannot read the applied index in " + checkpoint);
  manifest.history_id = settings.history_id;
  manifest.machine_version = settings.machine_version;
  manifest.index = applied->index;
  manifest.taken_ms = manifest.entry_ms = applied->now_ms - settings.expiry_offset_ms;
  if (settings.machine_version >= engine::kSharding) {
    if (const auto survey = Survey::Of(record)) manifest.shard = survey->Encode();
  }
  RETURN_IF_ERROR(unreadable);
  return manifest;
}

Result<ByteSource> OpenVerified(const std::string& checkpoint, const Manifest::File& file) {
  const std::string path = checkpoint + "/" + file.name;
  RETURN_IF_ERROR(engine::VerifyCheckpointFile(checkpoint, file.name, {.uses_cache = true}));
  Result<ByteSource> source = OpenInput(path);
  if (!source.ok()) return source;
  return ExpectSize(std::move(*source), file.size, path);
}

}  // namespace

Result<engine::Identity> ReadOwnIdentity(const std::string& data_directory) {
  Result<engine::Identity> identity = engine::DataDirectory::Peek(data_directory);
  if (identity.code() == Code::kCorruption) {
    engine::Damage::OfProcess().Report(engine::Damage::kIdentity, identity.status().message());
  }
  return identity;
}

Result<Backup> TakeCheckpoint(engine::Engine* engine, const std::string& data_directory,
                              int64_t taken_ms) {
  const Result<engine::Identity> identity = ReadOwnIdentity(data_directory);
  if (!identity.ok()) return identity.status();
  RETURN_IF_ERROR(engine::CreateDirectories(StagingDirectory(data_directory)));
  Result<TemporaryDirectory> created = TemporaryDirectory::Create(StagingDirectory(data_directory));
  if (!created.ok()) return created.status();
  // Shared by the copies of `open`.
  const auto staging = std::make_shared<TemporaryDirectory>(std::move(*created));
  const std::string checkpoint = staging->path() + "/db";
  Result<Manifest> manifest = Status::NotFound();
  RETURN_IF_ERROR(engine::Damage::OfProcess().VerifyState([&] {
    RETURN_IF_ERROR(RemoveOwn(checkpoint, engine::Shape::kDatabase));
    RETURN_IF_ERROR(engine->Checkpoint(checkpoint));
    RETURN_IF_ERROR(engine::ListLiveFiles(checkpoint).status());
    manifest = Describe(checkpoint, *identity);
    // A node that has applied nothing has no manifest either.
    return manifest.ok() ? Status::Ok()
                         : engine::VerifyCheckpoint(checkpoint, {}, {.uses_cache = true});
  }));
  if (!manifest.ok()) return manifest.status();
  manifest->taken_ms = taken_ms;
  const auto open = [staging, checkpoint](const Manifest::File& file) -> Result<ByteSource> {
    Result<ByteSource> source = Status::NotFound();
    RETURN_IF_ERROR(engine::Damage::OfProcess().VerifyState([&] {
      source = OpenVerified(checkpoint, file);
      if (Exists(checkpoint)) return source.status();
      return Status(Code::kNoSpace,
                    "the backup was cancelled because it kept deleted data on a nearly full disk; "
                    "try again");
    }));
    RETURN_IF_ERROR(RemoveOwn(checkpoint + "/" + file.name, engine::Shape::kAnyFile));
    return source;
  };
  return Backup{checkpoint, std::move(*manifest), open};
}

Result<Backup> OpenSavedBackup(const std::string& directory) {
  RETURN_IF_ERROR(engine::CheckNotRestoring(directory));
  const std::string mark = PathOf(directory, engine::Part::kBackupMark);
  const Result<std::string> text = engine::ReadSmallFile(mark, kMaxMarkBytes);
  if (!text.ok()) return text.status();
  const Result<engine::Identity> identity = engine::DecodeIdentity(*text);
  if (!identity.ok())
    return Status::Corruption(mark + " is damaged: " + identity.status().message());
  const Result<std::string> checkpoint = CurrentGeneration(directory);
  if (!checkpoint.ok()) return checkpoint.status();
  Result<Manifest> manifest = Describe(*checkpoint, *identity);
  if (!manifest.ok()) return manifest.status();
  return Backup{directory, std::move(*manifest), [path = *checkpoint](const Manifest::File& file) {
                  return OpenVerified(path, file);
                }};
}

uint64_t HeldBytes(const std::string& checkpoint, const std::string& data_directory) {
  const Result<std::vector<std::string>> names = engine::ListDirectory(checkpoint);
  if (!names.ok()) return 0;
  const Result<std::string> live = CurrentGeneration(data_directory);
  if (!live.ok()) return 0;
  uint64_t bytes = 0;
  for (const std::string& name : *names) {
    struct stat held = {}, used = {};
    if (!IsDataFile(name) || ::stat((checkpoint + "/" + name).c_str(), &held) != 0) continue;
    const bool is_live =
        ::stat((*live + "/" + name).c_str(), &used) == 0 && used.st_ino == held.st_ino;
    if (!is_live) bytes += static_cast<uint64_t>(held.st_size);
  }
  return bytes;
}

Status DropStagedCheckpoints(const std::string& data_directory, uint64_t min_held_bytes) {
  const std::string staging = StagingDirectory(data_directory);
  const Result<std::vector<std::string>> names = engine::ListDirectory(staging);
  if (!names.ok()) return names.code() == Code::kNotFound ? Status::Ok() : names.status();
  for (const std::string& name : *names) {
    const std::string checkpoint = staging + "/" + name + "/db";
    if (HeldBytes(checkpoint, data_directory) < min_held_bytes) continue;
    if (!name.starts_with(kTemporaryPrefix)) continue;
    // Renamed first, so that its backup cannot take a partial listing for the whole.
    RETURN_IF_ERROR(engine::Rename(checkpoint, checkpoint + ".dropped"));
    RETURN_IF_ERROR(RemoveOwn(checkpoint + ".dropped", engine::Shape::kDatabase));
  }
  return Status::Ok();
}

}  // namespace metastore::backup
