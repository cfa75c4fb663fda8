#include "sharding/moves/step_stream.h"

#include <utility>

#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "sharding/messages.h"

namespace metastore::sharding {
namespace {

constexpr size_t kMaxMessagesInFlight = 8;  // to a nearby target
constexpr int64_t kResendPauseMs = 20;
// Enough for the target to elect a leader several times.
constexpr int64_t kMaxStallNs = 30'000'000'000;
// A message with one huge element gets more time.
constexpr size_t kSlowestBytesPerMs = 10'000;

}  // namespace

StepStream::StepStream(Port* port, const shards::Outgoing& move, Poll poll)
    : port_(*port), to_(move.to), poll_(std::move(poll)) {
  const std::string settings =
      slot_copy::ReplaySettings(engine::ReadClusterSettings(*port_.Peek()));
  head_ = MessageFor(
      shards::kStepsItem,
      shards::EncodeFields(move.from, move.id, port_.interest().machine_version(), settings));
}

StepStream::~StepStream() {
  ForgetCalls();
  for (const Message& message : asked_) static_cast<void>(port_.Await(*message.call, 0));
}

void StepStream::Add(const slot_copy::Step& step) {
  step.AppendTo(&unsent_);
  ++added_;
}

Status StepStream::Send() {
  RETURN_IF_ERROR(poll_());
  while (in_flight_.size() >= kMaxMessagesInFlight * scale_) RETURN_IF_ERROR(AwaitOldest());
  Message& message = in_flight_.emplace_back();
  message.bytes = head_ + shards::EncodeFields(sent_) + unsent_;
  message.end = sent_ = added_;
  message.call = port_.Send(to_, message.bytes);
  unsent_.clear();
  return Status::Ok();
}

Status StepStream::Drain() {
  while (!in_flight_.empty()) RETURN_IF_ERROR(AwaitOldest());
  return Status::Ok();
}

Status StepStream::AwaitOldest() {
  Message& oldest = in_flight_.front();
  const int64_t timeout_ms =
      kCallTimeoutMs + static_cast<int64_t>(oldest.bytes.size() / kSlowestBytesPerMs);
  for (int64_t progress_ns = port_.now_ns();;) {
    RETURN_IF_ERROR(poll_());
    const Result<std::string> reply = port_.Await(*std::exchange(oldest.call, {}), timeout_ms);
    uint64_t applied = 0;
    if (reply.ok()) {
      std::string_view in = *reply;
      if (!TakeFields(&in, applied, shift_ms_)) return shards::Malformed();
    }
    const bool has_advanced = applied > applied_;
    if (has_advanced) applied_ = applied;
    if (reply.ok() && applied_ >= oldest.end) break;
    // The target has skipped the later messages, because they follow a gap.
    ForgetCalls();
    if (has_advanced) {
      progress_ns = port_.now_ns();
    } else {
      RETURN_IF_ERROR(PrepareRetry(reply.status(), progress_ns));
    }
    for (Message& message : in_flight_) message.call = port_.Send(to_, message.bytes);
  }
  in_flight_.pop_front();
  return Status::Ok();
}

void StepStream::Ask(std::string message) {
  const Port::CallId call = port_.Send(to_, message);
  asked_.push_back({.bytes = std::move(message), .call = call});
}

Result<std::string> StepStream::TakeAnswer() {
  RETURN_IF_ERROR(poll_());
  const Message message = std::move(asked_.front());
  asked_.pop_front();
  const int64_t start_ns = port_.now_ns();
  Result<std::string> reply = port_.Await(*message.call, kCallTimeoutMs);
  while (!reply.ok()) {
    RETURN_IF_ERROR(PrepareRetry(reply.status(), start_ns));
    reply = port_.Call(to_, message.bytes);
  }
  return reply;
}

void StepStream::ForgetCalls() {
  for (Message& message : in_flight_) {
    if (message.call) static_cast<void>(port_.Await(*std::exchange(message.call, {}), 0));
  }
}

Status StepStream::PrepareRetry(const Status& outcome, int64_t since_ns) {
  if (outcome.code() == Code::kReply) return outcome;
  if (port_.now_ns() - since_ns > kMaxStallNs) {
    return shards::Refusal("the target has made no progress for 30 s" +
                           (outcome.message().empty() ? "" : ": " + outcome.message()));
  }
  port_.Sleep(kResendPauseMs);
  return poll_();
}

}  // namespace metastore::sharding
