#include "server/session/reply_queue.h"

namespace metastore::server {
namespace {

constexpr size_t kFirstSlots = 16;
// A ring that grew beyond this is freed when it is empty.
constexpr size_t kKeptSlots = 64;

}  // namespace

void ReplySlot::CheckClosed() const {
  CHECK_MSG(queue_->closed(), "a command has ended without a reply");
}

ReplyQueue* ReplySlot::Consume() {
  CHECK_MSG(queue_ != nullptr, "a command was answered twice");
  ReplyQueue* const queue = std::exchange(queue_, nullptr);
  return queue->closed() ? nullptr : queue;
}

template <class Bytes>
inline void ReplyQueue::Fill(uint64_t number, Bytes&& reply) {
  Slot& slot = At(number);
  CHECK_MSG(slot.drop || !reply.empty(), "a command has an empty reply");
  slot.ready = true;
  if (number == first_slot_) {
    if (!slot.drop) output_.Append(std::forward<Bytes>(reply));
    FirstIsReady();
  } else if (!slot.drop) {
    slot_bytes_ += reply.size();
    slot.reply = std::forward<Bytes>(reply);
  }
}

void ReplySlot::Fill(std::string_view reply) && {
  if (ReplyQueue* queue = Consume()) queue->Fill(number_, reply);
}

void ReplySlot::Fill(std::string&& reply) && {
  if (ReplyQueue* queue = Consume()) queue->Fill(number_, std::move(reply));
}

void ReplySlot::Fill(OutputBuffer reply) && {
  ReplyQueue* const queue = Consume();
  if (queue == nullptr) return;
  CHECK_MSG(!reply.empty(), "a command has an empty reply");
  ReplyQueue::Slot& slot = queue->At(number_);
  slot.ready = true;
  if (slot.drop) reply.Clear();
  queue->slot_bytes_ += reply.bytes();
  queue->spilled_slot_bytes_ += reply.bytes() - reply.resident_bytes();
  if (slot.rest != nullptr) reply.Splice(slot.rest.get());
  slot.rest = std::make_unique<OutputBuffer>(std::move(reply));
  if (queue->IsFirst(*this)) queue->FirstIsReady();
}

void ReplySlot::EndInPlace() && {
  ReplyQueue* const queue = Consume();
  if (queue == nullptr) return;
  CHECK(queue->IsFirst(*this));
  queue->FirstIsReady();
}

void ReplyQueue::Grow() {
  std::vector<Slot> larger(slots_.empty() ? kFirstSlots : slots_.size() * 2);
  for (size_t i = 0; i < slot_count_; ++i) {
    larger[(first_slot_ + i) & (larger.size() - 1)] = std::move(At(first_slot_ + i));
  }
  slots_.swap(larger);
}

void ReplyQueue::Abandon(ReplySlot slot) {
  At(slot.number()).drop = has_abandoned_ = true;
  for (uint64_t later = slot.number(); later < first_slot_ + slot_count_; ++later) {
    CHECK_MSG(At(later).drop, "a reply is due after an abandoned one");
  }
  std::move(slot).Skip();
}

void ReplyQueue::Push(std::string_view bytes, std::shared_ptr<SharedBytes> shared) {
  OutputBuffer* target = &output_;
  if (pushes_from_ > first_slot_ && slot_count_ != 0) {
    CHECK_LE(pushes_from_, first_slot_ + slot_count_);
    std::unique_ptr<OutputBuffer>& rest = At(pushes_from_ - 1).rest;
    if (rest == nullptr) rest = std::make_unique<OutputBuffer>();
    target = rest.get();
    slot_bytes_ += bytes.size();
    if (shared != nullptr) shared_slot_bytes_ += bytes.size();
  }
  if (shared == nullptr) return target->Append(bytes);
  target->Append(std::move(shared));
}

void ReplyQueue::ReleasePushes() {
  if (slot_count_ == 0 || pushes_from_ != first_slot_ + 1) return;
  pushes_from_ = first_slot_;
  if (At(first_slot_).rest != nullptr) MoveRestToOutput(&At(first_slot_));
}

void ReplyQueue::MoveRestToOutput(Slot* slot) {
  const std::unique_ptr<OutputBuffer> rest = std::move(slot->rest);
  slot_bytes_ -= rest->bytes();
  spilled_slot_bytes_ -= rest->bytes() - rest->resident_bytes();
  shared_slot_bytes_ -= rest->shared_bytes();
  output_.Splice(rest.get());
}

void ReplyQueue::FirstIsReady() {
  for (Slot* slot = &At(first_slot_);;) {
    if (slot->rest != nullptr) MoveRestToOutput(slot);
    slot = &At(++first_slot_);
    if (--slot_count_ == 0 || !slot->ready) break;
    slot_bytes_ -= slot->reply.size();
    output_.Append(std::move(slot->reply));
    slot->reply.clear();
  }
  if (slot_count_ == 0 && slots_.size() > kKeptSlots) std::vector<Slot>().swap(slots_);
}

void ReplyQueue::Close() {
  closed_ = true;
  output_.Clear();
  std::vector<Slot>().swap(slots_);
  first_slot_ += std::exchange(slot_count_, 0);
  slot_bytes_ = spilled_slot_bytes_ = shared_slot_bytes_ = 0;
}

}  // namespace metastore::server
