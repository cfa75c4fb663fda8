// The container format of archives, manifests and log segments.
//
//   file  := "metaStore " kind " 1\n" frame*      the first frame is 'H', the last one 'E'
//   frame := type:u8 size:be32 payload crc32c:be32
//
// A checksum covers the whole file up to it, except the earlier checksums. It therefore also
// detects frames that were dropped, repeated, reordered or taken from another file.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"
#include "disk/stream_files.h"

namespace metastore::backup {

enum class FrameType : char { kHeader = 'H', kData = 'D', kEnd = 'E' };

inline constexpr size_t kMaxHeaderBytes = 64 << 20;

class FrameWriter {
 public:
  FrameWriter(std::string_view kind, std::string_view header);
  // The payload is `head` followed by `body`.
  void Add(FrameType type, std::string_view head, std::string_view body = {});
  size_t buffered_bytes() const { return buffer_.size(); }
  std::string Take() { return std::exchange(buffer_, {}); }

 private:
  std::string buffer_;
  uint32_t crc_;
};

// Damage is kCorruption, and its message has the file and the offset.
class FrameReader {
 public:
  FrameReader(std::string name, ByteSource source)
      : name_(std::move(name)), source_(std::move(source)) {}

  // Reads up to the header frame. kInvalidArgument: the file has a newer format.
  Status ReadHeader(std::string_view kind);
  // Returns kData or kEnd. Nothing may follow kEnd.
  Result<FrameType> Next(size_t max_bytes);
  // Of the last frame, whose checksum has been verified.
  std::string_view payload() const { return payload_; }
  // The error for a last frame with invalid contents.
  Status Damaged(std::string_view cause) const;
  const std::string& name() const { return name_; }

 private:
  Result<FrameType> ReadFrame(size_t max_bytes);
  Status Read(size_t size, std::string* out);
  Status Refill();

  const std::string name_;
  const ByteSource source_;
  std::string_view input_;
  std::string payload_;
  uint64_t offset_ = 0;
  uint64_t frame_offset_ = 0;
  uint32_t crc_ = 0;
};

}  // namespace metastore::backup
