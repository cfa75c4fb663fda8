#include "disk/spill_file.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <iterator>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/os/files.h"
#include "disk/file.h"

namespace metastore {
namespace {

// Bounds the search for a free range. The file grows if none of these is large enough.
constexpr int kMaxGapsSearched = 32;
// Disk space is freed in aligned parts of this size, because each call can wait for the disk.
// Smaller gaps are only reused.
constexpr uint64_t kHoleBytes = 16 << 20;

std::string LastError() { return std::generic_category().message(errno); }

}  // namespace

SpilledBytes::SpilledBytes(std::shared_ptr<SpillFile> file, uint64_t offset, size_t size)
    : file_(std::move(file)), offset_(offset), size_(size) {}

SpilledBytes::~SpilledBytes() { file_->Release(offset_, size_); }

bool SpilledBytes::Read(size_t from, std::span<char> to) const {
  CHECK_LE(from + to.size(), size_);
  return file_->Read(offset_ + from, to);
}

bool SpilledBytes::ReadCached(size_t from, std::span<char> to) const {
  CHECK_LE(from + to.size(), size_);
  return os::ReadCached(file_->fd_, to.data(), to.size(), offset_ + from) == std::ssize(to);
}

Result<std::shared_ptr<SpillFile>> SpillFile::Open(const std::string& directory) {
  const int fd = os::OpenNameless(directory);
  if (fd < 0) {
    return Status::IoError("cannot create a temporary file in " + directory + ": " + LastError());
  }
  return std::make_shared<SpillFile>(fd);
}

SpillFile::~SpillFile() { ::close(fd_); }

bool SpillFile::Fits(size_t bytes, uint64_t kept_bytes) const {
  struct statvfs disk = {};
  return ::fstatvfs(fd_, &disk) != 0 ||
         kept_bytes + used_bytes() + 2 * bytes <= uint64_t{disk.f_bavail} * disk.f_frsize;
}

std::shared_ptr<const SpilledBytes> SpillFile::Write(std::string_view bytes) {
  CHECK(!bytes.empty());
  if (!Fits(bytes.size(), floor_bytes_)) {
    Warn("they would take more than half of the free space");
    return nullptr;
  }
  uint64_t offset = 0;
  {
    const MutexLock lock(mutex_);
    offset = Allocate(bytes.size());
  }
  auto spilled = std::make_shared<const SpilledBytes>(shared_from_this(), offset, bytes.size());
  if (!engine::WriteAt(fd_, offset, bytes)) {
    Warn(LastError());
    return nullptr;
  }
  return spilled;
}

bool SpillFile::Append(std::string_view bytes) {
  return engine::WriteAt(fd_, used_bytes_.fetch_add(bytes.size()), bytes);
}

bool SpillFile::Read(uint64_t offset, std::span<char> to) const {
  while (!to.empty()) {
    const ssize_t n = ::pread(fd_, to.data(), to.size(), static_cast<off_t>(offset));
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) return false;
    offset += static_cast<size_t>(n);
    to = to.subspan(static_cast<size_t>(n));
  }
  return true;
}

uint64_t SpillFile::Allocate(size_t size) {
  used_bytes_ += size;
  auto gap = gaps_.begin();
  for (int i = 0; i < kMaxGapsSearched && gap != gaps_.end(); ++i, ++gap) {
    const auto [offset, room] = *gap;
    if (room < size) continue;
    gaps_.erase(gap);
    if (room > size) gaps_.emplace(offset + size, room - size);
    return offset;
  }
  return std::exchange(end_, end_ + size);
}

void SpillFile::Release(uint64_t offset, size_t size) {
  const auto round_down = [](uint64_t at) { return at / kHoleBytes * kHoleBytes; };
  const uint64_t first_part = round_down(offset);
  const uint64_t parts_end = round_down(offset + size + kHoleBytes - 1);
  const MutexLock lock(mutex_);
  used_bytes_ -= size;
  uint64_t end = offset + size;
  auto next = gaps_.lower_bound(offset);
  if (next != gaps_.end() && next->first == end) {
    end += next->second;
    next = gaps_.erase(next);
  }
  if (next != gaps_.begin() && std::prev(next)->first + std::prev(next)->second == offset) {
    offset = std::prev(next)->first;
    gaps_.erase(std::prev(next));
  }
  // This and the truncation below only save space, so their failure is harmless.
  const uint64_t from = std::max(first_part, round_down(offset + kHoleBytes - 1));
  const uint64_t to = end == end_ ? parts_end : std::min(parts_end, round_down(end));
  if (from < to) os::PunchHole(fd_, from, to - from);
  if (end < end_) {
    gaps_.emplace(offset, end - offset);
    return;
  }
  end_ = offset;
  if (end_ == 0) std::ignore = ::ftruncate(fd_, 0);
}

void SpillFile::Warn(std::string_view reason) {
  const MutexLock lock(mutex_);
  const auto now = std::chrono::steady_clock::now();
  if (now < next_warning_) return;
  next_warning_ = now + std::chrono::minutes(1);
  log::warn("cannot move unread replies to disk: {}", reason);
}

}  // namespace metastore
