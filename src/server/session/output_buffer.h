// Bytes on their way to one client: a list of chunks, so that a large reply is moved in as it is
// and a slow client's backlog is never copied to grow. Empty buffers hold no memory beyond
// kKeptBytes. Chunks may be on disk. io role.
#pragma once

#include <sys/uio.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "disk/spill_file.h"

namespace metastore::server {

// A message that several clients of one loop are sent. It is held, counted and spilled once.
struct SharedBytes {
  // `total` includes the message for as long as this object lives.
  SharedBytes(std::shared_ptr<const std::string> message, std::shared_ptr<uint64_t> total)
      : bytes(std::move(message)), total_bytes(std::move(total)) {
    *total_bytes += bytes->size();
  }
  ~SharedBytes() { *total_bytes -= bytes->size(); }
  SharedBytes(const SharedBytes&) = delete;
  SharedBytes& operator=(const SharedBytes&) = delete;

  const std::shared_ptr<const std::string> bytes;
  const std::shared_ptr<uint64_t> total_bytes;
  std::shared_ptr<const SpilledBytes> spilled;  // once a client has moved it to disk
};

class OutputBuffer {
 public:
  // A reply of at least this size becomes a chunk of its own instead of being copied.
  static constexpr size_t kMoveBytes = 16 << 10;
  // The same of bytes that are shared between clients.
  static constexpr size_t kShareBytes = 1 << 10;
  // A chunk that has reached this size takes no further replies.
  static constexpr size_t kChunkBytes = 64 << 10;
  // What an empty buffer may keep for the next reply.
  static constexpr size_t kKeptBytes = 1 << 10;

  bool empty() const { return bytes_ == 0; }
  size_t bytes() const { return bytes_; }
  // Those of them that are not on disk.
  size_t resident_bytes() const { return bytes_ - spilled_bytes_; }
  // Those of the resident ones that SharedBytes count.
  size_t shared_bytes() const { return shared_bytes_; }
  // Memory held, without SharedBytes; sent parts of chunks included.
  size_t memory() const;

  // The string that the next reply may be appended to directly, then Appended() must be called.
  std::string* Tail();
  void Appended();

  void Append(std::string_view bytes);
  void Append(std::string&& bytes);
  void Append(std::shared_ptr<SharedBytes> bytes);
  void Append(std::shared_ptr<const SpilledBytes> bytes);
  // Takes all chunks of `other`. Unless this buffer is empty, none of them may be partly sent.
  void Splice(OutputBuffer* other);

  // Moves the chunks to disk, as far as the file takes them.
  void Spill(SpillFile* file);

  // Fills up to `max` pieces of the front, in order; returns how many, or -1 if that would wait for
  // the disk. Chunks on disk are read into `scratch`, as far as they fit.
  int Gather(struct iovec* pieces, int max, std::span<char> scratch = {}) const;
  // Returns a function for any thread that waits for the disk and returns a copy of the front, up
  // to `max` pieces and `max_bytes`. The copy is empty after a disk error.
  std::function<std::string()> FrontReader(int max, size_t max_bytes) const;
  // Drops the first n bytes, which have been sent.
  void Consume(size_t n);
  void Clear();

  // Everything, as one string; the buffer is empty afterwards. After a disk error the result is an
  // error reply.
  std::string TakeAll();

 private:
  // At most one member is in use.
  struct Chunk {
    std::string own = {};
    std::shared_ptr<SharedBytes> shared = {};
    std::shared_ptr<const SpilledBytes> spilled = {};

    bool is_own() const { return shared == nullptr && spilled == nullptr; }
    const std::string& bytes() const { return shared != nullptr ? *shared->bytes : own; }
    size_t size() const { return spilled != nullptr ? spilled->size() : bytes().size(); }
    size_t memory() const { return own.capacity(); }
  };

  void Push(Chunk chunk);

  std::vector<Chunk> chunks_;
  size_t first_ = 0;       // chunks before it are sent
  size_t first_sent_ = 0;  // bytes of chunks_[first_] that are sent
  size_t bytes_ = 0;       // unsent, without what was appended to Tail() since Tail()
  size_t tail_start_ = 0;
  size_t sealed_memory_ = 0;  // of the chunks from first_ on, except the last, which may grow
  size_t spilled_bytes_ = 0;  // the part of bytes_ that is on disk
  size_t shared_bytes_ = 0;
  size_t next_to_spill_ = 0;  // chunks before it are sent, empty or on disk
};

}  // namespace metastore::server
