#include "server/dispatch/reply_stream.h"

#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/random.h"
#include "base/unwind.h"
#include "commands/core/budgeted.h"
#include "commands/run/run_command.h"

namespace metastore::server {

ReplyStream::ReplyStream(QueuedRead&& read, commands::Args args,
                         std::shared_ptr<const engine::View> view,
                         const types::EncodingLimits& encoding, const Clock* clock,
                         FiberStacks* stacks, DiskThreads threads)
    : session_(read.session),
      read_(std::move(read)),
      view_(std::move(view)),
      encoding_(encoding),
      clock_(clock),
      threads_(std::move(threads)),
      fiber_(stacks, [this] { Write(); }) {
  for (std::string_view arg : args) bytes_.append(arg);
  args_.reserve(args.size());
  size_t at = 0;
  for (std::string_view arg : args) {
    args_.emplace_back(bytes_.data() + at, arg.size());
    at += arg.size();
  }
}

ReplyStream::~ReplyStream() {
  if (!fiber_.started() || fiber_.done()) return;
  turn_.Cancel();
  disk_.Finish();
  left_ = true;
  Resume();
  CHECK(fiber_.done());
}

bool ReplyStream::MayRun() const {
  if (waits_for_disk()) return false;
  return !client_full_ || PendingBytes() <= kMaxReplyBytes / 2;
}

size_t ReplyStream::PendingBytes() const {
  const OutputBuffer& output = session_->replies.output();
  return output.bytes() < max_ahead_bytes_ ? output.resident_bytes() : output.bytes();
}

void ReplyStream::RunAhead(SpillFile* file, size_t max_bytes) {
  has_tried_disk_ = true;
  max_ahead_bytes_ = 0;
  if (file == nullptr || !file->HasSpareSpace(session_->replies.output().resident_bytes())) return;
  max_ahead_bytes_ = max_bytes;
  session_->replies.output().Spill(file);
}

void ReplyStream::WatchClient(int64_t now_ns) {
  const size_t unread = session_->replies.output().bytes();
  if (unread + kMaxReplyBytes / 2 > unread_bytes_) return;
  unread_bytes_ = unread;
  paused_ns_ = now_ns;
  has_tried_disk_ = false;
}

bool ReplyStream::AwaitTurn(bool may_pause) {
  if (!may_pause) return true;
  disk_.Start(
      threads_, [this] { turn_.Await(); }, DiskTask::Pool::kLargeReads);
  Pause();
  return true;
}

void ReplyStream::Run(types::UseRecorder* uses) {
  uses_ = uses;
  slice_end_ns_ = clock_->BootNs() + kStreamSliceNs;
  client_full_ = has_tried_disk_ = false;
  Resume();
  paused_ns_ = clock_->BootNs();
  unread_bytes_ = session_->replies.output().bytes();
}

void ReplyStream::Resume() {
  std::swap(this_run, fiber_run_);
  fiber_.Resume();
  std::swap(this_run, fiber_run_);
}

// The fiber's function.
void ReplyStream::Write() {
  if (const Transaction* transaction = read_.transaction()) {
    resp::Writer(&chunk_, read_.protocol).Array(transaction->size());
    Random seeds(read_.seed);
    for (size_t i = 0; i < transaction->size(); ++i) {
      if (!left_) Send(&chunk_);
      if (left_) return;
      sent_ = false;
      const Transaction::Queued queued = transaction->at(i);
      WriteReply(*queued.command->spec, queued.db, seeds.Next(), queued.args);
    }
  } else {
    WriteReply(*read_.command->spec, read_.db, read_.seed, args_);
  }
  if (left_) return;
  reply_bytes_ += chunk_.size();
  session_->replies.output().Append(std::move(chunk_));
}

void ReplyStream::WriteReply(const commands::CommandSpec& spec, int db, uint64_t seed,
                             commands::Args args) {
  // Other handlers may fail after they have begun to write.
  resp::Writer writer = (spec.flags & commands::kLargeReply) != 0
                            ? resp::Writer(&chunk_, read_.protocol, this, kStreamChunkBytes)
                            : resp::Writer(&chunk_, read_.protocol);
  // The session may get a newer copy of its user while the fiber is paused.
  const std::shared_ptr<const commands::User> user = session_->login.user;
  const commands::Route route = {
      .kind = commands::Route::kRead,
      .view = view_.get(),
      .sender = {.user = session_->login.restricted_user(), .encoding = &encoding_},
      .seed = seed,
      .lookups = &lookups,
      .uses = uses_,
      .touch = session_->touch()};
  const Status status = commands::RunCommand(route, spec, db, args, writer).status;
  if (status.ok()) return;
  if (sent_ && commands::IsOverBudget(status)) {
    // RESP cannot retract the part that was sent.
    log::warn("closing a client in the middle of a reply: {}", status.message());
    session_->cut_off = true;
    // The stream stays unfinished until the connection closes, so no later reply can follow it.
    while (!left_) fiber_.Pause();
    return;
  }
  // Nothing can be taken back, so handlers look for errors before they write.
  CHECK_MSG(!sent_, "a command failed in the middle of its reply");
  session_->NoteRefusal(status);
}

void ReplyStream::Take(std::string* bytes) {
  Send(bytes);
  if (left_) throw unwind::ReplyLeft();
}

void ReplyStream::Send(std::string* bytes) {
  sent_ = true;
  reply_bytes_ += bytes->size();
  session_->replies.output().Append(std::move(*bytes));
  bytes->clear();
  client_full_ = PendingBytes() >= kMaxReplyBytes;
  if (client_full_ || clock_->BootNs() >= slice_end_ns_) fiber_.Pause();
  constexpr size_t kUsualElementBytes = 4 << 10;
  bytes->reserve(kStreamChunkBytes + kUsualElementBytes);
}

void ReplyStream::Step() {
  if (clock_->BootNs() >= slice_end_ns_) Pause();
}

void ReplyStream::Pause() {
  fiber_.Pause();
  if (left_) throw unwind::ReplyLeft();
}

}  // namespace metastore::server
