// The bytes of one file of the Raft log, without knowledge of what they say (log_codec.h).
//
//   segment := write...                                    each begins on a sector
//   sector  := crc32c:le32 segment:le32 begin:le32 payload[500]
//   write   := item... 0 filling                           in the payloads of its sectors
//   item    := kind:u8 size:varint content
//
// `crc32c` is of the sector's bytes behind it, `segment` the number of the file, and `begin` the
// sector at which the write begins. Files are overwritten in place and used again under a higher
// number, and a write begins only after the one before it is durable. A disk writes a sector whole
// or not at all, and those of a write in any order. So whichever sectors of a write a power loss
// leaves, behind the last whole write there is nothing but sectors that were never written under
// this number, and remains of one write that began right there. Anything else is damage: a lost
// write in the middle is told from a torn one by the sectors that follow it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "disk/direct_reader.h"

namespace metastore::engine {

inline constexpr size_t kSectorBytes = 512;
inline constexpr size_t kSectorHeadBytes = 12;
inline constexpr size_t kPayloadBytes = kSectorBytes - kSectorHeadBytes;

// How far the whole writes of a segment reach. All but `damage` are sectors.
struct SegmentExtent {
  uint32_t last = 0;     // where the last whole write begins
  uint32_t end = 0;      // behind it; 0: not even the first write is whole
  uint32_t remains = 0;  // behind the last sector that a torn write left; `end` when there is none
  std::optional<uint64_t> damage = {};  // the first byte that cannot be, whatever a power loss does
  uint32_t first = 0;                   // where the first of these writes begins
};
SegmentExtent ExamineSegment(std::string_view bytes, uint32_t segment, uint32_t first = 0);
// The writes after the last damage. `damage` is set only if the last write may be affected.
SegmentExtent ExamineIntactEnd(std::string_view bytes, uint32_t segment);
// Finds damaged and lost sectors in a file to which the log may be writing, in bounded memory. The
// result means nothing if the file has been renamed meanwhile.
Status VerifySectors(const std::string& path, uint32_t segment, const ReadRules& rules);

// An item's content lies in the payloads of a segment, which are counted from its first one on.
struct LogItem {
  char kind = 0;
  uint64_t at = 0;
  uint64_t size = 0;
};

// The items of the whole writes of a segment in memory. The bytes must outlive this object.
class SegmentItems {
 public:
  SegmentItems(std::string_view bytes, uint32_t end, uint32_t first = 0)
      : bytes_(bytes), end_(end), next_(uint64_t{first} * kPayloadBytes) {}
  // The next one; false behind the last.
  bool Next(LogItem* item);
  // The first `size` bytes of the content, or all when there are fewer.
  std::string Content(const LogItem& item, size_t size = SIZE_MAX) const;

 private:
  const std::string_view bytes_;
  const uint32_t end_;
  uint64_t next_;
};

// Makes the sectors of one write after the other. What it holds is bounded: long writes leave in
// parts, in their order.
class SectorWriter {
 public:
  // Writes bytes at an offset of the file; durable only when the caller has synced it.
  using Sink = std::function<Status(uint64_t offset, std::string_view bytes)>;

  void Begin(uint32_t segment, uint32_t begin, Sink sink);
  // Returns where the content begins among the segment's payloads.
  uint64_t PutItem(char kind, std::string_view content, std::string_view more = {});
  // Adds an item of zeros, if needed, so that the write ends at a multiple of `unit_bytes`.
  void PadTo(uint64_t unit_bytes, char kind);
  // Ends the write. `fill_to` says, from the offset behind it, up to where zeros follow: at least
  // that offset, and a multiple of a sector. Returns the sector behind the write.
  Result<uint32_t> Finish(const std::function<uint64_t(uint64_t end)>& fill_to);

 private:
  static constexpr size_t kBufferBytes = 256 << 10;

  void Put(std::string_view bytes);
  void PutHead(char kind, uint64_t size);
  // Ends the sector, and returns its checksum.
  uint32_t Seal(std::optional<uint32_t> known_checksum = {});
  void Flush();

  const std::unique_ptr<char[]> buffer_ = std::make_unique_for_overwrite<char[]>(kBufferBytes);
  Sink sink_;
  Status status_;
  uint32_t segment_ = 0, begin_ = 0;
  uint64_t offset_ = 0;  // of the buffer in the file
  size_t sector_ = 0;    // of the sector that is being filled, in the buffer
  size_t used_ = 0;      // bytes of it
};

// Reads payloads of a file to which others may be writing.
class PayloadReader {
 public:
  PayloadReader(int fd, std::string path, uint32_t segment)
      : fd_(fd), path_(std::move(path)), segment_(segment) {}
  uint32_t segment() const { return segment_; }
  // kCorruption: a sector there is damaged, or belongs to another life of the file.
  Status Read(uint64_t at, size_t size, char* out);

 private:
  Status TryRead(uint64_t at, size_t size, char* out);

  size_t buffer_bytes_ = 64 << 10;
  const int fd_;
  const std::string path_;
  const uint32_t segment_;
  std::string buffer_;
  uint64_t first_ = 0;  // the sector with which the buffer begins
};

// "the file <path> is damaged at byte <byte>"
Status DamagedAt(const std::string& path, uint64_t byte);

}  // namespace metastore::engine
