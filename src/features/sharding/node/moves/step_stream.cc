#include "features/sharding/node/moves/step_stream.h"

#include <utility>

#include "features/sharding/node/messages.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"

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
  const std::string settings = ReplaySettings(engine::ReadClusterSettings(*port_.Peek()));
  head_ = MessageFor(
      shards::kStepsItem,
      shards::EncodeFields(move.from, move.id, port_.interest().machine_version(), settings));
}

StepStream::~StepStream() {
  ForgetCalls();
  for (const Question& question : asked_) static_cast<void>(port_.Await(question.call, 0));
}

void StepStream::Add(const Step& step) {
  step.AppendTo(&unsent_);
  ++added_;
}

Status StepStream::Send() {
  RETURN_IF_ERROR(poll_());
  while (messages() >= kMaxMessagesInFlight * scale_) RETURN_IF_ERROR(AwaitOldest());
  Push({head_ + shards::EncodeFields(std::exchange(sent_, added_)) + unsent_, added_});
  unsent_.clear();
  return Status::Ok();
}

Result<uint64_t> StepStream::Receive(const Message& oldest) {
  if (const Status polled = poll_(); !polled.ok()) return ended_ = polled;
  attempt_ns_ = port_.now_ns();
  const int64_t timeout_ms =
      kCallTimeoutMs + static_cast<int64_t>(oldest.bytes.size() / kSlowestBytesPerMs);
  const Result<std::string> reply = port_.Await(calls_.front(), timeout_ms);
  calls_.pop_front();
  RETURN_IF_ERROR(reply.status());
  uint64_t applied = 0;
  std::string_view in = *reply;
  if (!TakeFields(&in, applied, shift_ms_)) return ended_ = shards::Malformed();
  return applied;
}

Status StepStream::Recover(const Status& failure, bool has_advanced, bool was_stalled) {
  ForgetCalls();
  RETURN_IF_ERROR(ended_);
  if (!was_stalled) stalled_since_ns_ = attempt_ns_;
  return has_advanced ? Status::Ok() : PrepareRetry(failure, stalled_since_ns_);
}

void StepStream::Ask(std::string message) {
  const Port::CallId call = port_.Send(to_, message);
  asked_.push_back({.bytes = std::move(message), .call = call});
}

Result<std::string> StepStream::TakeAnswer() {
  RETURN_IF_ERROR(poll_());
  const Question message = std::move(asked_.front());
  asked_.pop_front();
  const int64_t start_ns = port_.now_ns();
  Result<std::string> reply = port_.Await(message.call, kCallTimeoutMs);
  while (!reply.ok()) {
    RETURN_IF_ERROR(PrepareRetry(reply.status(), start_ns));
    reply = port_.Call(to_, message.bytes);
  }
  return reply;
}

void StepStream::ForgetCalls() {
  for (const Port::CallId call : std::exchange(calls_, {})) static_cast<void>(port_.Await(call, 0));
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
