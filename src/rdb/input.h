// Input: a cursor over untrusted bytes, which are in memory or are pulled from a file or socket.
// Its buffer grows only with bytes that have arrived, never by a length that the data announces.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"

namespace metastore::rdb {

// Reads between 1 and `size` bytes, or 0 at the end. May block.
using Source = std::function<Result<size_t>(char* buffer, size_t size)>;

class Input {
 public:
  static constexpr uint64_t kUnknownSize = INT64_MAX;

  explicit Input(std::string_view bytes) : unread_(bytes), end_(bytes.size()), size_(end_) {}
  // Never reads more than `size` bytes, and calls the source only when it needs another byte.
  explicit Input(Source source, uint64_t size = kUnknownSize)
      : source_(std::move(source)), size_(size) {}
  Input(const Input&) = delete;
  Input& operator=(const Input&) = delete;

  // These return false if the bytes end early or the source fails. Unless in_memory(), a view is
  // valid only until the next call.
  bool Peek(uint64_t size, std::string_view* bytes) {
    if (size > unread_.size() && !Fill(size)) return false;
    *bytes = {unread_.data(), size};
    return true;
  }
  bool Take(uint64_t size, std::string_view* bytes) {
    if (!Peek(size, bytes)) return false;
    unread_.remove_prefix(size);
    return true;
  }
  bool Byte(uint8_t* value) {
    std::string_view bytes;
    if (!Take(1, &bytes)) return false;
    *value = static_cast<uint8_t>(bytes[0]);
    return true;
  }
  bool Skip(uint64_t size);
  // Integers of 1 to 8 bytes.
  bool Little(size_t width, uint64_t* value);
  bool SignedLittle(size_t width, int64_t* value);
  bool Big(size_t width, uint64_t* value);

  bool in_memory() const { return !source_; }
  uint64_t offset() const { return end_ - unread_.size(); }
  // An upper bound if the size is unknown.
  uint64_t left() const { return size_ - offset(); }
  // What was read from the source but not taken yet.
  std::string_view buffered() const { return unread_; }
  // The CRC-64 of all bytes taken.
  uint64_t Checksum() const;
  // Whether a call has failed, and the source's error if that was the cause.
  bool exhausted() const { return exhausted_; }
  const Status& source_status() const { return source_status_; }

 private:
  bool Fill(uint64_t size);

  const Source source_;
  std::string buffer_;
  std::string_view unread_;
  uint64_t end_ = 0;  // the offset after unread_
  const uint64_t size_;
  uint64_t checksum_ = 0;
  uint64_t checksum_end_ = 0;
  bool exhausted_ = false;
  Status source_status_;
};

}  // namespace metastore::rdb
