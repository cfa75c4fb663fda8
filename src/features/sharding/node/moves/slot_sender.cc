#include "features/sharding/node/moves/slot_sender.h"

#include <fmt/format.h>

#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "disk/write_backlog.h"
#include "engine/core/system_keys.h"
#include "features/sharding/node/messages.h"
#include "features/sharding/node/moves/move_pacer.h"
#include "features/sharding/node/moves/step_stream.h"
#include "features/sharding/state/slot_copy/slot_digest.h"
#include "features/sharding/state/slot_copy/slot_export.h"
#include "features/sharding/state/slot_copy/slot_keys.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "machine/spool_queue.h"
#include "types/core/loads.h"

namespace metastore::sharding {
namespace {

// Other writes of the target wait while it applies a message.
constexpr size_t kMaxStepsPerMessage = 2048;
constexpr uint64_t kMaxBacklogBytes = uint64_t{16} << 30;

// A round of the catch-up sends what was written during the one before, and a freeze lasts about as
// long as one more round. A short round ends the catch-up. So does one that no longer shrinks the
// backlog, if it leaves the freeze enough time.
constexpr int64_t kShortRoundNs = 20'000'000;
constexpr int64_t kTolerableRoundNs = shards::kMaxFreezeMs * 1'000'000 / 4;
constexpr int kMinStalledRounds = 3;
constexpr int kMaxStalledRounds = 20;

// The target gives up a move whose source has sent no message of steps for kLoadTimeoutMs.
constexpr int64_t kMaxSilenceNs = types::kLoadTimeoutMs * 1'000'000 / 10;

uint64_t AppliedIndexOf(const engine::View& view) {
  std::string record;
  CHECK(view.Get(engine::Family::kSystem, engine::kAppliedKey, &record));
  return engine::DecodeApplied(record).value().index;
}

class Sender final : public SlotSender {
 public:
  Sender(Port* port, const shards::Outgoing& move)
      : port_(*port),
        move_(move),
        queue_(port->interest().Shared<replica::SpoolQueue>()),
        backlog_(port->facts().directory),
        pacer_(port),
        stream_(port, move, [this] { return Poll(); }) {}
  ~Sender() override { queue_.Close(move_.id); }

  Status Copy() override {
    const Result<std::unique_ptr<engine::View>> view = port_.Read();
    RETURN_IF_ERROR(view.status());
    // The View already shows these writes.
    RETURN_IF_ERROR(queue_.Take(move_.id, AppliedIndexOf(**view)).status());
    // The reply to an empty message has the shift.
    RETURN_IF_ERROR(Greet());
    stream_.SetRound(port_.now_ns() - greeted_ns_);
    RETURN_IF_ERROR(ExportSlots(**view, move_.slots, stream_.shift_ms(),
                                [this](const Step& step) { return Add(step); }));
    return Flush();
  }

  Status Verify() override {
    const Result<std::unique_ptr<engine::View>> view = port_.Read();
    RETURN_IF_ERROR(view.status());
    const uint64_t copied_bytes = round_bytes_;
    RETURN_IF_ERROR(SendBacklog(AppliedIndexOf(**view)));
    // The digest reads all that again, so the next backlog is compared with it.
    round_bytes_ += copied_bytes;
    std::deque<std::pair<int, std::string>> expected;  // the first slot and digest of each piece
    for (std::optional<DigestCursor> at(std::in_place); at;) {
      const std::string request = shards::EncodeFields(move_.from, move_.id, stream_.steps(),
                                                       at->position, at->part, at->row);
      stream_.Ask(MessageFor(Method::kDigestSlots, request));
      DigestPiece own = DigestSlots(**view, move_.slots, *at, stream_.shift_ms());
      const int slot =
          at->position.empty() ? move_.slots.Ranges().front().first : SlotAt(at->position);
      expected.emplace_back(slot, own.Encode());
      at = std::move(own.next);
      for (; expected.size() >= (at ? stream_.scale() : 1); expected.pop_front()) {
        const Result<std::string> other = stream_.TakeAnswer();
        RETURN_IF_ERROR(other.status());
        if (*other == expected.front().second) continue;
        return shards::Refusal(
            fmt::format("the target's copy differs in or after slot {}", expected.front().first));
      }
      RETURN_IF_ERROR(Pace(0));
      if (port_.now_ns() - greeted_ns_ > kMaxSilenceNs) RETURN_IF_ERROR(Greet());
    }
    return Status::Ok();
  }

