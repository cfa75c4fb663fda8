#include "server/dispatch/reply_streams.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "commands/core/command_table.h"

namespace metastore::server {

void ReplyStreams::SetPlaces(uint64_t output_memory_bytes) {
  max_places_ = std::min<size_t>(kMaxStreams, output_memory_bytes / 2 / kStreamBytes);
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

void ReplyStreams::Resume(types::UseRecorder* uses) {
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
    if (!stream->MayRun()) {
      streams_.push_back(std::move(stream));
      continue;
    }
    Session* session = stream->session();
    {
      uses->Begin(before_ns);
      const types::UseRecorder::Scope scope(uses, /*counts=*/!session->no_touch);
      stream->Run();
      uses->Flush();
    }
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
  return std::any_of(streams_.begin(), streams_.end(),
                     [](const auto& stream) { return stream->MayRun(); });
}

bool ReplyStreams::IsStalled(const Session& session) const {
  const ReplyStream* stream = session.replies.stream();
  return stream != nullptr && !stream->waits_for_disk() && !stream->MayRun() &&
         clock_->BootNs() - stream->paused_ns() >= kStreamStallNs;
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
