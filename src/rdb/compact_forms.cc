#include "rdb/compact_forms.h"

#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "base/parse.h"

namespace metastore::rdb {
namespace {

constexpr unsigned char kEnd = 0xff;
constexpr size_t kListpackHead = 6;
constexpr uint16_t kUnknownCount = 65535;

// Bounds what is buffered of a stream.
constexpr uint64_t kMaxElementBytes = 512 << 20;

void AppendLittle(std::string* out, uint64_t value, size_t width) {
  out->append(reinterpret_cast<const char*>(&value), width);
}

size_t BackLengthBytes(size_t length, BackLengths style) {
  if (length <= 127) return 1;
  if (style == BackLengths::kPadded) ++length;
  if (length < 1 << 14) return 2;
  if (length < 1 << 21) return 3;
  return length < 1 << 28 ? 4 : 5;
}

// Seven bits a byte, the highest first; all but the first byte have the top bit.
void AppendBackLength(size_t length, BackLengths style, std::string* out) {
  const size_t bytes = BackLengthBytes(length, style);
  for (size_t i = bytes; i-- > 0;) {
    const auto part = static_cast<unsigned char>(length >> (7 * i) & 127);
    out->push_back(static_cast<char>(i + 1 == bytes ? part : part | 128));
  }
}

}  // namespace

std::string_view FormName(Form form) {
  constexpr std::string_view kNames[] = {"listpack", "ziplist", "zipmap", "intset"};
  return kNames[static_cast<size_t>(form)];
}

CompactReader::CompactReader(Form form, Input* in, BackLengths accepted)
    : form_(form), in_(*in), accepted_(accepted) {
  stopped_ = !ReadHeader();
  entry_offset_ = in_.offset();
}

bool CompactReader::ReadHeader() {
  if (form_ == Form::kZipmap) return in_.Little(1, &announced_);
  if (form_ == Form::kIntset) {
    return in_.Little(4, &width_) && in_.Little(4, &announced_) &&
           (width_ == 2 || width_ == 4 || width_ == 8) && in_.left() == width_ * announced_;
  }
  uint64_t size = 0;
  if (!in_.Little(4, &size) || size != in_.offset() + in_.left()) return false;
  return (form_ == Form::kListpack || in_.Little(4, &tail_offset_)) && in_.Little(2, &announced_);
}

bool CompactReader::Next(std::string_view* element) {
  if (stopped_) return false;
  switch (form_) {
    case Form::kListpack:
      stopped_ = !NextOfListpack();
      break;
    case Form::kZiplist:
      stopped_ = !NextOfZiplist();
      break;
    case Form::kZipmap:
      stopped_ = !NextOfZipmap();
      break;
    case Form::kIntset:
      stopped_ = !NextOfIntset();
      break;
  }
  ++count_;
  *element = element_;
  return !stopped_;
}

bool CompactReader::End(bool valid) {
  finished_ = valid && in_.left() == 0;
  return false;
}

bool CompactReader::SetInteger(int64_t value) {
  element_ = {digits_, FormatInt64(value, digits_)};
  return true;
}

bool CompactReader::TakeInteger(size_t width) {
  return in_.SignedLittle(width, &integer_) && SetInteger(integer_);
}

bool CompactReader::TakeString(uint64_t size) {
  return (in_.in_memory() || size <= kMaxElementBytes) && in_.Take(size, &element_);
}

bool CompactReader::TakeBackLength() {
  std::string_view found;
  if (!in_.Peek(1, &found)) return false;
  std::string expected;
  AppendBackLength(in_.offset() - entry_offset_, found[0] == 0 ? BackLengths::kPadded : accepted_,
                   &expected);
  return in_.Take(expected.size(), &found) && found == expected;
}

bool CompactReader::NextOfListpack() {
  if (count_ > 0 && !TakeBackLength()) return false;
  entry_offset_ = in_.offset();
  uint8_t head = 0, low = 0;
  uint64_t size = 0;
  if (!in_.Byte(&head)) return false;
  if (head < 0x80) return SetInteger(head);
  if (head < 0xc0) return TakeString(head & 0x3f);
  if (head < 0xe0) {
    if (!in_.Byte(&low)) return false;
    const int value = (head & 0x1f) << 8 | low;
    return SetInteger(value >= 1 << 12 ? value - (1 << 13) : value);
  }
  if (head < 0xf0) return in_.Byte(&low) && TakeString(uint64_t{head & 0x0fu} << 8 | low);
  switch (head) {
    case 0xf0:
      return in_.Little(4, &size) && TakeString(size);
    case 0xf1:
      return TakeInteger(2);
    case 0xf2:
      return TakeInteger(3);
    case 0xf3:
      return TakeInteger(4);
    case 0xf4:
      return TakeInteger(8);
    default:
      return End(head == kEnd && (announced_ == kUnknownCount || announced_ == count_));
  }
}

bool CompactReader::NextOfZiplist() {
  const uint64_t offset = in_.offset();
  uint8_t head = 0;
  if (!in_.Byte(&head)) return false;
  if (head == kEnd) {
    return End(tail_offset_ == entry_offset_ &&
               (announced_ == kUnknownCount || announced_ == count_));
  }
  uint64_t previous = head, size = 0;
  if (head == 254 && !in_.Little(4, &previous)) return false;
  if (previous != offset - entry_offset_ || !in_.Byte(&head)) return false;
  entry_offset_ = offset;
  if (head < 0x40) return TakeString(head);
  if (head < 0x80) return in_.Big(1, &size) && TakeString(uint64_t{head & 0x3fu} << 8 | size);
  if (head < 0xc0) return in_.Big(4, &size) && TakeString(size);
  switch (head) {
    case 0xc0:
      return TakeInteger(2);
    case 0xd0:
      return TakeInteger(4);
    case 0xe0:
      return TakeInteger(8);
    case 0xf0:
      return TakeInteger(3);
    case 0xfe:
      return TakeInteger(1);
    default:
      return head >= 0xf1 && head <= 0xfd && SetInteger(head - 0xf1);
  }
}

bool CompactReader::NextOfZipmap() {
  const bool is_value = count_ % 2 == 1;
  uint8_t head = 0;
  if ((!is_value && !in_.Skip(unused_bytes_)) || !in_.Byte(&head)) return false;
  if (head == kEnd || in_.left() == 0) {
    return End(head == kEnd && !is_value && (announced_ >= 254 || announced_ == count_ / 2));
  }
  uint64_t size = head;
  if (head == 254 && !in_.Little(4, &size)) return false;
  return (!is_value || in_.Byte(&unused_bytes_)) && TakeString(size);
}

bool CompactReader::NextOfIntset() {
  if (count_ == announced_) return End(true);
  const int64_t previous = integer_;
  return TakeInteger(width_) && (count_ == 0 || integer_ > previous);
}

ListpackWriter::ListpackWriter(BackLengths back_lengths)
    : back_lengths_(back_lengths), bytes_(kListpackHead, '\0') {}

void ListpackWriter::Append(std::string_view element) {
  int64_t value;
  // Digits of another form ("+1", "007") would not come back as they were.
  if (element.size() <= kMaxInt64Chars && ParseInt64(element, &value) &&
      FormatInt64(value) == element) {
    return AppendInteger(value);
  }
  const size_t start = bytes_.size();
  const size_t size = element.size();
  if (size < 64) {
    bytes_.push_back(static_cast<char>(0x80 | size));
  } else if (size < 4096) {
    bytes_.push_back(static_cast<char>(0xe0 | size >> 8));
    bytes_.push_back(static_cast<char>(size));
  } else {
    bytes_.push_back(static_cast<char>(0xf0));
    AppendLittle(&bytes_, size, 4);
  }
  bytes_.append(element);
  EndEntry(start);
}

void ListpackWriter::AppendInteger(int64_t value) {
  const size_t start = bytes_.size();
  const auto bits = static_cast<uint64_t>(value);
  if (value >= 0 && value <= 127) {
    bytes_.push_back(static_cast<char>(value));
  } else if (value >= -4096 && value <= 4095) {
    bytes_.push_back(static_cast<char>(0xc0 | (bits >> 8 & 0x1f)));
    bytes_.push_back(static_cast<char>(bits));
  } else if (value >= INT16_MIN && value <= INT16_MAX) {
    bytes_.push_back(static_cast<char>(0xf1));
    AppendLittle(&bytes_, bits, 2);
  } else if (value >= -(1 << 23) && value < 1 << 23) {
    bytes_.push_back(static_cast<char>(0xf2));
    AppendLittle(&bytes_, bits, 3);
  } else if (value >= INT32_MIN && value <= INT32_MAX) {
    bytes_.push_back(static_cast<char>(0xf3));
    AppendLittle(&bytes_, bits, 4);
  } else {
    bytes_.push_back(static_cast<char>(0xf4));
    AppendLittle(&bytes_, bits, 8);
  }
  EndEntry(start);
}

void ListpackWriter::EndEntry(size_t start) {
  AppendBackLength(bytes_.size() - start, back_lengths_, &bytes_);
  ++count_;
}

std::string ListpackWriter::Take() {
  bytes_.push_back(static_cast<char>(kEnd));
  CHECK_LE(bytes_.size(), UINT32_MAX);
  const auto size = static_cast<uint32_t>(bytes_.size());
  const auto count = static_cast<uint16_t>(count_ < kUnknownCount ? count_ : kUnknownCount);
  std::memcpy(bytes_.data(), &size, sizeof size);
  std::memcpy(bytes_.data() + 4, &count, sizeof count);
  count_ = 0;
  return std::exchange(bytes_, std::string(kListpackHead, '\0'));
}

std::string MakeIntset(const std::vector<int64_t>& numbers) {
  size_t width = 2;
  for (int64_t number : numbers) {
    if (number < INT32_MIN || number > INT32_MAX) {
      width = 8;
    } else if (width == 2 && (number < INT16_MIN || number > INT16_MAX)) {
      width = 4;
    }
  }
  std::string bytes;
  AppendLittle(&bytes, width, 4);
  AppendLittle(&bytes, numbers.size(), 4);
  for (int64_t number : numbers) AppendLittle(&bytes, static_cast<uint64_t>(number), width);
  return bytes;
}

}  // namespace metastore::rdb
