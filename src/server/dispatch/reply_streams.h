// ReplyStreams: the large replies that an io loop's clients are being sent. They go on turn by turn
// as their clients take them, and share the loop's time. Each has a place, of which there are few,
// since it holds memory and a View. While others wait for a place, no stream waits for its client:
// it writes its reply to disk, and ends. Owning loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "base/clock.h"
#include "base/fiber.h"
#include "base/shared_total.h"
#include "commands/core/command_spec.h"
#include "config/settings.h"
#include "engine/core/view.h"
#include "resp/writer.h"
#include "server/dispatch/reply_stream.h"
#include "server/session/loop_sessions.h"
#include "server/session/queued_read.h"
#include "types/core/key_uses.h"

namespace metastore::server {

// Streams under way, all loops together, and what each may take of half of output-memory.
inline constexpr size_t kMaxStreams = 256;
inline constexpr size_t kStreamBytes = kMaxReplyBytes + resp::kCountedBytes;
// All streams of a loop together work so long in one turn.
inline constexpr int64_t kStreamTurnNs = 4'000'000;
// A stream pins a View, so its client must take half of kMaxReplyBytes within this time. After
// half of it the reply goes to disk, so the limit applies only if it does not fit there.
inline constexpr int64_t kStreamStallNs = 60'000'000'000;
// The same limit while others wait for the stream's place.
inline constexpr int64_t kContendedStallNs = 5'000'000'000;

class ReplyStreams {
 public:
  // The pointers outlive the object.
  // `on_end` is called once for each stream, also if its client is gone.
  ReplyStreams(const Clock* clock, const types::EncodingLimits* encoding, LoopSessions* sessions,
               std::atomic<uint64_t>* node_places, DiskThreads threads,
               std::function<void(const ReplyStream&)> on_end)
      : clock_(clock),
        encoding_(encoding),
        sessions_(sessions),
        threads_(std::move(threads)),
        on_end_(std::move(on_end)),
        places_(node_places, /*step=*/1) {}

  void SetLimits(const Settings& settings);
  // The places belong to the node, but every loop may have one.
  bool has_place() const { return places_.own() == 0 || places_.total() < max_places_; }
  // A place, if there is one: for a stream, or for a read that will become one.
  bool TakePlace();
  void GivePlaceBack() { places_.Set(places_.own() - 1); }

  // The read has a place, and its reply is the next that its session is due. The stream begins at
  // the end of this turn or in a later one.
  void Begin(QueuedRead&& read, commands::Args args,
             const std::shared_ptr<const engine::View>& view);
  // Those whose clients have room go on.
  void Resume(types::UseRecorder* uses, bool others_wait);
  bool MayResume() const;
  // The session's client has taken next to nothing for kStreamStallNs: it is to be closed.
  bool IsStalled(const Session& session) const;
  // The session's client is gone.
  void Close(Session* session);

  size_t size() const { return streams_.size(); }
  uint64_t counted_bytes() const { return bytes_; }

 private:
  // The reply is complete, or the client gone.
  void End(std::unique_ptr<ReplyStream> stream);
  bool ShouldRunAhead(const ReplyStream& stream) const;

  const Clock* const clock_;
  const types::EncodingLimits* const encoding_;
  LoopSessions* const sessions_;
  const DiskThreads threads_;
  const std::function<void(const ReplyStream&)> on_end_;
  FiberStacks stacks_;
  std::deque<std::unique_ptr<ReplyStream>> streams_;  // the front one goes on next
  // Their clients are gone. They keep their places until their reads from the disk return.
  std::vector<std::unique_ptr<ReplyStream>> abandoned_;
  uint64_t bytes_ = 0;
  SharedTotal places_;  // taken
  size_t max_places_ = 1;
  size_t max_ahead_bytes_ = 0;
  bool others_wait_ = false;
};

}  // namespace metastore::server
