// Bitmap: a set of small numbers.
#pragma once

#include <bit>
#include <cstdint>
#include <vector>

namespace metastore::search {

class Bitmap {
 public:
  static constexpr size_t kWordBits = 64;

  explicit Bitmap(size_t size = 0) { Resize(size); }

  // It may only grow.
  void Resize(size_t size) { words_.resize((size + kWordBits - 1) / kWordBits); }
  size_t bytes() const { return words_.size() * sizeof(uint64_t); }
  // An empty one of the same size.
  Bitmap None() const { return Bitmap(words_.size() * kWordBits); }

  bool operator[](size_t i) const { return (words_[i / kWordBits] & Bit(i)) != 0; }
  void Set(size_t i) { words_[i / kWordBits] |= Bit(i); }
  void Clear(size_t i) { words_[i / kWordBits] &= ~Bit(i); }
  bool TestAndSet(size_t i) {
    const bool was_set = (*this)[i];
    Set(i);
    return was_set;
  }
  // The other has the same size.
  void Unite(const Bitmap& other) {
    for (size_t i = 0; i < words_.size(); ++i) words_[i] |= other.words_[i];
  }
  void Subtract(const Bitmap& other) {
    for (size_t i = 0; i < words_.size(); ++i) words_[i] &= ~other.words_[i];
  }

  // `first` is a multiple of kWordBits, and so is `end` unless it is the size.
  uint64_t Count(size_t first, size_t end) const {
    uint64_t count = 0;
    for (size_t i = first / kWordBits; i * kWordBits < end; ++i) {
      if (words_[i] != 0) count += ~words_[i] == 0 ? kWordBits : std::popcount(words_[i]);
    }
    return count;
  }
  uint64_t Count() const { return Count(0, words_.size() * kWordBits); }

  // In ascending order.
  template <class Visit>
  void ForEach(Visit visit) const {
    for (size_t i = 0; i < words_.size(); ++i) {
      for (uint64_t rest = words_[i]; rest != 0; rest &= rest - 1) {
        visit(i * kWordBits + std::countr_zero(rest));
      }
    }
  }

 private:
  static uint64_t Bit(size_t i) { return uint64_t{1} << (i % kWordBits); }

  std::vector<uint64_t> words_;
};

}  // namespace metastore::search
