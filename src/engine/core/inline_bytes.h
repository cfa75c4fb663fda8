// InlineBytes: a byte string that is built by appending, in the encodings of base/coding.h. Up to
// kCapacity bytes lie in the object itself, so that a typical key needs no allocation. A view of
// the bytes therefore does not survive a move.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace metastore::engine {

class InlineBytes {
 public:
  static constexpr size_t kCapacity = 96;

  InlineBytes() = default;
  explicit InlineBytes(std::string_view bytes) { Append(bytes); }

  void Append(std::string_view bytes) {
    if (size_ <= kCapacity && bytes.size() <= kCapacity - size_) [[likely]] {
      std::copy_n(bytes.data(), bytes.size(), inline_.data() + size_);
    } else {
      Spill(bytes);
    }
    size_ += bytes.size();
  }
  void AppendByte(uint64_t byte) {
    const auto c = static_cast<char>(byte);
    Append({&c, 1});
  }
  void AppendBig64(uint64_t number) {
    const auto bytes = std::bit_cast<std::array<char, sizeof number>>(__builtin_bswap64(number));
    Append({bytes.data(), bytes.size()});
  }
  void AppendVarint(uint64_t number) {
    for (; number >= 0x80; number >>= 7) AppendByte(number | 0x80);
    AppendByte(number);
  }

  std::string_view view() const {
    return size_ <= kCapacity ? std::string_view(inline_.data(), size_) : spilled_;
  }
  operator std::string_view() const { return view(); }

 private:
  [[gnu::noinline]] void Spill(std::string_view bytes) {
    if (size_ <= kCapacity) {
      spilled_.reserve(size_ + bytes.size());
      spilled_.append(inline_.data(), size_);
    }
    spilled_.append(bytes);
  }

  size_t size_ = 0;
  std::array<char, kCapacity> inline_{};
  std::string spilled_;  // all bytes, once they exceed kCapacity
};

}  // namespace metastore::engine
