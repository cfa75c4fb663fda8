#include "replica/reply_router.h"

#include <algorithm>
#include <utility>

namespace metastore::replica {
namespace {

// Answers on this lane go to callbacks.
constexpr Lane kOwnLane = kNoLane + 1;

}  // namespace

void ReplyRouter::SetLane(Lane lane, LaneSink* sink) {
  if (lanes_.size() <= lane) lanes_.resize(lane + 1);
  lanes_[lane] = sink;
}

ReplyAddress ReplyRouter::OwnWrite(Callbacks<BatchReply>::Callback done) {
  return {kOwnLane, own_writes_.Add(std::move(done))};
}

ReplyAddress ReplyRouter::OwnRead(Callbacks<ReadPermission>::Callback done) {
  return {kOwnLane, own_reads_.Add(std::move(done))};
}

bool ReplyRouter::OpenWrite(Lane lane, uint64_t ticket) {
  if (open_writes_.Open({lane, ticket, clock_->BootNs()})) return true;
  Fail(lane, ticket, BatchOutcome::kNotApplied);
  return false;
}

bool ReplyRouter::OpenRead(Lane lane, uint64_t ticket) {
  if (open_reads_.Open({lane, ticket, clock_->BootNs()})) return true;
  Route(lane, ReadPermission{ticket, false});
  return false;
}

void ReplyRouter::Deliver(Lane lane, BatchReply reply) {
  if (open_writes_.Close(lane, reply.ticket)) Route(lane, std::move(reply));
}

void ReplyRouter::Deliver(Lane lane, ReadPermission permission) {
  if (open_reads_.Close(lane, permission.ticket)) Route(lane, std::move(permission));
}

void ReplyRouter::Deliver(const std::shared_ptr<const engine::CommitEvents>& events) {
  if (events != nullptr) DeliverUnlessPast(UINT64_MAX, events);
}

bool ReplyRouter::DeliverUnlessPast(raft::Index index,
                                    const std::shared_ptr<const engine::CommitEvents>& events) {
  const MutexLock lock(events_mutex_);
  if (events_index_ > index) return false;
  events_index_ = std::max(events_index_, events->index());
  for (LaneSink* lane : lanes_) lane->Deliver(events);
  return true;
}

void ReplyRouter::Reply(Lane lane, uint64_t ticket, std::string encoded) {
  BatchReply reply;
  reply.ticket = ticket;
  reply.bytes = std::move(encoded);
  reply.ends.push_back({.at = reply.bytes.size()});
  Deliver(lane, std::move(reply));
}

void ReplyRouter::TimeOut(int64_t began_ns) {
  for (const OpenRequests::Request& read : open_reads_.Expire(began_ns)) {
    Route(read.lane, ReadPermission{read.ticket, false});
  }
  for (const OpenRequests::Request& write : open_writes_.Expire(began_ns)) {
    Fail(write.lane, write.ticket, BatchOutcome::kUnknown);
  }
}

void ReplyRouter::Fail(Lane lane, uint64_t ticket, BatchOutcome outcome) {
  BatchReply reply;
  reply.ticket = ticket;
  reply.outcome = outcome;
  Route(lane, std::move(reply));
}

void ReplyRouter::Route(Lane lane, BatchReply reply) {
  if (lane == kNoLane) return;
  if (lane == kOwnLane) return own_writes_.Call(reply);
  CHECK_LT(lane, lanes_.size());
  if (reply.outcome == BatchOutcome::kUnknown) ++unknown_;
  if (reply.outcome == BatchOutcome::kNotApplied) ++not_applied_;
  lanes_[lane]->Deliver(std::move(reply));
}

void ReplyRouter::Route(Lane lane, ReadPermission permission) {
  if (lane == kOwnLane) return own_reads_.Call(permission);
  CHECK_LT(lane, lanes_.size());
  lanes_[lane]->Deliver(std::move(permission));
}

}  // namespace metastore::replica
