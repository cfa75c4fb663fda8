#include "disk/private_parts.h"

#include <filesystem>
#include <vector>

#include "base/os/file_modes.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "disk/stream_files.h"

namespace metastore::engine {
namespace {

std::vector<std::string> NamesIn(const std::string& path) {
  Result<std::vector<std::string>> names = ListDirectory(path);
  if (!names.ok()) return {};
  std::erase(*names, "lost+found");
  return std::move(*names);
}

// Goes entry by entry, because a folder may be the root of a volume, which belongs to another user.
// Returns whether all is ours.
bool MakeOwnPrivate(const std::string& path, Shape shape) {
  if (!HasOwn(path, shape)) return false;
  bool is_own = true;
  for (const std::string& name : NamesIn(path)) {
    const std::optional<Shape> entry = ShapeOfEntry(shape, name);
    is_own &= entry && MakeOwnPrivate(path + "/" + name, *entry);
  }
  if (is_own) os::MakePrivate(path);
  return is_own;
}

}  // namespace

void MakePartsPrivate(const std::string& directory, const std::string& unix_socket) {
  // These two may be links to other volumes.
  MakeOwnPrivate(PathOf(directory, Part::kState) + "/.", Shape::kGenerations);
  MakeOwnPrivate(PathOf(directory, Part::kLog) + "/.", Shape::kSegments);
  MakeOwnPrivate(PathOf(directory, Part::kSave) + "/db", Shape::kGenerations);
  std::vector<std::string> others = NamesIn(directory);
  for (Part part{}; part < Part::kFormerFiles; part = Part(static_cast<uint8_t>(part) + 1)) {
    const std::string path = PathOf(directory, part);
    const bool is_own = HasOwn(directory, part) && CheckOwn(directory, part).ok();
    // Nothing shows who made an empty folder.
    if (is_own && !(IsDirectory(path) && NamesIn(path).empty())) os::MakePrivate(path);
    if (is_own || part == Part::kState || part == Part::kLog) std::erase(others, NameOf(part));
  }
  bool is_shared = false;
  for (const std::string& name : others) {
    if (MatchesName("damaged-#", name)) MakePartsPrivate(directory + "/" + name);
    is_shared |= !MatchesName("damaged-# snapshot", name);
  }
  std::error_code error;
  is_shared |=
      !unix_socket.empty() && std::filesystem::equivalent(ParentOf(unix_socket), directory, error);
  if (!is_shared) os::MakePrivate(directory);
}

}  // namespace metastore::engine
