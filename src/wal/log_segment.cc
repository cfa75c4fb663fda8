#include "wal/log_segment.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/algorithms/crc32c.h"
#include "base/check.h"
#include "base/coding.h"
#include "base/os/files.h"
#include "disk/file.h"

namespace metastore::engine {
namespace {

constexpr char kEnd = 0;  // in the place of an item's kind: the write ends

enum class SectorState { kUnwritten, kWritten, kDamaged };
struct Sector {
  SectorState state;
  uint32_t begin = 0;
};

uint32_t ReadLittle32(const char* p) { return __builtin_bswap32(ReadBig32(p)); }
void WriteLittle32(char* p, uint32_t v) {
  for (int i = 0; i < 4; ++i) p[i] = static_cast<char>(v >> 8 * i);
}

uint32_t ChecksumOf(const char* sector) { return Crc32c({sector + 4, kSectorBytes - 4}); }

Sector ExamineSector(const char* sector, uint32_t segment) {
  const uint32_t number = ReadLittle32(sector + 4);
  if (number == 0 && sector[0] == 0 && std::memcmp(sector, sector + 1, kSectorBytes - 1) == 0) {
    return {SectorState::kUnwritten};
  }
  if (number == 0 || number > segment || ReadLittle32(sector) != ChecksumOf(sector)) {
    return {SectorState::kDamaged};
  }
  if (number < segment) return {SectorState::kUnwritten};
  return {SectorState::kWritten, ReadLittle32(sector + 8)};
}

char PayloadByte(std::string_view bytes, uint64_t at) {
  return bytes[at / kPayloadBytes * kSectorBytes + kSectorHeadBytes + at % kPayloadBytes];
}

// The item at *at, which moves behind it. False: it does not end before `limit`.
bool TakeItem(std::string_view bytes, uint64_t* at, uint64_t limit, LogItem* item) {
  if (*at >= limit) return false;
  item->kind = PayloadByte(bytes, (*at)++);
  item->size = 0;
  if (item->kind != kEnd) {
    std::string size;
    do {
      if (*at >= limit) return false;
      size.push_back(PayloadByte(bytes, (*at)++));
    } while ((size.back() & 0x80) != 0 && size.size() < 10);
    std::string_view rest = size;
    if (!TakeVarint(&rest, &item->size)) return false;
  }
  item->at = *at;
  if (item->size > limit - *at) return false;
  *at += item->size;
  return true;
}

enum class WriteState { kWhole, kTorn, kDamaged };

// The write in the sectors [begin, end).
WriteState ExamineWrite(std::string_view bytes, uint32_t begin, uint32_t end) {
  uint64_t at = uint64_t{begin} * kPayloadBytes;
  const uint64_t limit = uint64_t{end} * kPayloadBytes;
  LogItem item;
  do {
    if (!TakeItem(bytes, &at, limit, &item)) return WriteState::kTorn;
  } while (item.kind != kEnd);
  return at > limit - kPayloadBytes ? WriteState::kWhole : WriteState::kDamaged;
}

}  // namespace

Status DamagedAt(const std::string& path, uint64_t byte) {
  return Status::Corruption("the file " + path + " is damaged at byte " + std::to_string(byte));
}

SegmentExtent ExamineSegment(std::string_view bytes, uint32_t segment, uint32_t first) {
  // A file whose growth a crash cut short may end within a sector.
  const auto sectors = static_cast<uint32_t>(bytes.size() / kSectorBytes);
  const auto examine = [&](uint32_t i) {
    return ExamineSector(bytes.data() + uint64_t{i} * kSectorBytes, segment);
  };
  SegmentExtent extent = {.last = first, .end = first, .first = first};
  const auto damaged = [&extent](uint32_t sector) {
    extent.damage = uint64_t{sector} * kSectorBytes;
    return extent;
  };
  // Each round takes one write.
  uint32_t i = first;
  while (i < sectors) {
    Sector sector = examine(i);
    while (i < sectors && sector.state == SectorState::kWritten && sector.begin == extent.end) {
      if (++i < sectors) sector = examine(i);
    }
    if (i < sectors && sector.state == SectorState::kDamaged) return damaged(i);
    if (i == extent.end) break;
    const WriteState state = ExamineWrite(bytes, extent.end, i);
    if (state == WriteState::kDamaged) return damaged(extent.end);
    if (state == WriteState::kTorn) break;
    extent.last = extent.end;
    extent.end = i;
  }
  extent.remains = i;
  for (; i < sectors; ++i) {
    const Sector sector = examine(i);
    if (sector.state == SectorState::kDamaged) return damaged(i);
    if (sector.state == SectorState::kUnwritten) continue;
    // What began behind this place began after the write here was durable: that one is lost.
    if (sector.begin != extent.end) return damaged(extent.end);
    extent.remains = i + 1;
  }
  return extent;
}

SegmentExtent ExamineIntactEnd(std::string_view bytes, uint32_t segment) {
  // A disk can lose this many sectors together, and return some of them as zeros.
  constexpr uint32_t kSectorsPerBlock = 8;
  SegmentExtent extent = ExamineSegment(bytes, segment);
  bool may_hide_write = false;
  for (uint32_t i = extent.end; extent.damage && i < bytes.size() / kSectorBytes; ++i) {
    const Sector sector = ExamineSector(bytes.data() + uint64_t{i} * kSectorBytes, segment);
    if (i < extent.end || sector.state == SectorState::kUnwritten) continue;
    const bool is_written = sector.state == SectorState::kWritten;
    may_hide_write |= is_written || i < extent.end + kSectorsPerBlock;
    if (!is_written || sector.begin != i || i == extent.end) continue;
    extent = ExamineSegment(bytes, segment, i);
    may_hide_write = extent.end == i;
  }
  if (!may_hide_write) extent.damage.reset();
  return extent;
}

// A running log has erased the remains of a torn write, so its written sectors come first.
Status VerifySectors(const std::string& path, uint32_t segment, const ReadRules& rules) {
  DirectReader file(rules);
  RETURN_IF_ERROR(file.Open(path));
  // A suspect that has become valid was at the end of the log, so what follows it is new.
  const auto judge = [&](uint64_t suspect) -> Status {
    const Result<std::string_view> again = file.Read(suspect, kSectorBytes);
    RETURN_IF_ERROR(again.status());
    const bool is_written = again->size() == kSectorBytes &&
                            ExamineSector(again->data(), segment).state == SectorState::kWritten;
    return is_written ? Status::Ok() : DamagedAt(path, suspect);
  };
  uint64_t written_end = 0;
  for (uint64_t piece = 0; piece < file.size(); piece += DirectReader::kPieceBytes) {
    const Result<std::string_view> bytes = file.Read(piece);
    RETURN_IF_ERROR(bytes.status());
    for (size_t at = 0; at + kSectorBytes <= bytes->size(); at += kSectorBytes) {
      const SectorState state = ExamineSector(bytes->data() + at, segment).state;
      if (state == SectorState::kUnwritten) continue;
      if (state == SectorState::kDamaged) return judge(piece + at);
      if (piece + at != written_end) return judge(written_end);
      written_end += kSectorBytes;
    }
  }
  return Status::Ok();
}

bool SegmentItems::Next(LogItem* item) {
  const uint64_t limit = uint64_t{end_} * kPayloadBytes;
  while (next_ < limit) {
    CHECK(TakeItem(bytes_, &next_, limit, item));
    if (item->kind != kEnd) return true;
    next_ = (next_ + kPayloadBytes - 1) / kPayloadBytes * kPayloadBytes;
  }
  return false;
}

std::string SegmentItems::Content(const LogItem& item, size_t size) const {
  std::string content;
  size = std::min<uint64_t>(size, item.size);
  content.reserve(size);
  for (uint64_t at = item.at; content.size() < size;) {
    const size_t within = at % kPayloadBytes;
    const size_t n = std::min(size - content.size(), kPayloadBytes - within);
    content.append(bytes_, at / kPayloadBytes * kSectorBytes + kSectorHeadBytes + within, n);
    at += n;
  }
  return content;
}

void SectorWriter::Begin(uint32_t segment, uint32_t begin, Sink sink) {
  sink_ = std::move(sink);
  status_ = Status::Ok();
  segment_ = segment;
  begin_ = begin;
  offset_ = uint64_t{begin} * kSectorBytes;
  sector_ = 0;
  used_ = kSectorHeadBytes;
}

void SectorWriter::PutHead(char kind, uint64_t size) {
  char head[1 + kMaxVarintBytes] = {kind};
  Put({head, WriteVarint(head + 1, size)});
}

uint64_t SectorWriter::PutItem(char kind, std::string_view content, std::string_view more) {
  PutHead(kind, content.size() + more.size());
  const uint64_t at = (offset_ + sector_) / kSectorBytes * kPayloadBytes + used_ - kSectorHeadBytes;
  Put(content);
  Put(more);
  return at;
}

void SectorWriter::PadTo(uint64_t unit_bytes, char kind) {
  if (used_ == kSectorBytes) Seal();
  const uint64_t sectors_left = (unit_bytes - (offset_ + sector_) % unit_bytes) / kSectorBytes - 1;
  if (sectors_left == 0) return;
  // With its own head, the item reaches a few bytes into the last sector.
  size_t left = kSectorBytes - used_ + (sectors_left - 1) * kPayloadBytes;
  PutHead(kind, left);
  // The sectors that hold nothing but zeros are equal, so one checksum serves them all.
  std::optional<uint32_t> checksum;
  for (;;) {
    const size_t n = std::min(left, kSectorBytes - used_);
    std::memset(buffer_.get() + sector_ + used_, 0, n);
    used_ += n;
    if ((left -= n) == 0) return;
    const uint32_t sealed = Seal(checksum);
    if (n == kPayloadBytes) checksum = sealed;
  }
}

void SectorWriter::Put(std::string_view bytes) {
  while (!bytes.empty()) {
    if (used_ == kSectorBytes) Seal();
    const size_t n = std::min(bytes.size(), kSectorBytes - used_);
    std::memcpy(buffer_.get() + sector_ + used_, bytes.data(), n);
    used_ += n;
    bytes.remove_prefix(n);
  }
}

uint32_t SectorWriter::Seal(std::optional<uint32_t> known_checksum) {
  char* sector = buffer_.get() + sector_;
  WriteLittle32(sector + 4, segment_);
  WriteLittle32(sector + 8, begin_);
  const uint32_t checksum = known_checksum ? *known_checksum : ChecksumOf(sector);
  WriteLittle32(sector, checksum);
  sector_ += kSectorBytes;
  used_ = kSectorHeadBytes;
  if (sector_ == kBufferBytes) Flush();
  return checksum;
}

void SectorWriter::Flush() {
  if (sector_ > 0 && status_.ok()) status_ = sink_(offset_, {buffer_.get(), sector_});
  offset_ += sector_;
  sector_ = 0;
}

Result<uint32_t> SectorWriter::Finish(const std::function<uint64_t(uint64_t end)>& fill_to) {
  Put({&kEnd, 1});
  std::memset(buffer_.get() + sector_ + used_, 0, kSectorBytes - used_);
  Seal();
  const uint64_t end = offset_ + sector_;
  for (uint64_t left = fill_to(end) - end; left > 0;) {
    const size_t n = std::min<uint64_t>(left, kBufferBytes - sector_);
    std::memset(buffer_.get() + sector_, 0, n);
    sector_ += n;
    left -= n;
    if (sector_ == kBufferBytes) Flush();
  }
  Flush();
  if (!status_.ok()) return status_;
  return static_cast<uint32_t>(end / kSectorBytes);
}

Status PayloadReader::Read(uint64_t at, size_t size, char* out) {
  if (TryRead(at, size, out).ok()) return Status::Ok();
  // The fault may be in the page cache, or in a sector that was only read ahead.
  os::Advise(fd_, os::Advice::kDropCached);
  buffer_.clear();
  buffer_bytes_ = kSectorBytes;
  return TryRead(at, size, out);
}

Status PayloadReader::TryRead(uint64_t at, size_t size, char* out) {
  while (size > 0) {
    const uint64_t sector = at / kPayloadBytes;
    if (sector < first_ || (sector - first_ + 1) * kSectorBytes > buffer_.size()) {
      buffer_.resize(buffer_bytes_);
      const int64_t n = ReadAt(fd_, sector * kSectorBytes, buffer_.data(), buffer_.size());
      if (n < 0) return ReadFailure(path_, errno);
      buffer_.resize(static_cast<size_t>(n));
      first_ = sector;
      if (buffer_.size() < kSectorBytes) return DamagedAt(path_, sector * kSectorBytes);
    }
    const char* bytes = buffer_.data() + (sector - first_) * kSectorBytes;
    if (ExamineSector(bytes, segment_).state != SectorState::kWritten) {
      return DamagedAt(path_, sector * kSectorBytes);
    }
    const size_t within = at % kPayloadBytes;
    const size_t n = std::min(size, kPayloadBytes - within);
    std::memcpy(out, bytes + kSectorHeadBytes + within, n);
    out += n;
    at += n;
    size -= n;
  }
  return Status::Ok();
}

}  // namespace metastore::engine
