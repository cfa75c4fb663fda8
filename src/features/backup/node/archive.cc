#include "features/backup/node/archive.h"

#include <memory>
#include <utility>

namespace metastore::backup {
namespace {

constexpr std::string_view kArchiveKind = "archive";

Status CopyFile(const Backup& backup, const Manifest::File& file, const ByteSink& sink) {
  const Result<ByteSource> source = backup.open(file);
  return source.ok() ? Copy(*source, sink) : source.status();
}

Result<std::string_view> ReadData(FrameReader* frames, uint64_t* left_bytes) {
  if (*left_bytes == 0) return std::string_view();
  const Result<FrameType> type = frames->Next(kChunkBytes);
  if (!type.ok()) return type.status();
  const std::string_view bytes = frames->payload();
  if (*type != FrameType::kData || bytes.empty() || bytes.size() > *left_bytes) {
    return frames->Damaged("the data does not match the file list");
  }
  *left_bytes -= bytes.size();
  return bytes;
}

}  // namespace

ByteSource ExpectSize(ByteSource source, uint64_t size, const std::string& path) {
  return [source = std::move(source), left = size, path]() mutable -> Result<std::string_view> {
    Result<std::string_view> bytes = source();
    if (!bytes.ok()) return bytes;
    if (bytes->size() > left || (bytes->empty() && left != 0)) {
      return Status::Corruption(path + " has the wrong size");
    }
    left -= bytes->size();
    return bytes;
  };
}

Status VerifyFile(const Backup& backup, const Manifest::File& file) {
  return CopyFile(backup, file, [](std::string_view) { return Status::Ok(); });
}

Status Verify(const Backup& backup) {
  for (const Manifest::File& file : backup.manifest.files) {
    RETURN_IF_ERROR(VerifyFile(backup, file));
  }
  return backup.finish();
}

Status Unpack(const Backup& backup, const std::string& directory) {
  for (const Manifest::File& file : backup.manifest.files) {
    OutputFile out;
    RETURN_IF_ERROR(out.Open(directory + "/" + file.name));
    RETURN_IF_ERROR(
        CopyFile(backup, file, [&](std::string_view bytes) { return out.Write(bytes); }));
    RETURN_IF_ERROR(out.Commit());
  }
  return backup.finish();
}

Result<Backup> OpenArchive(const std::string& name, ByteSource source) {
  // Shared by the functions of the result.
  const auto frames = std::make_shared<FrameReader>(name, std::move(source));
  Result<Manifest> manifest = Manifest::Read(kArchiveKind, frames.get());
  if (!manifest.ok()) return manifest.status();
  const auto open = [frames](const Manifest::File& file) {
    return ByteSource(
        [frames, left = file.size]() mutable { return ReadData(frames.get(), &left); });
  };
  const auto finish = [frames] {
    const Result<FrameType> type = frames->Next(0);
    if (!type.ok() || *type == FrameType::kEnd) return type.status();
    return frames->Damaged("there is data after the last file");
  };
  return Backup{name, std::move(*manifest), open, finish};
}

ArchiveWriter::ArchiveWriter(Backup backup)
    : backup_(std::move(backup)), frames_(kArchiveKind, backup_.manifest.Encode()) {}

Result<std::string> ArchiveWriter::Next() {
  while (frames_.buffered_bytes() == 0 && !ended_) {
    if (file_) {
      const Result<std::string_view> bytes = file_();
      if (!bytes.ok()) return bytes.status();
      if (bytes->empty()) {
        file_ = nullptr;
      } else {
        frames_.Add(FrameType::kData, *bytes);
      }
    } else if (next_file_ < backup_.manifest.files.size()) {
      Result<ByteSource> opened = backup_.open(backup_.manifest.files[next_file_++]);
      if (!opened.ok()) return opened.status();
      file_ = std::move(*opened);
    } else {
      RETURN_IF_ERROR(backup_.finish());
      frames_.Add(FrameType::kEnd, {});
      ended_ = true;
    }
  }
  return frames_.Take();
}

}  // namespace metastore::backup
