// Rows: an array of fixed-width rows that only grows. A copy is cheap and shares the rows, and
// other threads may read it while the original changes.
#pragma once

#include <algorithm>
#include <bit>
#include <cstring>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "features/search/huge_pages.h"

namespace metastore::search {

// Takes the bytes of a checkpoint. They are read back only after their checksum has been verified.
using Output = std::function<void(std::string_view)>;

inline void SaveNumber(uint64_t number, const Output& out) {
  std::string bytes;
  PutBig64(&bytes, number);
  out(bytes);
}
inline std::string_view LoadBytes(std::string_view* in, size_t size) {
  CHECK_LE(size, in->size());
  const std::string_view bytes = in->substr(0, size);
  in->remove_prefix(size);
  return bytes;
}
inline uint64_t LoadNumber(std::string_view* in) {
  return ReadBig64(LoadBytes(in, sizeof(uint64_t)).data());
}

// If it is not, whatever other threads did with their copies has happened before this call.
template <class T>
bool IsShared(const std::shared_ptr<T>& owned) {
  // Unlike use_count, releasing a copy synchronizes with the earlier releases.
  return std::shared_ptr<T>(owned).use_count() > 2;
}

class Rows {
 public:
  explicit Rows(size_t width)
      : width_(width),
        shift_(std::bit_width(std::clamp<size_t>(kChunkBytes / width, 1, kChunkRows)) - 1) {}

  size_t size() const { return size_; }
  size_t width() const { return width_; }
  size_t bytes() const { return chunks_.size() * (width_ << shift_); }

  const char* operator[](size_t i) const { return Address(i); }
  template <class T>
  T As(size_t i) const {
    T value;
    std::memcpy(&value, Address(i), sizeof(T));
    return value;
  }
  void Append(const void* row) {
    if (size_ >> shift_ == chunks_.size()) AddChunks();
    Overwrite(size_++, row);
  }
  // The copies change too, so none of them may read this row.
  void Overwrite(size_t i, const void* row) { std::memcpy(Address(i), row, width_); }
  // The copies keep the old value.
  void Set(size_t i, const void* row) {
    if (std::shared_ptr<char[]>& chunk = chunks_[i >> shift_]; IsShared(chunk)) {
      const auto own = std::make_shared_for_overwrite<char[]>(width_ << shift_);
      std::memcpy(own.get(), chunk.get(), width_ << shift_);
      chunk = own;
    }
    Overwrite(i, row);
  }

  // The least size from `rows` on that fills its last chunk.
  size_t WholeChunks(size_t rows) const { return (rows + per_chunk() - 1) >> shift_ << shift_; }
  // `rows` comes from WholeChunks, so that no later row is appended to a chunk of a copy.
  void Truncate(size_t rows) {
    size_ = rows;
    chunks_.resize(rows >> shift_);
  }

  void Save(const Output& out) const {
    SaveNumber(size_, out);
    for (size_t i = 0; i < size_; i += per_chunk()) {
      out({Address(i), std::min(size_ - i, per_chunk()) * width_});
    }
  }
  void Load(std::string_view* in) {
    for (uint64_t left = LoadNumber(in); left > 0; --left) Append(LoadBytes(in, width_).data());
  }

 private:
  static constexpr size_t kChunkBytes = 128 << 10;
  static constexpr size_t kChunkRows = 1024;
  // Large arrays grow by blocks that are worth huge pages.
  static constexpr size_t kLargeBytes = 8 << 20;
  static constexpr size_t kBlockBytes = 4 << 20;

  void AddChunks() {
    const size_t chunk_bytes = width_ << shift_;
    const size_t count = bytes() < kLargeBytes ? 1 : kBlockBytes / chunk_bytes;
    const std::shared_ptr<char[]> block(HugePageAllocator<char>().allocate(count * chunk_bytes),
                                        [size = count * chunk_bytes](char* memory) {
                                          HugePageAllocator<char>().deallocate(memory, size);
                                        });
    for (size_t i = 0; i < count; ++i) chunks_.emplace_back(block, block.get() + i * chunk_bytes);
  }
  size_t per_chunk() const { return size_t{1} << shift_; }
  char* Address(size_t i) const {
    return chunks_[i >> shift_].get() + (i & (per_chunk() - 1)) * width_;
  }

  size_t width_;
  size_t shift_;
  size_t size_ = 0;
  std::vector<std::shared_ptr<char[]>> chunks_;
};

}  // namespace metastore::search
