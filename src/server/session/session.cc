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

void Session::Fill(uint64_t number, std::string_view reply, std::string_view pushes) {
  if (std::exchange(At(number).drop, false)) reply = {};
  Fill(number, std::string(reply).append(pushes));
}

void Session::Fill(uint64_t number, OutputBuffer reply, std::string_view pushes) {
  CHECK_LT(number - first_slot_, slot_count_);
  Slot& slot = At(number);
  CHECK(!slot.ready);
  slot.ready = true;
  if (slot.drop) reply.Clear();
  reply.Append(pushes);
  if (number == first_slot_) {
    output_.Splice(&reply);
    return FirstIsReady();
  }
  slot_bytes_ += reply.bytes();
  slot.parts = std::make_unique<OutputBuffer>(std::move(reply));
}

void Session::Push(const std::shared_ptr<const std::string>& bytes) {
  if (stream_ == nullptr && !holds_pushes_) return output_.Append(bytes);
  if (held_ == nullptr) held_ = std::make_unique<OutputBuffer>();
  held_->Append(bytes);
}

void Session::EndStream() {
  stream_ = nullptr;
  ReleasePushes();
}

void Session::ReleasePushes() {
  holds_pushes_ = false;
  if (held_ == nullptr) return;
  output_.Append(held_->TakeAll());
  held_.reset();
}

void Session::FirstIsReady() {
  ++first_slot_;
  --slot_count_;
  while (slot_count_ > 0 && At(first_slot_).ready) {
    Slot& slot = At(first_slot_);
    slot_bytes_ -= slot.reply.size();
    output_.Append(std::move(slot.reply));
    slot.reply.clear();
    if (const std::unique_ptr<OutputBuffer> parts = std::move(slot.parts)) {
      slot_bytes_ -= parts->bytes();
      output_.Splice(parts.get());
    }
    ++first_slot_;
    --slot_count_;
  }
  if (slot_count_ == 0 && slots_.size() > kKeptSlots) std::vector<Slot>().swap(slots_);
}

void Session::Close() {
  closed_ = true;
  owner_ = nullptr;
  output_.Clear();
  std::vector<Slot>().swap(slots_);
  slot_count_ = 0;
  slot_bytes_ = 0;
}

}  // namespace metastore::server
