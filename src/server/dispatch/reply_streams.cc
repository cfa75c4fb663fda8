#include "server/dispatch/reply_streams.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/queue_bytes.h"
#include "commands/core/command_table.h"

namespace metastore::server {

void ReplyStreams::SetLimits(const Settings& settings) {
  max_places_ = std::min<size_t>(kMaxStreams, settings.output_memory_bytes / 2 / kStreamBytes);
  // About the largest reply that a Redis of this size could hold beside the data.
  max_ahead_bytes_ = NodeMemoryBytes() / 2;
  for (const uint64_t limit : {settings.client_output_buffer_limit.normal.hard_bytes,
                               settings.client_output_buffer_limit.normal.soft_bytes}) {
    if (limit != 0) max_ahead_bytes_ = std::min<size_t>(max_ahead_bytes_, limit / 2);
  }
}

bool ReplyStreams::ShouldRunAhead(const ReplyStream& stream) const {
  if (stream.waits_for_disk() || stream.MayRun() || stream.has_tried_disk()) return false;
  return sessions_->spill_file_for && (others_wait_ || stream.is_urgent() ||
                                       clock_->BootNs() - stream.paused_ns() >= kStreamStallNs / 2);
}

bool ReplyStreams::TakePlace() {
  if (!has_place()) return false;
  places_.Set(places_.own() + 1);
  return true;
}

void ReplyStreams::Begin(QueuedRead&& read, commands::Args args,
                         const std::shared_ptr<const engine::View>& view) {
  auto stream = std::make_unique<ReplyStream>(std::move(read), args, view, *encoding_, clock_,
                                              &stacks_, threads_);
  stream->session()->replies.BeginStream(stream.get());
  bytes_ += stream->counted_bytes();
  streams_.push_back(std::move(stream));
}

void ReplyStreams::Resume(types::UseRecorder* uses, bool others_wait) {
  others_wait_ = others_wait;
  if (!abandoned_.empty()) {
    places_.Set(places_.own() - std::erase_if(abandoned_, [](const auto& stream) {
                  return !stream->waits_for_disk();
                }));
  }
  if (streams_.empty()) return;
  int64_t before_ns = clock_->BootNs();
  const int64_t end_ns = before_ns + kStreamTurnNs;
  for (size_t n = streams_.size(); n > 0 && before_ns < end_ns; --n) {
    std::unique_ptr<ReplyStream> stream = std::move(streams_.front());
    streams_.pop_front();
    stream->WatchClient(before_ns);
    // The connection may have spilled the output too, which must not let a stream pass the check.
    if (ShouldRunAhead(*stream) || (stream->runs_ahead() && stream->MayRun())) {
      stream->RunAhead(sessions_->spill_file_for(SIZE_MAX / 2), max_ahead_bytes_);
      sessions_->MarkDirty(stream->session());
    }
    if (!stream->MayRun()) {
      streams_.push_back(std::move(stream));
      continue;
    }
    Session* session = stream->session();
    uses->Begin(before_ns);
    stream->Run(uses);
    uses->Flush();
    sessions_->MarkDirty(session);
    const int64_t after_ns = clock_->BootNs();
    const int64_t ns = after_ns - std::exchange(before_ns, after_ns);
    stream->AddTime(ns);
    if (stream->done()) {
      CHECK_GT(stream->reply_bytes(), 0u);
      End(std::move(stream));
    } else {
      streams_.push_back(std::move(stream));
    }
  }
}

void ReplyStreams::End(std::unique_ptr<ReplyStream> stream) {
  stream->TakeSlot().EndInPlace();
  on_end_(*stream);
  stream->session()->replies.EndStream();
  bytes_ -= stream->counted_bytes();
  if (stream->waits_for_disk()) return abandoned_.push_back(std::move(stream));
  GivePlaceBack();
}

bool ReplyStreams::MayResume() const {
  return std::any_of(streams_.begin(), streams_.end(), [this](const auto& stream) {
    return stream->MayRun() || ShouldRunAhead(*stream);
  });
}

bool ReplyStreams::IsStalled(const Session& session) const {
  const ReplyStream* stream = session.replies.stream();
  if (stream == nullptr || stream->waits_for_disk() || stream->MayRun()) return false;
  const bool is_in_the_way = others_wait_ && stream->has_tried_disk();
  return !ShouldRunAhead(*stream) && clock_->BootNs() - stream->paused_ns() >=
                                         (is_in_the_way ? kContendedStallNs : kStreamStallNs);
}

void ReplyStreams::Close(Session* session) {
  if (session->replies.stream() == nullptr) return;
  const auto found = std::find_if(streams_.begin(), streams_.end(), [session](const auto& stream) {
    return stream->session() == session;
  });
  CHECK(found != streams_.end());
  End(std::move(*found));
  streams_.erase(found);
}

}  // namespace metastore::server
