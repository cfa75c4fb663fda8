// KeyFilter: a set of hashes, one bit each, that may also report hashes that were never added.
//
// It starts small, with one bit for several neighbouring bits of the whole array, and widens as
// keys arrive. Its owner serializes all calls.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace metastore::engine {

class KeyFilter {
 public:
  // The filter widens when one in this many of its bits is set.
  static constexpr size_t kBitsPerKey = 64;
  static constexpr size_t kMinBytes = 2 << 10;

  KeyFilter() = default;
  explicit KeyFilter(size_t max_bytes)
      : max_bits_(std::max<size_t>(1, max_bytes) * 8), shift_(ShiftFor(0)) {}

  // Makes space for this many more keys.
  void Reserve(uint64_t keys) { Widen(ShiftFor(added_ + keys)); }

  void Add(uint64_t hash) {
    if (MayContain(hash)) return;
    // Widening keeps the share of bits that are set, so small steps would add up their errors.
    if (added_ >= Bits(shift_) / kBitsPerKey) Widen(0);
    bits_.resize((Bits(shift_) + 7) / 8);
    Set(BitOf(hash));
    ++added_;
  }

  bool MayContain(uint64_t hash) const { return added_ > 0 && IsSet(bits_.data(), BitOf(hash)); }

  void Clear() {
    bits_ = std::vector<uint8_t>();
    added_ = 0;
    shift_ = ShiftFor(0);
  }

  size_t bytes() const { return bits_.size(); }

 private:
  static bool IsSet(const uint8_t* bits, size_t bit) { return (bits[bit / 8] >> bit % 8 & 1) != 0; }
  void Set(size_t bit) { bits_[bit / 8] |= static_cast<uint8_t>(1 << bit % 8); }
  size_t Bits(int shift) const { return ((max_bits_ - 1) >> shift) + 1; }
  size_t BitOf(uint64_t hash) const { return (hash >> 32) * max_bits_ >> 32 >> shift_; }

  int ShiftFor(uint64_t keys) const {
    int shift = 0;
    while (Bits(shift + 1) >= kMinBytes * 8 && Bits(shift + 1) / kBitsPerKey >= keys) ++shift;
    return shift;
  }

  void Widen(int shift) {
    if (shift >= shift_) return;
    const std::vector<uint8_t> old =
        std::exchange(bits_, std::vector<uint8_t>(added_ == 0 ? 0 : (Bits(shift) + 7) / 8));
    const int step = shift_ - shift;
    shift_ = shift;
    for (size_t bit = 0; bit < old.size() * 8; ++bit) {
      if (!IsSet(old.data(), bit)) continue;
      const size_t end = std::min((bit + 1) << step, Bits(shift));
      for (size_t part = bit << step; part < end; ++part) Set(part);
    }
  }

  std::vector<uint8_t> bits_;  // empty until the first key
  size_t max_bits_ = 8;
  int shift_ = 0;     // a bit in use stands for 2^shift_ bits of the whole array
  size_t added_ = 0;  // hashes that the filter did not report before
};

}  // namespace metastore::engine
