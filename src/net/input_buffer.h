// InputBuffer: the bytes of an unfinished request. It grows by what has arrived, not by what was
// announced, and can wait on disk while its client pauses. Owning loop only.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <string_view>

#include "server/session/output_buffer.h"

namespace metastore::net {

inline constexpr size_t kMinInputBytes = 16 << 10;

class InputBuffer {
 public:
  InputBuffer() = default;
  ~InputBuffer() { std::free(data_); }
  InputBuffer(const InputBuffer&) = delete;
  InputBuffer& operator=(const InputBuffer&) = delete;

  bool empty() const { return begin_ == end_; }
  size_t size() const { return end_ - begin_; }
  size_t capacity() const { return capacity_; }
  std::string_view view() const { return {data_ + begin_, end_ - begin_}; }
  void Append(std::string_view bytes);
  // Moves the next part of `backlog` here.
  void Refill(server::OutputBuffer* backlog);
  // Room for at least n bytes behind the end; then fill it and say Filled.
  char* Reserve(size_t n);
  size_t room() const { return capacity_ - end_; }
  void Filled(size_t n) { end_ += n; }
  // Drops bytes of the front; an empty buffer holds no memory.
  void Consume(size_t n);
  // Frees the capacity that is not in use.
  void Shrink();

  // Moves the bytes to disk if they are many and none has come for a while. Call it regularly.
  bool SpillIfPaused(SpillFile* file, int64_t now_ms);
  // Until Restore, only the size may be asked for, or all bytes consumed.
  bool is_spilled() const { return spilled_ != nullptr; }
  // It may wait for the disk. False after a disk error.
  [[nodiscard]] bool Restore();

 private:
  std::shared_ptr<const SpilledBytes> spilled_;
  size_t seen_bytes_ = 0;  // by SpillIfPaused, since seen_ms_
  int64_t seen_ms_ = 0;
  int spills_ = 0;
  char* data_ = nullptr;
  size_t begin_ = 0;
  size_t end_ = 0;
  size_t capacity_ = 0;
};

}  // namespace metastore::net
