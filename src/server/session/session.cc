#include "server/session/session.h"

#include <utility>

#include "base/check.h"

namespace metastore::server {
namespace {

constexpr size_t kFirstSlots = 16;
// A ring that grew beyond this is given back when it is empty.
constexpr size_t kKeptSlots = 64;

}  // namespace

Session::Session(uint64_t id, SessionKind kind, int64_t now_ms) : id_(id), kind_(kind) {
  created_ms = now_ms;
  last_command_ms = now_ms;
}

Session::~Session() = default;

void Session::RefuseWritesAfter(std::string_view reply) {
  if (!refusal.empty()) return;
  if (reply.starts_with("-CLUSTERDOWN ") || reply.starts_with("-UNKNOWNOUTCOME ")) {
    refusal = "CLUSTERDOWN an earlier command of the pipeline failed; the command was not applied";
  } else if (reply.starts_with("-TRYAGAIN ")) {
    refusal = "TRYAGAIN an earlier command of the pipeline failed; the command was not applied";
  }
}

uint64_t Session::AddSlot(bool drop) {
  if (slot_count_ == slots_.size()) {
    std::vector<Slot> larger(slots_.empty() ? kFirstSlots : slots_.size() * 2);
    for (size_t i = 0; i < slot_count_; ++i) {
      larger[(first_slot_ + i) & (larger.size() - 1)] = std::move(At(first_slot_ + i));
    }
    slots_.swap(larger);
  }
  uint64_t number = first_slot_ + slot_count_++;
  Slot& slot = At(number);
  slot.ready = false;
  slot.drop = drop;
  return number;
}

void Session::Fill(uint64_t number, std::string_view reply) {
  CHECK_LT(number - first_slot_, slot_count_);
  Slot& slot = At(number);
  CHECK(!slot.ready);
  slot.ready = true;
  if (number == first_slot_) {
    if (!slot.drop) output_.Append(reply);
    return FirstIsReady();
  }
  if (slot.drop) return;
  slot.reply = reply;
  slot_bytes_ += reply.size();
}

void Session::Fill(uint64_t number, std::string&& reply) {
  CHECK_LT(number - first_slot_, slot_count_);
  Slot& slot = At(number);
  CHECK(!slot.ready);
  slot.ready = true;
  if (number == first_slot_) {
    if (!slot.drop) output_.Append(std::move(reply));
    return FirstIsReady();
  }
  if (slot.drop) return;
  slot_bytes_ += reply.size();
  slot.reply = std::move(reply);
}

void Session::Fill(uint64_t number, OutputBuffer reply) {
  CHECK_LT(number - first_slot_, slot_count_);
  Slot& slot = At(number);
  CHECK(!slot.ready);
  slot.ready = true;
  if (slot.drop) reply.Clear();
  slot_bytes_ += reply.bytes();
  spilled_slot_bytes_ += reply.bytes() - reply.resident_bytes();
  if (slot.rest != nullptr) reply.Splice(slot.rest.get());
  slot.rest = std::make_unique<OutputBuffer>(std::move(reply));
  if (number == first_slot_) FirstIsReady();
}

void Session::Push(const std::shared_ptr<const std::string>& bytes) {
  if (pushes_from_ <= first_slot_ || slot_count_ == 0) return output_.Append(bytes);
  CHECK_LE(pushes_from_, first_slot_ + slot_count_);
  std::unique_ptr<OutputBuffer>& rest = At(pushes_from_ - 1).rest;
  if (rest == nullptr) rest = std::make_unique<OutputBuffer>();
  rest->Append(bytes);
  slot_bytes_ += bytes->size();
}

void Session::ReleasePushes() {
  if (slot_count_ == 0 || pushes_from_ != first_slot_ + 1) return;
  pushes_from_ = first_slot_;
  if (At(first_slot_).rest != nullptr) MoveRestToOutput(&At(first_slot_));
}

void Session::MoveRestToOutput(Slot* slot) {
  const std::unique_ptr<OutputBuffer> rest = std::move(slot->rest);
  slot_bytes_ -= rest->bytes();
  spilled_slot_bytes_ -= rest->bytes() - rest->resident_bytes();
  output_.Splice(rest.get());
}

void Session::FirstIsReady() {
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

void Session::Close() {
  closed_ = true;
  owner_ = nullptr;
  output_.Clear();
  std::vector<Slot>().swap(slots_);
  slot_count_ = 0;
  slot_bytes_ = spilled_slot_bytes_ = 0;
}

}  // namespace metastore::server
