#include "rdb/decoder.h"

#include <algorithm>

#include "base/algorithms/lzf.h"
#include "base/memory_budget.h"
#include "rdb/lzf_stream.h"
#include "rdb/rdb_format.h"
#include "types/string_value.h"

namespace metastore::rdb {
namespace {

constexpr size_t kBlockBytes = 16 << 10;
constexpr std::string_view kEndsEarly = "the data ends early";
constexpr std::string_view kInvalidLzf = "invalid compressed data";

}  // namespace

std::string_view Storage::Copy(std::string_view bytes) {
  if (bytes.size() > kBlockBytes / 4) return strings_.emplace_front(bytes);
  if (blocks_.empty() || blocks_.front().size() + bytes.size() > kBlockBytes) {
    blocks_.emplace_front().reserve(kBlockBytes);
  }
  const std::string_view block = blocks_.front().append(bytes);
  return block.substr(block.size() - bytes.size());
}

void Storage::Clear() {
  strings_.clear();
  if (blocks_.empty()) return;
  blocks_.resize(1);
  blocks_.front().clear();
}

bool Decoder::Fail(std::string_view cause) {
  if (cause_.empty()) cause_ = cause;
  return false;
}

std::string_view Decoder::cause() const {
  if (in_.exhausted()) return kEndsEarly;
  return cause_;
}

bool Decoder::Spend(uint64_t bytes) {
  if (!is_payload_) return true;
  over_limit_ |= bytes > bytes_left_;
  if (over_limit_) return false;
  MemoryBudget::Hold(bytes);
  bytes_left_ -= bytes;
  return true;
}

bool Decoder::LengthAfter(uint8_t head, uint64_t* length) {
  if (head == kLength32 || head == kLength64) return in_.Big(head == kLength32 ? 4 : 8, length);
  if (head > kLength64) return Fail("an invalid length");
  *length = head;
  if (head < 0x40) return true;
  uint8_t low = 0;
  if (!in_.Byte(&low)) return false;
  *length = uint64_t{head & 0x3fu} << 8 | low;
  return true;
}

bool Decoder::Length(uint64_t* length) {
  uint8_t head = 0;
  return in_.Byte(&head) && LengthAfter(head, length);
}

bool Decoder::Count(uint64_t* count) {
  return Length(count) && (*count <= in_.left() || Fail(kEndsEarly));
}

bool Decoder::SkipLengths(int count) {
  for (uint64_t length = 0; count > 0; --count) {
    if (!Length(&length)) return false;
  }
  return true;
}

bool Decoder::Header(StringHeader* header) {
  uint8_t head = 0;
  if (!in_.Byte(&head)) return false;
  if (head == kStringLzf) {
    header->kind = StringHeader::kCompressed;
    return Length(&header->stored_size) && Length(&header->size) &&
           (header->stored_size <= in_.left() || Fail(kEndsEarly));
  }
  if (head >= kStringInt8 && head < kStringLzf) {
    int64_t value = 0;
    if (!in_.SignedLittle(size_t{1} << (head - kStringInt8), &value)) return false;
    *header = {StringHeader::kInteger, FormatInt64(value, digits_), 0};
    return true;
  }
  uint64_t size = 0;
  if (!LengthAfter(head, &size)) return false;
  *header = {StringHeader::kPlain, size, size};
  return true;
}

bool Decoder::Body(const StringHeader& header, std::string_view* bytes) {
  if (header.kind == StringHeader::kInteger) {
    *bytes = {digits_, header.size};
    return true;
  }
  const bool is_plain = header.kind == StringHeader::kPlain;
  if (header.size > types::kMaxStringBytes && !(is_plain && is_payload_)) {
    return Fail("an element of more than 512 MB");
  }
  if (is_plain) return in_.Take(header.size, bytes);
  if (!Spend(header.size)) return false;
  // At worst, LZF takes two bytes for one.
  if (header.stored_size > 2 * header.size) return Fail(kInvalidLzf);
  std::string* out = is_payload_ ? storage_.NewString() : &decompressed_;
  if (!in_.Take(header.stored_size, bytes)) return false;
  if (!DecompressLzf(*bytes, header.size, out)) return Fail(kInvalidLzf);
  *bytes = *out;
  return true;
}

bool Decoder::StreamBody(const StringHeader& header, const std::function<bool(Input&)>& read) {
  if (header.kind == StringHeader::kInteger) {
    Input body(std::string_view(digits_, header.size));
    return read(body);
  }
  if (header.kind == StringHeader::kCompressed) {
    LzfStream lzf(&in_, header.stored_size);
    Input body([&lzf](char* buffer, size_t size) { return lzf.Read(buffer, size); }, header.size);
    return (read(body) && lzf.finished()) || Fail(kInvalidLzf);
  }
  const auto copy = [this](char* buffer, size_t size) -> size_t {
    std::string_view bytes;
    return in_.Take(std::min(size, kBlockBytes), &bytes) ? bytes.copy(buffer, size) : 0;
  };
  Input body(copy, header.size);
  return read(body);
}

bool Decoder::WithString(uint64_t max_whole_bytes, const std::function<bool(Input&)>& read) {
  StringHeader header;
  if (!Header(&header)) return false;
  if (!is_payload_ && header.size > max_whole_bytes) return StreamBody(header, read);
  std::string_view bytes;
  if (!Body(header, &bytes)) return false;
  Input body(bytes);
  return read(body);
}

bool Decoder::String(std::string_view* bytes) {
  StringHeader header;
  return Header(&header) && Body(header, bytes);
}

bool Decoder::SkipString() {
  StringHeader header;
  return Header(&header) && in_.Skip(header.stored_size);
}

}  // namespace metastore::rdb
