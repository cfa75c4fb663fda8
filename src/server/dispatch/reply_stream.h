// ReplyStream: a read's reply of any size on its way to one client. The handler that makes it runs
// on a fiber and is paused wherever the client has enough to receive, so the node holds a few
// hundred KB of the reply and never the whole.
//
// If nobody wants the rest of the reply, the writer's sink throws unwind::ReplyLeft. That unwinds
// the handler, destroys its iterators, and is caught where the handler was called. The fiber also
// pauses while one of its reads waits for the disk. io role.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/fiber.h"
#include "base/read_turn.h"
#include "base/running.h"
#include "commands/core/command_spec.h"
#include "commands/core/command_table.h"
#include "commands/core/context.h"
#include "resp/writer.h"
#include "server/offload/disk_task.h"
#include "server/offload/read_job.h"
#include "server/session/queued_read.h"
#include "server/session/session.h"
#include "types/core/key_uses.h"

namespace metastore::server {

// What a stream gathers before it hands it to the session's output.
inline constexpr size_t kStreamChunkBytes = 64 << 10;
// A stream works so long without a pause, however fast its client is.
inline constexpr int64_t kStreamSliceNs = 1'000'000;

class ReplyStream final : private engine::DiskWait, private resp::Sink {
 public:
  // The read's slot is the session's front one until the reply is complete. The arguments are
  // copied; the View lives as long as the stream.
  ReplyStream(QueuedRead&& read, commands::Args args, std::shared_ptr<const engine::View> view,
              const types::EncodingLimits& encoding, const Clock* clock, FiberStacks* stacks,
              DiskThreads threads);
  // In the middle of the reply too: what is left of the handler is unwound.
  ~ReplyStream();
  ReplyStream(const ReplyStream&) = delete;
  ReplyStream& operator=(const ReplyStream&) = delete;

  Session* session() const { return session_; }
  const Command& command() const { return *read_.command; }
  commands::Args args() const { return args_; }
  // As a command under way.
  uint64_t counted_bytes() const {
    const size_t queued = read_.transaction() == nullptr ? 0 : read_.transaction()->bytes();
    return bytes_.size() + queued + kCommandOverheadBytes;
  }

  // Whether the client has taken enough for the stream to go on.
  bool MayRun() const;
  // Goes on until the client has kMaxReplyBytes to receive or the slice is over. The bytes are in
  // the session's output then.
  void Run(types::UseRecorder* uses);
  // For a stream that waits for its client. From now on, up to `max_bytes` of the output wait on
  // disk instead, as far as the file takes them.
  void RunAhead(SpillFile* file, size_t max_bytes);
  bool runs_ahead() const { return max_ahead_bytes_ > 0; }
  // The same, or it holds memory that other reads may be waiting for.
  bool is_urgent() const { return runs_ahead() || turn_.is_taken(); }
  // Whether RunAhead was called since the stream or its client last made progress.
  bool has_tried_disk() const { return has_tried_disk_; }
  // Notes how far the client has read.
  void WatchClient(int64_t now_ns);
  bool done() const { return fiber_.done(); }
  // Destroying the stream meanwhile blocks.
  bool waits_for_disk() const { return disk_.running(); }
  // How long it has run, as its owner counts.
  void AddTime(int64_t ns) { ran_ns_ += ns; }
  int64_t ran_ns() const { return ran_ns_; }
  size_t reply_bytes() const { return reply_bytes_; }
  const QueuedRead& read() const { return read_; }
  ReplySlot TakeSlot() { return std::move(read_.slot); }
  // Since when the client has let it wait.
  int64_t paused_ns() const { return paused_ns_; }

  types::Lookups lookups;  // outlives the fiber

 private:
  void Await(const std::function<void()>& read) override {
    disk_.Start(threads_, [&read] { read(); });
    Pause();
  }
  void Take(std::string* bytes) override;
  void Step() override;
  void Write();
  void WriteReply(const commands::CommandSpec& spec, int db, uint64_t seed, commands::Args args);
  void Pause();
  bool AwaitTurn(bool may_pause);
  void Resume();
  // Passes a chunk to the client, and pauses if that is due.
  void Send(std::string* bytes);
  // The part of the output that the stream waits for.
  size_t PendingBytes() const;

  Session* const session_;
  QueuedRead read_;
  std::string bytes_;  // of the arguments
  std::vector<std::string_view> args_;
  const std::shared_ptr<const engine::View> view_;
  const types::EncodingLimits encoding_;
  const Clock* const clock_;

  std::string chunk_;
  bool sent_ = false;  // part of the command's reply is in the output
  bool left_ = false;  // the handler is to be left
  int64_t slice_end_ns_ = 0;
  int64_t paused_ns_ = 0;
  int64_t ran_ns_ = read_.ran_ns;
  size_t reply_bytes_ = 0;
  bool client_full_ = false;  // it paused because of its client
  bool has_tried_disk_ = false;
  size_t max_ahead_bytes_ = 0;
  size_t unread_bytes_ = 0;  // at paused_ns_
  ReadTurn turn_{[this](bool may_pause) { return AwaitTurn(may_pause); }};
  Running fiber_run_ = {.turn = &turn_, .disk_wait = this};
  types::UseRecorder* uses_ = nullptr;
  const DiskThreads threads_;
  DiskTask
      disk_;  // uses the fiber's stack, so the fiber is neither resumed nor destroyed meanwhile
  Fiber fiber_;
};

}  // namespace metastore::server
