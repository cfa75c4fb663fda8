#include "features/backup/node/frames.h"

#include "base/algorithms/crc32c.h"
#include "base/coding.h"

namespace metastore::backup {
namespace {

constexpr char kFormat = '1';
constexpr size_t kHeadBytes = 5;
constexpr size_t kChecksumBytes = 4;

std::string Signature(std::string_view kind, char format = kFormat) {
  return "metaStore " + std::string(kind) + ' ' + format + '\n';
}

}  // namespace

FrameWriter::FrameWriter(std::string_view kind, std::string_view header)
    : buffer_(Signature(kind)), crc_(Crc32c(buffer_)) {
  Add(FrameType::kHeader, header);
}

void FrameWriter::Add(FrameType type, std::string_view head, std::string_view body) {
  const size_t start = buffer_.size();
  const size_t size = head.size() + body.size();
  CHECK_LE(size, UINT32_MAX);
  buffer_.reserve(start + kHeadBytes + size + kChecksumBytes);
  buffer_.push_back(static_cast<char>(type));
  PutBig32(&buffer_, static_cast<uint32_t>(size));
  buffer_.append(head).append(body);
  crc_ = ExtendCrc32c(crc_, std::string_view(buffer_).substr(start));
  PutBig32(&buffer_, crc_);
}

Status FrameReader::ReadHeader(std::string_view kind) {
  const std::string expected = Signature(kind);
  std::string found;
  RETURN_IF_ERROR(Read(expected.size(), &found));
  if (found != expected) {
    const char format = found[found.size() - 2];
    if (format > kFormat && format <= '9' && found == Signature(kind, format)) {
      return Status::InvalidArgument(name_ + " has a newer format; use a newer metaStore");
    }
    return Status::Corruption(name_ + " is not a metaStore " + std::string(kind));
  }
  crc_ = Crc32c(found);
  const Result<FrameType> type = ReadFrame(kMaxHeaderBytes);
  if (!type.ok()) return type.status();
  return *type == FrameType::kHeader ? Status::Ok() : Damaged("the header is missing");
}

Result<FrameType> FrameReader::Next(size_t max_bytes) {
  Result<FrameType> type = ReadFrame(max_bytes);
  if (!type.ok() || *type == FrameType::kData) return type;
  if (*type != FrameType::kEnd) return Damaged("unknown frame type");
  RETURN_IF_ERROR(Refill());
  if (!input_.empty()) return Damaged("there is data after the last frame");
  return type;
}

Status FrameReader::Damaged(std::string_view cause) const {
  return Status::Corruption(name_ + " is damaged at offset " + std::to_string(frame_offset_) +
                            ": " + std::string(cause));
}

Result<FrameType> FrameReader::ReadFrame(size_t max_bytes) {
  frame_offset_ = offset_;
  std::string head, checksum;
  RETURN_IF_ERROR(Read(kHeadBytes, &head));
  const uint32_t size = ReadBig32(head.data() + 1);
  if (size > max_bytes) return Damaged("the frame is too large");
  RETURN_IF_ERROR(Read(size, &payload_));
  RETURN_IF_ERROR(Read(kChecksumBytes, &checksum));
  crc_ = ExtendCrc32c(ExtendCrc32c(crc_, head), payload_);
  if (crc_ != ReadBig32(checksum.data())) return Damaged("checksum mismatch");
  return static_cast<FrameType>(head[0]);
}

// *out grows as bytes arrive, so a damaged size allocates no more than the file holds.
Status FrameReader::Read(size_t size, std::string* out) {
  out->clear();
  while (out->size() < size) {
    RETURN_IF_ERROR(Refill());
    if (input_.empty()) {
      return Status::Corruption(name_ + " is truncated at offset " + std::to_string(offset_));
    }
    const std::string_view part = input_.substr(0, size - out->size());
    out->append(part);
    input_.remove_prefix(part.size());
    offset_ += part.size();
  }
  return Status::Ok();
}

Status FrameReader::Refill() {
  if (!input_.empty()) return Status::Ok();
  const Result<std::string_view> bytes = source_();
  if (bytes.ok()) input_ = *bytes;
  return bytes.status();
}

}  // namespace metastore::backup
