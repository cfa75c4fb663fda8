#include "features/migration/node/feed.h"

#include <chrono>
#include <random>
#include <thread>
#include <utility>

#include "base/window.h"
#include "commands/core/budgeted.h"

namespace metastore::migration {
namespace {

constexpr size_t kMaxFramingBytes = 64;  // of a step and its item

Status Ended() { return Status(Code::kUnavailable); }

void Pause() { std::this_thread::sleep_for(std::chrono::milliseconds(client::kCancelPollMs)); }

}  // namespace

Feed::Feed(replica::LogAccess* log, size_t source, client::Cancelled cancelled)
    : log_(log), source_(source), cancelled_(std::move(cancelled)) {}

Result<ImportProgress> Feed::Attach(uint64_t generation) {
  std::random_device random;
  token_ = std::uniform_int_distribution<uint64_t>(1, UINT64_MAX)(random);
  const Result<resp::Value> reply = log_->Await(
      log_->Submit(EncodeRequest(ImportRequest::kAttach, generation, source_, token_)), cancelled_);
  if (!reply.ok()) return Ended();
  ImportProgress progress = ImportProgress::Decode(reply->text).value();
  open_offset_ = progress.offset;
  committed_offset_ = progress.SettledOffset();
  has_stale_keys_ = !progress.stale.offsets.empty();
  return progress;
}

Status Feed::Add(const Step& step) {
  if (open_.bytes.empty()) {
    open_.bytes = EncodeRequest(ImportRequest::kSteps, source_, token_, open_.end);
  }
  // The log would refuse it at every attempt, so the import must stop.
  const uint64_t request_bytes = open_.bytes.size() + step.body.size() + kMaxFramingBytes;
  if (const uint64_t max = log_->replica().intake().max_request_bytes; request_bytes > max) {
    return Status::Corruption(commands::RequestTooLarge(request_bytes, max).message());
  }
  step.AppendTo(&open_.bytes);
  ++open_.end;
  if (step.kind == Step::Kind::kCommands || step.kind == Step::Kind::kEndSnapshot) {
    open_offset_ = step.number;
  }
  if (open_.bytes.size() < kFeedBatchBytes) return Status::Ok();
  RETURN_IF_ERROR(Submit());
  const size_t window_bytes = kFeedWindowBytes * WindowScale(log_->replica().RoundNs());
  while (bytes() >= window_bytes) RETURN_IF_ERROR(AwaitOldest());
  return Status::Ok();
}

Status Feed::Advance() {
  RETURN_IF_ERROR(Submit());
  return messages() == 0 ? Status::Ok() : AwaitOldest();
}

Status Feed::Drain() {
  while (!idle()) RETURN_IF_ERROR(Advance());
  return Status::Ok();
}

Status Feed::Submit() {
  if (open_.bytes.empty()) return Status::Ok();
  for (;; Pause()) {
    if (cancelled_()) return Ended();
    if (!log_->replica().DiskNearlyFull()) break;
  }
  end_offsets_.push_back(open_offset_);
  Push({std::exchange(open_.bytes, {}), open_.end});
  return Status::Ok();
}

Result<uint64_t> Feed::Receive(const Message& oldest) {
  const Result<resp::Value> reply = log_->Await(std::move(calls_.front()), cancelled_);
  calls_.pop_front();
  if (cancelled_()) return Ended();
  RETURN_IF_ERROR(reply.status());
  has_stale_keys_ = !reply->children.empty();
  const auto applied =
      static_cast<uint64_t>((has_stale_keys_ ? reply->children[0] : *reply).integer);
  if (applied >= oldest.end) {
    committed_offset_ =
        has_stale_keys_ ? static_cast<uint64_t>(reply->children[1].integer) : end_offsets_.front();
    end_offsets_.pop_front();
  }
  return applied;
}

Status Feed::Recover(const Status& failure, bool /*has_advanced*/, bool /*was_stalled*/) {
  calls_.clear();
  if (failure.code() == Code::kReply || cancelled_()) return Ended();
  if (!failure.ok()) Pause();
  return Status::Ok();
}

}  // namespace metastore::migration
