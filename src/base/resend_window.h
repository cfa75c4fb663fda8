// ResendWindow: delivers numbered steps to a receiver that applies them in order and exactly once,
// with several messages in flight. The receiver ignores what follows a gap, so after a failure all
// unacknowledged messages are sent again: at first one, and then one more for each answer.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <string>

#include "base/status.h"

namespace metastore {

class ResendWindow {
 public:
  struct Message {
    std::string bytes;
    uint64_t end = 0;  // the number of the step that follows it
  };

  // Adds a message and sends it, unless earlier ones wait to be sent again.
  void Push(Message message) {
    bytes_ += message.bytes.size();
    messages_.push_back(std::move(message));
    SendMore();
  }
  // Waits until the receiver has applied the oldest message, and removes that.
  Status AwaitOldest() {
    for (bool was_stalled = false;;) {
      SendMore();
      const Result<uint64_t> applied = Receive(messages_.front());
      if (applied.ok() && *applied >= messages_.front().end) break;
      const bool has_advanced = applied.ok() && *applied > applied_;
      if (has_advanced) applied_ = *applied;
      RETURN_IF_ERROR(Recover(applied.status(), has_advanced, was_stalled));
      was_stalled = !has_advanced;
      sent_ = 0;
      max_sent_ = 1;
    }
    applied_ = messages_.front().end;
    bytes_ -= messages_.front().bytes.size();
    messages_.pop_front();
    --sent_;
    ++max_sent_;
    return Status::Ok();
  }
  Status Drain() {
    while (!messages_.empty()) RETURN_IF_ERROR(AwaitOldest());
    return Status::Ok();
  }

  // These count what is not acknowledged yet.
  size_t messages() const { return messages_.size(); }
  size_t bytes() const { return bytes_; }

 protected:
  ~ResendWindow() = default;

  virtual void Transmit(const Message& message) = 0;
  // Waits for the answer to the oldest transmission: the number of steps that are applied by now.
  virtual Result<uint64_t> Receive(const Message& oldest) = 0;
  // Drops the answers that are outstanding, and pauses if that is useful. An error ends the
  // delivery. `was_stalled`: the previous attempt at this message has made no progress.
  virtual Status Recover(const Status& failure, bool has_advanced, bool was_stalled) = 0;

 private:
  void SendMore() {
    for (; sent_ < std::min(max_sent_, messages_.size()); ++sent_) Transmit(messages_[sent_]);
  }

  std::deque<Message> messages_;
  size_t bytes_ = 0;
  size_t sent_ = 0;
  size_t max_sent_ = SIZE_MAX / 2;
  uint64_t applied_ = 0;
};

}  // namespace metastore
