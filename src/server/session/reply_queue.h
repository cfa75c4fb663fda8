// ReplyQueue: the replies of one client, which leave in the order of its commands.
//
// When nothing is outstanding, a reply goes to the output at once. Otherwise its command owns a
// ReplySlot, and slots are emptied from the front. Pushes go before the replies that are still due,
// except those of commands that have taken effect. Owning loop only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "server/session/output_buffer.h"

namespace metastore::server {

class ReplyQueue;
class ReplyStream;

// Replies of one client that may wait to be sent before its next command is taken, or its large
// reply continues. They must fall to half of it again.
inline constexpr size_t kMaxReplyBytes = 256 << 10;

enum class ReplyMode : uint8_t {
  kOn,
  kOff,
  kSkipNext,  // after CLIENT REPLY SKIP: the next command's reply is dropped
  kSkipThis,  // that next command is running
};

// One command's place among the replies. It moves with the command and cannot be copied, and each
// way of ending it consumes it. Losing it or leaving it empty would give every later reply to the
// wrong caller, so both stop the process, unless the connection is closed.
class [[nodiscard]] ReplySlot {
 public:
  ReplySlot() = default;
  ReplySlot(ReplySlot&& other) noexcept
      : queue_(std::exchange(other.queue_, nullptr)), number_(other.number_) {}
  ReplySlot& operator=(ReplySlot&& other) noexcept {
    const ReplySlot replaced(std::move(*this));
    queue_ = std::exchange(other.queue_, nullptr);
    number_ = other.number_;
    return *this;
  }
  ~ReplySlot() {
    if (queue_ != nullptr) CheckClosed();
  }

  // Numbers count up over a session's life. A slot keeps its number when it is consumed.
  uint64_t number() const { return number_; }
  // For a try of a blocking command, whose Waiter keeps the slot. The result cannot be filled.
  ReplySlot Lend() const { return {nullptr, number_}; }

  // These do nothing once the connection is closed.
  void Fill(std::string_view reply) &&;
  void Fill(std::string&& reply) &&;
  void Fill(OutputBuffer reply) &&;  // for a reply of which parts are on disk
  // The slot is the first, and its reply has been appended to the output.
  void EndInPlace() &&;
  // For a slot whose reply is dropped.
  void Skip() && { std::move(*this).Fill(std::string_view()); }

 private:
  friend class ReplyQueue;
  ReplySlot(ReplyQueue* queue, uint64_t number) : queue_(queue), number_(number) {}
  void CheckClosed() const;
  // Returns null if the connection is closed.
  ReplyQueue* Consume();

  ReplyQueue* queue_ = nullptr;  // outlives the slot (LoopSessions)
  uint64_t number_ = 0;
};

class ReplyQueue {
 public:
  ReplyMode reply_mode = ReplyMode::kOn;

  OutputBuffer& output() { return output_; }
  const OutputBuffer& output() const { return output_; }

  bool has_slots() const { return slot_count_ != 0; }
  size_t slot_count() const { return slot_count_; }
  // Bytes of replies that wait behind an unanswered command, plus the output's.
  size_t reply_bytes() const { return slot_bytes_ + output_.bytes(); }
  // Those of the former that are in memory.
  size_t resident_slot_bytes() const { return slot_bytes_ - spilled_slot_bytes_; }
  // Those of all replies that SharedBytes count.
  size_t shared_bytes() const { return shared_slot_bytes_ + output_.shared_bytes(); }
  // False from kMaxReplyBytes on, until half of them are gone.
  bool HasRoomForReplies() {
    const size_t bytes = reply_bytes();
    if (bytes >= kMaxReplyBytes) output_full_ = true;
    if (bytes <= kMaxReplyBytes / 2) output_full_ = false;
    return !output_full_;
  }

  // Adds a slot at the back. With `drop`, its reply is not sent.
  ReplySlot AddSlot(bool drop) {
    if (closed_) return {this, first_slot_++};
    CHECK(drop || !has_abandoned_);
    if (slot_count_ == slots_.size()) Grow();
    const uint64_t number = first_slot_ + slot_count_++;
    Slot& slot = At(number);
    slot.ready = false;
    slot.drop = drop;
    return {this, number};
  }
  // The same for the command that is being taken, whose reply CLIENT REPLY may drop.
  ReplySlot AddSlot() {
    const bool drop = reply_mode != ReplyMode::kOn;
    if (reply_mode != ReplyMode::kOff) reply_mode = ReplyMode::kOn;
    return AddSlot(drop);
  }
  // Answers the command that is being taken.
  void Add(std::string_view reply) {
    if (has_slots() || reply_mode != ReplyMode::kOn) return AddSlot().Fill(reply);
    output_.Append(reply);
  }
  // Ends the slot without a reply. No reply may be due after it, then or later.
  void Abandon(ReplySlot slot);

  bool IsFilled(uint64_t slot) { return slot < first_slot_ || At(slot).ready; }
  bool IsFirst(const ReplySlot& slot) const { return slot.number() == first_slot_; }
  bool Drops(const ReplySlot& slot) { return At(slot.number()).drop; }

  // What the client is sent unasked, between replies. Without `shared`, the bytes are copied.
  void Push(std::string_view bytes, std::shared_ptr<SharedBytes> shared = nullptr);
  // The command of that slot has taken effect, so no later push may precede its reply.
  void PushesFollow(uint64_t slot) { pushes_from_ = std::max(pushes_from_, slot + 1); }
  // Takes that back for the first slot, whose command turns out to block.
  void ReleasePushes();

  // A stream makes the reply of the first slot. What is pushed meanwhile follows it.
  const ReplyStream* stream() const { return stream_; }
  void BeginStream(const ReplyStream* stream) {
    stream_ = stream;
    PushesFollow(first_slot_);
  }
  void EndStream() { stream_ = nullptr; }

  // The connection is gone: nothing is sent any more.
  void Close();
  bool closed() const { return closed_; }

 private:
  friend class ReplySlot;
  struct Slot {
    std::string reply;
    std::unique_ptr<OutputBuffer> rest;  // follows `reply`: its parts on disk, and pushes
    bool ready = false;
    bool drop = false;
  };
  Slot& At(uint64_t number) { return slots_[number & (slots_.size() - 1)]; }
  void Grow();
  template <class Bytes>
  void Fill(uint64_t number, Bytes&& reply);
  void MoveRestToOutput(Slot* slot);
  void FirstIsReady();

  OutputBuffer output_;
  bool output_full_ = false;  // until the replies have drained below half
  bool has_abandoned_ = false;
  bool closed_ = false;
  const ReplyStream* stream_ = nullptr;

  std::vector<Slot> slots_;  // a ring whose size is 0 or a power of two
  uint64_t first_slot_ = 0;
  size_t slot_count_ = 0;
  size_t slot_bytes_ = 0;
  size_t spilled_slot_bytes_ = 0;
  size_t shared_slot_bytes_ = 0;
  uint64_t pushes_from_ = 0;  // the first slot that pushes may precede
};

}  // namespace metastore::server