  Status CatchUp() override {
    for (int stalled_rounds = 0; stalled_rounds < kMaxStalledRounds;) {
      const int64_t start_ns = port_.now_ns();
      RETURN_IF_ERROR(SendBacklog(UINT64_MAX));
      RETURN_IF_ERROR(Poll());
      const int64_t round_ns = port_.now_ns() - start_ns;
      if (round_ns <= kShortRoundNs || backlog_.bytes() == 0) return Status::Ok();
      if (backlog_.bytes() < round_bytes_ - round_bytes_ / 8) continue;
      if (++stalled_rounds >= kMinStalledRounds &&
          round_ns <= kTolerableRoundNs + port_.RoundMs(move_.to) * 1'000'000) {
        return Status::Ok();
      }
    }
    return shards::Refusal("the slots are written faster than the target can follow");
  }

  Result<uint64_t> Finish() override {
    // Freeze is answered before its entry has ended, and with it the recording of that entry.
    RETURN_IF_ERROR(port_.Read().status());
    is_paced_ = false;
    RETURN_IF_ERROR(SendBacklog(UINT64_MAX));
    return stream_.steps();
  }

 private:
  // Sends a message without steps.
  Status Greet() {
    greeted_ns_ = port_.now_ns();
    RETURN_IF_ERROR(stream_.Send());
    return stream_.Drain();
  }

  // Empties the queue in memory, and notices when the move has ended.
  Status Poll(uint64_t last_index = UINT64_MAX) {
    if (!port_.Leads()) return shards::Refusal("the leader changed");
    const Result<std::vector<replica::SpoolQueue::Entry>> entries =
        queue_.Take(move_.id, last_index);
    RETURN_IF_ERROR(entries.status());
    for (const auto& entry : *entries) RETURN_IF_ERROR(backlog_.Append(entry.steps));
    if (backlog_.bytes() <= kMaxBacklogBytes) return Status::Ok();
    return shards::Refusal("more than 16 GB of writes wait for the target; raise shard-move-rate");
  }

  // One round: returns when the target has applied the writes up to this entry, and no later one.
  Status SendBacklog(uint64_t last_index) {
    RETURN_IF_ERROR(Poll(last_index));
    // Pauses end for good when they keep the backlog from shrinking quickly.
    if (backlog_.bytes() > round_bytes_ / 2) is_paced_ = false;
    round_bytes_ = 0;
    const Result<size_t> blocks = backlog_.Seal();
    RETURN_IF_ERROR(blocks.status());
    for (size_t i = 0; i < *blocks; ++i) {
      const Result<std::string> block = backlog_.Pop();
      RETURN_IF_ERROR(block.status());
      std::string_view steps = *block;
      for (Step step; step.TakeFrom(&steps);) RETURN_IF_ERROR(Add(step));
    }
    return Flush();
  }

  Status Add(const Step& step) {
    stream_.Add(step);
    const bool is_full = stream_.unsent_bytes() >= pacer_.message_bytes() ||
                         stream_.unsent_steps() >= kMaxStepsPerMessage;
    return is_full ? Send() : Status::Ok();
  }

  Status Send() {
    const size_t bytes = stream_.unsent_bytes();
    round_bytes_ += bytes;
    RETURN_IF_ERROR(stream_.Send());
    return Pace(bytes);
  }

  Status Flush() {
    if (stream_.unsent_steps() > 0) RETURN_IF_ERROR(Send());
    return stream_.Drain();
  }

  Status Pace(size_t sent_bytes) {
    if (!is_paced_ || !pacer_.Spend(sent_bytes, stream_.scale())) return Status::Ok();
    if (!pacer_.has_rate()) RETURN_IF_ERROR(stream_.Drain());
    while (const int64_t sleep_ms = pacer_.NextSleepMs()) {
      port_.Sleep(sleep_ms);
      RETURN_IF_ERROR(Poll());
    }
    return Status::Ok();
  }

  Port& port_;
  const shards::Outgoing move_;
  replica::SpoolQueue& queue_;
  WriteBacklog backlog_;
  MovePacer pacer_;
  StepStream stream_;
  bool is_paced_ = true;
  int64_t greeted_ns_ = 0;
  uint64_t round_bytes_ = 0;  // sent by the latest round, of which the copy is the first
};

}  // namespace

std::unique_ptr<SlotSender> MakeSlotSender(Port* port, const shards::Outgoing& move) {
  return std::make_unique<Sender>(port, move);
}

// request := from id steps position:bytes part row
Result<std::string> AnswerDigest(Port& port, std::string_view request) {
  ShardId from = 0;
  uint64_t id = 0;
  uint64_t steps = 0;
  DigestCursor at;
  if (!TakeFields(&request, from, id, steps, at.position, at.part, at.row)) {
    return shards::Malformed();
  }
  const Result<std::unique_ptr<engine::View>> view = port.Read();
  if (!view.ok()) return shards::NotYet(view.status().message());
  const std::optional<shards::Incoming> move = shards::ReadIncoming(**view);
  if (!move || move->from != from || move->id != id || move->steps != steps) {
    return shards::Refusal("the target ended the move");
  }
  return DigestSlots(**view, move->slots, at, /*shift_ms=*/0).Encode();
}

}  // namespace metastore::sharding
