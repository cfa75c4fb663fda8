// VOLUMES := state:(0|1) log:(0|1) "\n"      1: the part has a volume of its own
#include "disk/volumes.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "disk/file.h"
#include "disk/stream_files.h"

namespace metastore::engine {
namespace {

constexpr std::array kVolumeParts = {Part::kState, Part::kLog};

bool HasOwnVolume(const std::string& directory, Part part) {
  const std::string path = PathOf(directory, part);
  struct stat own = {}, parent = {};
  return os::IsMountPoint(path) ||
         (::stat(path.c_str(), &own) == 0 && ::stat(directory.c_str(), &parent) == 0 &&
          own.st_dev != parent.st_dev);
}

std::string ReadVolumes(const std::string& directory) {
  const Result<std::string> text =
      ReadFileHead(PathOf(directory, Part::kVolumes), kVolumeParts.size());
  return text.ok() && text->size() == kVolumeParts.size() ? *text : "00";
}

// No volume is dropped, because one that is away looks like none.
std::string WithNewVolumes(const std::string& directory) {
  std::string text = ReadVolumes(directory);
  for (size_t i = 0; i < kVolumeParts.size(); ++i) {
    if (HasOwnVolume(directory, kVolumeParts[i])) text[i] = '1';
  }
  return text;
}

}  // namespace

std::string VolumeOf(const std::string& directory, Part part) {
  const std::string path = PathOf(directory, part);
  return IsElsewhere(path) ? path : directory;
}

std::string FullestVolume(const std::string& directory) {
  const std::array paths = {directory, VolumeOf(directory, Part::kState),
                            VolumeOf(directory, Part::kLog)};
  return *std::ranges::min_element(paths, {}, [](const std::string& path) {
    std::error_code error;  // the result is then the highest number
    return std::filesystem::space(path, error).available;
  });
}

Status CheckVolumes(const std::string& directory) {
  const std::string recorded = ReadVolumes(directory);
  for (size_t i = 0; i < kVolumeParts.size(); ++i) {
    const std::string path = PathOf(directory, kVolumeParts[i]);
    const bool is_dangling = IsElsewhere(path) && !IsDirectory(path);
    if (!is_dangling && (recorded[i] != '1' || HasOwnVolume(directory, kVolumeParts[i]))) continue;
    const Result<bool> is_vacant = IsVacant(directory, kVolumeParts[i]);
    RETURN_IF_ERROR(is_vacant.status());  // an outage
    if (is_dangling && !*is_vacant) continue;
    return Status::IoError(fmt::format(
        "the volume of {} is not mounted; mount it and try again. If you have moved its files on "
        "purpose, or it is lost for good, delete {}",
        path, is_dangling ? "that link" : PathOf(directory, Part::kVolumes)));
  }
  if (Exists(PathOf(directory, Part::kIdentity))) return Status::Ok();
  std::error_code error;
  if (std::filesystem::equivalent(PathOf(directory, Part::kState), PathOf(directory, Part::kLog),
                                  error)) {
    return Status::InvalidArgument("db and raft in " + directory +
                                   " are the same folder; give each its own");
  }
  for (Part part = Part::kDamaged; part < Part::kFormerFiles;
       part = Part(static_cast<uint8_t>(part) + 1)) {
    // SAVE refuses its folder by itself, and a backup-dir may be mounted there.
    const bool may_be_mounted = part == Part::kLog || part == Part::kSearch || part == Part::kSave;
    if (may_be_mounted || !os::IsMountPoint(PathOf(directory, part))) continue;
    return Status::InvalidArgument(PathOf(directory, part) +
                                   " is a mount point, but the node must be able to replace it; "
                                   "only db, raft and search can have volumes of their own");
  }
  return Status::Ok();
}

bool HasNewVolume(const std::string& directory) {
  return WithNewVolumes(directory) != ReadVolumes(directory);
}

Status RecordVolumes(const std::string& directory) {
  if (!HasNewVolume(directory)) return Status::Ok();
  return WriteOwn(directory, Part::kVolumes, WithNewVolumes(directory) + "\n");
}

}  // namespace metastore::engine
