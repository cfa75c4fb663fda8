// SpillFile: temporary disk space for bytes that must be kept but do not fit in memory, such as the
// replies that a client has not read yet. The file has no name, so a crash leaves nothing behind.
// Any thread.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "base/status.h"

namespace metastore {

class SpillFile;

// A range of a SpillFile. Its space is released with the object.
class SpilledBytes {
 public:
  SpilledBytes(std::shared_ptr<SpillFile> file, uint64_t offset, size_t size);
  ~SpilledBytes();
  SpilledBytes(const SpilledBytes&) = delete;
  SpilledBytes& operator=(const SpilledBytes&) = delete;

  size_t size() const { return size_; }
  // Fills `to` with the bytes from position `from`. Returns false after a disk error.
  [[nodiscard]] bool Read(size_t from, std::span<char> to) const;
  // The same, but it also fails unless the kernel has all of these bytes in memory.
  [[nodiscard]] bool ReadCached(size_t from, std::span<char> to) const;

 private:
  const std::shared_ptr<SpillFile> file_;
  const uint64_t offset_;
  const size_t size_;
};

class SpillFile : public std::enable_shared_from_this<SpillFile> {
 public:
  static Result<std::shared_ptr<SpillFile>> Open(const std::string& directory);
  // Owns the descriptor.
  explicit SpillFile(int fd) : fd_(fd) {}
  ~SpillFile();
  SpillFile(const SpillFile&) = delete;
  SpillFile& operator=(const SpillFile&) = delete;

  // Call it before any other method. Write leaves `floor_bytes` of the disk alone.
  void KeepFree(uint64_t floor_bytes, uint64_t reserve_bytes) {
    floor_bytes_ = floor_bytes;
    reserve_bytes_ = reserve_bytes;
  }
  // For bytes that can wait elsewhere: whether they fit in half of the space above the reserve.
  bool HasSpareSpace(size_t bytes) const { return Fits(bytes, reserve_bytes_); }
  // Returns null if the write fails, or if the file would take more than half of the free space.
  std::shared_ptr<const SpilledBytes> Write(std::string_view bytes);
  // For an owner that never calls Write: fills the file from its start, however little space is
  // left. On failure these set errno.
  [[nodiscard]] bool Append(std::string_view bytes);
  [[nodiscard]] bool Read(uint64_t offset, std::span<char> to) const;
  uint64_t used_bytes() const { return used_bytes_; }

 private:
  friend class SpilledBytes;

  bool Fits(size_t bytes, uint64_t kept_bytes) const;
  uint64_t Allocate(size_t size) REQUIRES(mutex_);
  void Release(uint64_t offset, size_t size);
  // Logs at most once a minute.
  void Warn(std::string_view reason);

  const int fd_;
  uint64_t floor_bytes_ = 0;
  uint64_t reserve_bytes_ = 0;
  mutable Mutex mutex_;
  // The sizes of the free ranges below end_, by offset. No two of them are adjacent.
  std::map<uint64_t, uint64_t> gaps_ GUARDED_BY(mutex_);
  uint64_t end_ GUARDED_BY(mutex_) = 0;
  std::atomic<uint64_t> used_bytes_{0};
  std::chrono::steady_clock::time_point next_warning_ GUARDED_BY(mutex_);
};

}  // namespace metastore
