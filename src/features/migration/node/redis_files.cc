#include "features/migration/node/redis_files.h"

#include "disk/file.h"
#include "disk/stream_files.h"
#include "features/migration/node/aof_reader.h"

namespace metastore::migration {
namespace {

constexpr std::string_view kManifestSuffix = ".manifest";
constexpr size_t kMaxManifestBytes = 1 << 20;

// Redis gives unfinished files the prefix "temp-".
std::vector<std::string> PathsEndingIn(const std::string& directory, std::string_view suffix) {
  std::vector<std::string> paths;
  const Result<std::vector<std::string>> names = engine::ListDirectory(directory);
  if (!names.ok()) return paths;
  for (const std::string& name : *names) {
    if (name.ends_with(suffix) && !name.starts_with("temp-"))
      paths.push_back(directory + "/" + name);
  }
  return paths;
}

Result<std::vector<std::string>> FilesOfManifest(const std::string& path) {
  if (!Exists(path)) return engine::ErrnoStatus("open", path, ENOENT);
  const Result<std::string> text = engine::ReadSmallFile(path, kMaxManifestBytes);
  if (!text.ok()) return text.status();
  Result<std::vector<std::string>> files = ParseAofManifest(*text);
  if (!files.ok()) return Status::Corruption(path + ": " + files.status().message());
  for (std::string& file : *files) file = ParentOf(path) + "/" + file;
  return files;
}

}  // namespace

Result<std::vector<std::string>> InputFilesOf(const std::string& path) {
  if (path.ends_with(kManifestSuffix)) return FilesOfManifest(path);
  if (!IsDirectory(path)) return std::vector{path};
  RETURN_IF_ERROR(engine::ListDirectory(path).status());
  std::vector<std::string> choices = PathsEndingIn(path, kManifestSuffix);
  if (choices.size() == 1) return FilesOfManifest(choices[0]);
  if (choices.empty()) choices = FindRedisFiles(path);
  std::string message = path + " is not an appendonlydir with one manifest";
  for (size_t i = 0; i < choices.size(); ++i) message += (i == 0 ? "; name " : " or ") + choices[i];
  return Status::InvalidArgument(message);
}

std::vector<std::string> FindRedisFiles(const std::string& directory) {
  std::vector<std::string> paths = PathsEndingIn(directory, "");
  std::erase_if(paths, [](const std::string& path) {
    return !path.ends_with(".rdb") && !path.ends_with(".aof") &&
           PathsEndingIn(path, ".aof.manifest").empty();
  });
  std::stable_partition(paths.begin(), paths.end(),
                        [](const std::string& path) { return !path.ends_with(".rdb"); });
  return paths;
}

}  // namespace metastore::migration
