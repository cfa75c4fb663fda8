#include "disk/direct_reader.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/os/files.h"
#include "disk/file.h"

namespace metastore::engine {

DirectReader::~DirectReader() {
  if (fd_ >= 0) ::close(fd_);
}

Status DirectReader::Open(const std::string& path) {
  path_ = path;
  fd_ = OpenToRead(path, &size_);
  if (fd_ < 0) return ReadFailure(path, errno);
  is_direct_ = !rules_.uses_cache && os::BypassCache(fd_);
  return Status::Ok();
}

Result<std::string_view> DirectReader::Read(uint64_t offset, size_t bytes) {
  // O_DIRECT needs the offset, the length and the address to be multiples of the disk's blocks.
  constexpr size_t kAlignment = 4096;
  if (offset >= size_) return std::string_view();
  bytes = std::min<uint64_t>(bytes, size_ - offset);
  if (rules_.pace) RETURN_IF_ERROR(rules_.pace(bytes));
  const size_t skipped = offset % kAlignment;
  const size_t length = (skipped + bytes + kAlignment - 1) / kAlignment * kAlignment;
  if (buffer_.size() < length + kAlignment) buffer_.resize(length + kAlignment);
  char* const out = &buffer_[-reinterpret_cast<uintptr_t>(buffer_.data()) % kAlignment];
  int64_t read = ReadAt(fd_, offset - skipped, out, length);
  if (read < 0 && errno == EINVAL && is_direct_) {
    // The file system refuses O_DIRECT, or the unaligned read that finds the end of the file.
    os::BypassCache(fd_, false);
    read = ReadAt(fd_, offset - skipped, out, length);
    is_direct_ = read >= 0 && os::BypassCache(fd_);
  }
  if (read < 0) return ReadFailure(path_, errno);
  const auto done = static_cast<size_t>(read);
  return std::string_view(out, done).substr(std::min(skipped, done), bytes);
}

}  // namespace metastore::engine
