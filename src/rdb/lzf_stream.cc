#include "rdb/lzf_stream.h"

namespace metastore::rdb {
namespace {

constexpr size_t kMaxDistance = 1 << 13;
constexpr size_t kWindowBytes = 128 << 10;

}  // namespace

// A back reference reaches at most kMaxDistance bytes into the output. Once the caller has read the
// whole window, only that many bytes are kept, and further runs are decoded after them.
size_t LzfStream::Read(char* buffer, size_t size) {
  if (delivered_ == window_.size()) {
    if (window_.size() > kMaxDistance) window_.erase(0, window_.size() - kMaxDistance);
    delivered_ = window_.size();
    while (valid_ && left_ > 0 && window_.size() < kWindowBytes) valid_ = DecodeRun();
  }
  if (!valid_) return 0;
  const size_t copied = window_.copy(buffer, size, delivered_);
  delivered_ += copied;
  return copied;
}

bool LzfStream::TakeByte(uint8_t* byte) {
  if (left_ == 0) return false;
  --left_;
  return in_->Byte(byte);
}

bool LzfStream::DecodeRun() {
  uint8_t head = 0, extra = 0, low = 0;
  if (!TakeByte(&head)) return false;
  const size_t kind = head >> 5;
  if (kind == 0) {
    std::string_view literal;
    if (head >= left_ || !in_->Take(head + 1u, &literal)) return false;
    left_ -= literal.size();
    window_.append(literal);
    return true;
  }
  if ((kind == 7 && !TakeByte(&extra)) || !TakeByte(&low)) return false;
  const size_t distance = (size_t{head & 0x1fu} << 8 | low) + 1;
  if (distance > window_.size()) return false;
  // The copy may overlap its own output, which then repeats.
  const size_t from = window_.size() - distance;
  const size_t end = window_.size() + kind + extra + 2;
  while (window_.size() < end) window_.append(window_, from, end - window_.size());
  return true;
}

}  // namespace metastore::rdb
