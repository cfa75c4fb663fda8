#include "features/sharding/state/shared_state/outbox.h"

#include <algorithm>
#include <utility>

#include "base/queue_bytes.h"
#include "machine/shards/move_requests.h"

namespace metastore::sharding {

void Outbox::Append(uint64_t index, int64_t wall_ms, const commands::PublishedMessages& published) {
  const MutexLock lock(mutex_);
  uint64_t ordinal = 0;
  for (const auto& [channel, text] : published.messages) {
    messages_.push_back({wall_ms, shards::EncodeFields(index, ordinal++, channel, text)});
    bytes_ += messages_.back().bytes();
  }
  Trim(wall_ms);
  if (published.dropped > 0) CountDropped(published.dropped);
  if (ordinal > 0 && wake_) wake_();
}

Outbox::Batch Outbox::Read(uint64_t position, int64_t wall_ms, size_t max_bytes) {
  const MutexLock lock(mutex_);
  Trim(wall_ms);
  Batch batch;
  batch.end = batch.begin = std::max(position, begin_);
  while (batch.end - begin_ < messages_.size() && batch.messages.size() < max_bytes) {
    batch.messages += messages_[batch.end++ - begin_].encoded;
  }
  return batch;
}

uint64_t Outbox::end() const {
  const MutexLock lock(mutex_);
  return begin_ + messages_.size();
}

void Outbox::SetWaker(std::function<void()> wake) {
  const MutexLock lock(mutex_);
  wake_ = std::move(wake);
}

void Outbox::Trim(int64_t wall_ms) {
  const size_t max_bytes = QueueBytes(commands::kMaxRelayedBytes);
  while (!messages_.empty() && ((bytes_ > max_bytes && messages_.size() > 1) ||
                                wall_ms - messages_.front().wall_ms > kMaxRelayDelayMs)) {
    bytes_ -= messages_.front().bytes();
    messages_.pop_front();
    ++begin_;
  }
}

}  // namespace metastore::sharding
