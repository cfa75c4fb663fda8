// Outbox: the latest messages that this shard's clients have published, for the relay to the other
// shards. Every member keeps them, so that a new leader can send what the old one has not. The
// leader has one position in it for each shard; a shard that falls behind the oldest message misses
// some. It is shared through engine::Interest. Any thread.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <string>

#include "base/charged_bytes.h"
#include "base/mutex.h"
#include "commands/core/published_messages.h"

namespace metastore::sharding {

// A message is dropped at this age, or when commands::kMaxRelayedBytes have followed it.
inline constexpr int64_t kMaxRelayDelayMs = 10'000;
// For a nearby shard, plus one message.
inline constexpr size_t kRelayBatchBytes = 1 << 20;

class Outbox {
 public:
  // Positions count this node's messages since its start.
  struct Batch {
    uint64_t begin = 0;  // beyond the position that was asked for if messages are missing
    uint64_t end = 0;
    std::string messages;  // as a kRelayItem holds them
  };

  // Apply role, after each entry.
  void Append(uint64_t index, int64_t wall_ms, const commands::PublishedMessages& published);
  Batch Read(uint64_t position, int64_t wall_ms, size_t max_bytes = kRelayBatchBytes);
  uint64_t end() const;
  // `wake` runs after each new message, and must not block. Null removes it.
  void SetWaker(std::function<void()> wake);

  // A message counts once for each shard that may have missed it.
  void CountDropped(uint64_t messages) { dropped_ += messages; }
  uint64_t dropped() const { return dropped_; }

 private:
  struct Message {
    int64_t wall_ms;
    std::string encoded;
    size_t bytes() const { return charged_bytes::kOutboxMessage + encoded.size(); }
  };

  void Trim(int64_t wall_ms) REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::deque<Message> messages_ GUARDED_BY(mutex_);
  uint64_t begin_ GUARDED_BY(mutex_) = 0;
  size_t bytes_ GUARDED_BY(mutex_) = 0;
  std::function<void()> wake_ GUARDED_BY(mutex_);
  std::atomic<uint64_t> dropped_{0};
};

}  // namespace metastore::sharding
