#include "migration/follow/feed.h"

#include <chrono>
#include <random>
#include <thread>
#include <utility>

#include "base/window.h"

namespace metastore::follow {
namespace {

Status Ended() { return Status(Code::kUnavailable); }

void Pause() { std::this_thread::sleep_for(std::chrono::milliseconds(client::kCancelPollMs)); }

}  // namespace

Feed::Feed(LogAccess* log, size_t source, client::Cancelled cancelled)
    : log_(log), source_(source), cancelled_(std::move(cancelled)) {}

Result<Progress> Feed::Attach(uint64_t generation) {
  std::random_device random;
  token_ = std::uniform_int_distribution<uint64_t>(1, UINT64_MAX)(random);
  const Result<resp::Value> reply = log_->Await(
      log_->Submit(EncodeRequest(Request::kAttach, generation, source_, token_)), cancelled_);
  if (!reply.ok()) return Ended();
  Progress progress = Progress::Decode(reply->text).value();
  committed_offset_ = open_.end_offset = progress.offset;
  return progress;
}

Status Feed::Add(const Step& step) {
  if (open_.request.empty()) {
    open_.request = EncodeRequest(Request::kSteps, source_, token_, open_.end_step);
  }
  step.AppendTo(&open_.request);
  ++open_.end_step;
  if (step.kind == Step::Kind::kCommands || step.kind == Step::Kind::kEndSnapshot) {
    open_.end_offset = step.number;
  }
  if (open_.request.size() < kFeedBatchBytes) return Status::Ok();
  RETURN_IF_ERROR(Submit());
  const size_t window_bytes = kFeedWindowBytes * WindowScale(log_->replica().RoundNs());
  while (in_flight_bytes_ >= window_bytes) RETURN_IF_ERROR(AwaitOldest());
  return Status::Ok();
}

Status Feed::Advance() {
  RETURN_IF_ERROR(Submit());
  return in_flight_.empty() ? Status::Ok() : AwaitOldest();
}

Status Feed::Drain() {
  while (!idle()) RETURN_IF_ERROR(Advance());
  return Status::Ok();
}

Status Feed::Submit() {
  if (open_.request.empty()) return Status::Ok();
  for (;; Pause()) {
    if (cancelled_()) return Ended();
    if (!log_->replica().DiskNearlyFull()) break;
  }
  LogAccess::Pending pending = log_->Submit(open_.request);
  in_flight_bytes_ += open_.request.size();
  in_flight_.push_back(
      {std::exchange(open_.request, {}), open_.end_step, open_.end_offset, std::move(pending)});
  return Status::Ok();
}

// Apply ignores the batches after an unfinished one, so one resend empties the whole window.
Status Feed::AwaitOldest() {
  bool resent = false;
  do {
    Batch& batch = in_flight_.front();
    const Result<resp::Value> applied = log_->Await(std::move(batch.pending), cancelled_);
    if (applied.code() == Code::kReply || cancelled_()) return Ended();
    if (applied.ok() && static_cast<uint64_t>(applied->integer) >= batch.end_step) {
      committed_offset_ = batch.end_offset;
      in_flight_bytes_ -= batch.request.size();
      in_flight_.pop_front();
    } else {
      if (!applied.ok()) Pause();
      batch.pending = log_->Submit(batch.request);
      resent = true;
    }
  } while (resent && !in_flight_.empty());
  return Status::Ok();
}

}  // namespace metastore::follow
