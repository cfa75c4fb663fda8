#include "migration/transfer/scratch_file.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "backup/files.h"
#include "disk/file.h"

namespace metastore::transfer {

ScratchFile::~ScratchFile() {
  if (fd_ >= 0) close(fd_);
}

Status ScratchFile::Failure(std::string_view action) const {
  const Status status = engine::ErrnoStatus(action, directory_, errno);
  return {status.code(), status.message() + "; choose another directory with --temp-dir"};
}

Status ScratchFile::Append(std::string_view bytes) {
  RETURN_IF_ERROR(CheckInterrupt());
  if (fd_ < 0) {
    std::string path = directory_ + "/metastore-import-XXXXXX";
    fd_ = mkstemp(path.data());
    if (fd_ < 0 || unlink(path.c_str()) != 0) return Failure("create a temporary file in");
  }
  if (!engine::WriteAt(fd_, size_, bytes)) return Failure("write a temporary file in");
  size_ += bytes.size();
  return Status::Ok();
}

rdb::Source ScratchFile::ReadFrom(uint64_t offset) const {
  return [this, offset](char* buffer, size_t size) mutable -> Result<size_t> {
    RETURN_IF_ERROR(CheckInterrupt());
    const ssize_t bytes = pread(fd_, buffer, size, static_cast<off_t>(offset));
    if (bytes < 0) return Failure("read a temporary file in");
    offset += static_cast<uint64_t>(bytes);
    return static_cast<size_t>(bytes);
  };
}

Status CheckInterrupt() {
  return backup::WasInterrupted() ? Status(Code::kUnavailable, "interrupted") : Status::Ok();
}

}  // namespace metastore::transfer
