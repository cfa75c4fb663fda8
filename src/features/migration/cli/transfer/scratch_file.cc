#include "features/migration/cli/transfer/scratch_file.h"

#include <cerrno>
#include <cstdlib>

#include "disk/file.h"
#include "disk/stream_files.h"

namespace metastore::migration {

Status ScratchFile::Failure(std::string_view action) const {
  const Status status = engine::ErrnoStatus(action, directory_, errno);
  return {status.code(), status.message() + "; choose another directory with --temp-dir"};
}

Status ScratchFile::Append(std::string_view bytes) {
  RETURN_IF_ERROR(CheckInterrupt());
  if (file_ == nullptr) {
    Result<std::shared_ptr<SpillFile>> opened = SpillFile::Open(directory_);
    if (!opened.ok()) return Failure("create a temporary file in");
    file_ = std::move(*opened);
  }
  return file_->Append(bytes) ? Status::Ok() : Failure("write a temporary file in");
}

rdb::Source ScratchFile::ReadFrom(uint64_t offset) const {
  return [this, offset](char* buffer, size_t size) mutable -> Result<size_t> {
    RETURN_IF_ERROR(CheckInterrupt());
    size = std::min<uint64_t>(size, this->size() - offset);
    if (size > 0 && !file_->Read(offset, {buffer, size}))
      return Failure("read a temporary file in");
    offset += size;
    return size;
  };
}

Status CheckInterrupt() {
  return WasInterrupted() ? Status(Code::kUnavailable, "interrupted") : Status::Ok();
}

}  // namespace metastore::migration
