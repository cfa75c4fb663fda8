// StepStream: numbers the steps of a move, and delivers them to its target with several messages in
// flight. It keeps each message until the target has applied it, and resends after an unknown
// outcome, so the target may change its leader meanwhile.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>

#include "base/resend_window.h"
#include "base/status.h"
#include "base/window.h"
#include "features/sharding/node/port.h"
#include "features/sharding/state/slot_copy/steps.h"
#include "machine/shards/move_records.h"

namespace metastore::sharding {

class StepStream final : private ResendWindow {
 public:
  // Called before each wait. An error ends the delivery.
  using Poll = std::function<Status()>;

  StepStream(Port* port, const shards::Outgoing& move, Poll poll);
  ~StepStream();
  StepStream(const StepStream&) = delete;
  StepStream& operator=(const StepStream&) = delete;

  // Adds to the next message.
  void Add(const Step& step);
  size_t unsent_bytes() const { return unsent_.size(); }
  size_t unsent_steps() const { return added_ - sent_; }
  // Sends that message, even if it is empty. It waits only if too many are in flight.
  Status Send();
  // Waits until the target has applied all that was sent.
  using ResendWindow::Drain;
  // Sends another kind of message with the same persistence. It must be safe to repeat.
  void Ask(std::string message);
  // Waits for the answer to the oldest open Ask.
  Result<std::string> TakeAnswer();
  // Widens the window for a target that takes this long to answer.
  void SetRound(int64_t round_ns) { scale_ = WindowScale(round_ns); }
  size_t scale() const { return scale_; }

  uint64_t steps() const { return added_; }
  // Of the target's shards::Incoming. It is known once a message was answered.
  int64_t shift_ms() const { return shift_ms_; }

 private:
  struct Question {
    std::string bytes;
    Port::CallId call;
  };

  void Transmit(const Message& message) override {
    calls_.push_back(port_.Send(to_, message.bytes));
  }
  Result<uint64_t> Receive(const Message& oldest) override;
  Status Recover(const Status& failure, bool has_advanced, bool was_stalled) override;
  void ForgetCalls();
  // Decides whether to try again after a call that has brought no progress since `since_ns`.
  Status PrepareRetry(const Status& outcome, int64_t since_ns);

  Port& port_;
  const ShardId to_;
  const Poll poll_;
  std::string head_;  // of every message
  std::string unsent_;
  std::deque<Port::CallId> calls_;
  std::deque<Question> asked_;
  int64_t attempt_ns_ = 0;  // when the wait for the last answer began
  int64_t stalled_since_ns_ = 0;
  Status ended_;
  size_t scale_ = 1;
  uint64_t added_ = 0;
  uint64_t sent_ = 0;
  int64_t shift_ms_ = 0;
};

}  // namespace metastore::sharding
