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

  uint64_t Count(size_t first, size_t end) const {
    uint64_t count = 0;
    for (size_t i = first / kWordBits; i * kWordBits < end; ++i) {
      const uint64_t word = WordWithin(i, first, end);
      if (word != 0) count += ~word == 0 ? kWordBits : std::popcount(word);
    }
    return count;
  }
  uint64_t Count() const { return Count(0, words_.size() * kWordBits); }

  // In ascending order. `visit` may clear the number that it is given.
  template <class Visit>
  void ForEach(Visit visit, size_t first = 0, size_t end = SIZE_MAX) const {
    for (size_t i = first / kWordBits; i < words_.size() && i * kWordBits < end; ++i) {
      for (uint64_t rest = WordWithin(i, first, end); rest != 0; rest &= rest - 1) {
        visit(i * kWordBits + std::countr_zero(rest));
      }
    }
  }

 private:
  static uint64_t Bit(size_t i) { return uint64_t{1} << (i % kWordBits); }
  uint64_t WordWithin(size_t i, size_t first, size_t end) const {
    uint64_t word = words_[i];
    if (i == first / kWordBits) word &= ~(Bit(first) - 1);
    return i == end / kWordBits ? word & (Bit(end) - 1) : word;
  }

  std::vector<uint64_t> words_;
};

}  // namespace metastore::search
