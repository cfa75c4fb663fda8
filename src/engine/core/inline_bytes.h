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
#include <vector>

#include "base/coding.h"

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
    if (size_ <= kCapacity - kMaxVarintBytes) [[likely]] {
      size_ = static_cast<size_t>(WriteVarint(&inline_[size_], number) - inline_.data());
      return;
    }
    std::array<char, kMaxVarintBytes> bytes;
    Append({bytes.data(), WriteVarint(bytes.data(), number)});
  }

  std::string_view view() const {
    return {size_ <= kCapacity ? inline_.data() : spilled_.data(), size_};
  }
  operator std::string_view() const { return view(); }

 private:
  [[gnu::noinline]] void Spill(std::string_view bytes) {
    if (size_ <= kCapacity) {
      spilled_.reserve(size_ + bytes.size());
      spilled_.assign(inline_.data(), inline_.data() + size_);
    }
    spilled_.insert(spilled_.end(), bytes.begin(), bytes.end());
  }

  size_t size_ = 0;
  std::array<char, kCapacity> inline_{};
  std::vector<char> spilled_;  // all bytes, once they exceed kCapacity
};

}  // namespace metastore::engine
