#include "net/input_buffer.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/log.h"

namespace metastore::net {

constexpr int64_t kFirstPauseMs = 100;
constexpr size_t kMinSpilledInputBytes = 4 << 10;

char* InputBuffer::Reserve(size_t n) {
  if (room() >= n) return data_ + end_;
  if (begin_ > 0) {
    std::memmove(data_, data_ + begin_, size());
    end_ -= begin_;
    begin_ = 0;
    if (room() >= n) return data_ + end_;
  }
  capacity_ = std::max({end_ + n, capacity_ + capacity_ / 2, kMinInputBytes});
  data_ = static_cast<char*>(std::realloc(data_, capacity_));
  CHECK(data_ != nullptr);
  return data_ + end_;
}

void InputBuffer::Append(std::string_view bytes) {
  if (bytes.empty()) return;
  std::memcpy(Reserve(bytes.size()), bytes.data(), bytes.size());
  end_ += bytes.size();
}

void InputBuffer::Refill(server::OutputBuffer* backlog) {
  iovec piece = {};
  if (backlog->Gather(&piece, 1) != 1) return;
  Append({static_cast<const char*>(piece.iov_base), piece.iov_len});
  backlog->Consume(piece.iov_len);
}

void InputBuffer::Consume(size_t n) {
  CHECK_LE(n, size());
  begin_ += n;
  if (begin_ < end_) return;
  std::free(data_);
  data_ = nullptr;
  begin_ = end_ = capacity_ = seen_bytes_ = 0;
  spilled_.reset();
  spills_ = 0;
}

void InputBuffer::Shrink() {
  if (capacity_ <= 2 * size()) return;
  char* const kept = static_cast<char*>(std::malloc(size()));
  CHECK(kept != nullptr);
  std::memcpy(kept, data_ + begin_, size());
  std::free(std::exchange(data_, kept));
  capacity_ = end_ = size();
  begin_ = 0;
}

bool InputBuffer::SpillIfPaused(SpillFile* file, int64_t now_ms) {
  if (std::exchange(seen_bytes_, size()) != size()) seen_ms_ = now_ms;
  // The pause doubles, so that a distant or trickling client is not copied again and again.
  const bool has_paused = now_ms - seen_ms_ >= kFirstPauseMs << spills_;
  if (!has_paused || file == nullptr || is_spilled() || size() < kMinSpilledInputBytes)
    return false;
  if (file->HasSpareSpace(size())) spilled_ = file->Write(view());
  if (!is_spilled()) return false;
  ++spills_;
  std::free(std::exchange(data_, nullptr));
  end_ -= std::exchange(begin_, 0);
  capacity_ = 0;
  return true;
}

bool InputBuffer::Restore() {
  const std::shared_ptr<const SpilledBytes> spilled = std::move(spilled_);
  if (spilled == nullptr) return true;
  end_ = 0;
  char* const to = Reserve(spilled->size());
  Filled(spilled->size());
  if (spilled->Read(0, {to, size()})) return true;
  log::warn("a client was closed: its request could not be read back from disk");
  return false;
}

}  // namespace metastore::net
