#include "rdb/input.h"

#include <algorithm>
#include <cstring>

#include "base/algorithms/crc64.h"

namespace metastore::rdb {
namespace {

constexpr size_t kBufferBytes = 256 << 10;

}  // namespace

bool Input::Fill(uint64_t size) {
  exhausted_ = true;
  if (in_memory() || size > left() || !source_status_.ok()) return false;
  checksum_ = Checksum();
  checksum_end_ = offset();
  size_t filled = unread_.size();
  if (filled > 0) std::memmove(buffer_.data(), unread_.data(), filled);
  while (filled < size) {
    if (filled == buffer_.size()) {
      buffer_.resize(
          std::max(std::min<size_t>(kBufferBytes, size_), std::min<size_t>(2 * filled, size)));
    }
    const Result<size_t> read =
        source_(buffer_.data() + filled, std::min<size_t>(buffer_.size() - filled, size_ - end_));
    source_status_ = read.status();
    if (!read.ok() || *read == 0) break;
    filled += *read;
    end_ += *read;
  }
  unread_ = {buffer_.data(), filled};
  exhausted_ = filled < size;
  return !exhausted_;
}

uint64_t Input::Checksum() const {
  const size_t taken = offset() - checksum_end_;
  return taken == 0 ? checksum_ : ExtendCrc64(checksum_, {unread_.data() - taken, taken});
}

bool Input::Skip(uint64_t size) {
  for (std::string_view bytes; size > 0; size -= bytes.size()) {
    if (!Take(std::min<uint64_t>(size, kBufferBytes), &bytes)) return false;
  }
  return true;
}

bool Input::Little(size_t width, uint64_t* value) {
  std::string_view bytes;
  if (!Take(width, &bytes)) return false;
  *value = 0;
  std::memcpy(value, bytes.data(), width);
  return true;
}

bool Input::SignedLittle(size_t width, int64_t* value) {
  uint64_t bits = 0;
  if (!Little(width, &bits)) return false;
  const size_t unused = 64 - 8 * width;
  *value = static_cast<int64_t>(bits << unused) >> unused;
  return true;
}

bool Input::Big(size_t width, uint64_t* value) {
  if (!Little(width, value)) return false;
  *value = __builtin_bswap64(*value) >> (64 - 8 * width);
  return true;
}

}  // namespace metastore::rdb
