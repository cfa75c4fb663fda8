// An archive is one backup as a single stream that is written and read without seeking. Its header
// is the manifest, and its data frames hold the files in that order. No frame spans two files.
#pragma once

#include <functional>
#include <string>

#include "disk/stream_files.h"
#include "features/backup/node/frames.h"
#include "features/backup/node/manifest.h"

namespace metastore::backup {

// Supplies a backup's files. Each is opened once, in the manifest's order, and read to its end.
using OpenFile = std::function<Result<ByteSource>(const Manifest::File& file)>;

// A backup in any of its forms, ready to be read once. Reading verifies it.
struct Backup {
  std::string name;  // for messages
  Manifest manifest;
  OpenFile open;
  // Called after the last file.
  std::function<Status()> finish = [] { return Status::Ok(); };
};

// Passes the bytes of `source` on, and fails unless there are exactly `size`.
ByteSource ExpectSize(ByteSource source, uint64_t size, const std::string& path);
// These read and discard the bytes.
Status VerifyFile(const Backup& backup, const Manifest::File& file);
Status Verify(const Backup& backup);
// Writes its files durably into an existing directory.
Status Unpack(const Backup& backup, const std::string& directory);

// Reads only the header until the files are asked for.
Result<Backup> OpenArchive(const std::string& name, ByteSource source);

class ArchiveWriter {
 public:
  explicit ArchiveWriter(Backup backup);
  // The next piece, with at most kChunkBytes of file data. Empty: the archive is complete.
  Result<std::string> Next();

 private:
  const Backup backup_;
  FrameWriter frames_;
  size_t next_file_ = 0;
  ByteSource file_;
  bool ended_ = false;
};

}  // namespace metastore::backup
