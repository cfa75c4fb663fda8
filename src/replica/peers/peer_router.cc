#include "replica/peers/peer_router.h"

#include "base/log.h"
#include "replica/intake/absence_watch.h"
#include "replica/peer.pb.h"

namespace metastore::replica {

using wire::Channel;
using wire::FrameType;

void PeerRouter::Handle(std::initializer_list<FrameType> types, const Handler& handler) {
  for (const FrameType type : types) CHECK(handlers_.emplace(type, handler).second);
}

bool PeerRouter::OnFrame(raft::NodeId from, const wire::Frame& frame) {
  switch (frame.type) {
    case FrameType::kRaft:
      return OnRaft(from, frame.body);
    case FrameType::kForward:
      return OnForward(from, frame.body);
    case FrameType::kChange: {
      Result<wire::AskedChange> asked = wire::DecodeChange(frame.body);
      if (asked.ok()) driver_->ChangeMembership(from, asked->ticket, std::move(asked->change));
      return asked.ok();
    }
    case FrameType::kChangeAnswer: {
      const Result<wire::AnsweredChange> answered = wire::DecodeChangeAnswer(frame.body);
      if (answered.ok()) driver_->OnChangeAnswer(answered->ticket, answered->result);
      return answered.ok();
    }
    case FrameType::kHello:
    case FrameType::kRefusal:
    case FrameType::kJoin:
    case FrameType::kJoinAnswer:
    case FrameType::kPing:
    case FrameType::kChallenge:
    case FrameType::kProof:
      return false;
    default:
      // A type without a handler belongs to a newer version; nothing here depends on it.
      const auto handler = handlers_.find(frame.type);
      return handler == handlers_.end() || handler->second(from, frame);
  }
}

bool PeerRouter::OnRaft(raft::NodeId from, std::string_view body) {
  Result<raft::Message> message = wire::DecodeRaft(body);
  if (!message.ok() || message->from != from) return false;
  // Entries would only pile up. The leader sends them again.
  if (message->type == raft::MessageType::kAppend && options_.log_waits_for_room()) return true;
  options_.read_clock();
  driver_->OnRaftMessage(std::move(*message));
  return true;
}

bool PeerRouter::OnForward(raft::NodeId from, std::string_view body) {
  ExpectWrite(body.size());
  peer::Forward forward;
  if (!forward.ParseFromArray(body.data(), static_cast<int>(body.size()))) return false;
  if (!absences_->Admits(from, forward.absences())) return true;
  for (std::string& batch : *forward.mutable_batches()) {
    const Status status = CheckForwardedBatch(batch, from, options_.find_command);
    if (!status.ok()) {
      log::error("node {} forwarded an invalid proposal: {}", from, status.message());
      return false;
    }
    driver_->OnForward(std::move(batch));
  }
  return true;
}

void PeerRouter::ExpectWrite(size_t bytes) {
  if (!driver_->ExpectWrite(bytes)) return;
  driver_->PumpBriefly();
  transport_->Flush();
}

void PeerRouter::ChangeMembership(MembershipChange change, ChangeDone done) {
  // A node that was alone has not listened so far.
  const Status listening = change.add.empty() ? Status::Ok() : transport_->Listen();
  if (!listening.ok()) return done({listening, 0});
  const uint64_t ticket = next_change_++;
  changes_[ticket] = std::move(done);
  driver_->ChangeMembership(options_.self, ticket, std::move(change));
}

void PeerRouter::SendRaft(const raft::Message& message) {
  // All appends share a channel, as one that overtakes another is refused.
  const bool appends = message.type == raft::MessageType::kAppend;
  // An empty append only asks whether the earlier ones have arrived. Behind a backlog it could not
  // be answered sooner, and one for each heartbeat would add up on a slow link.
  if (appends && message.entries.empty() && !message.no_reply &&
      !transport_->HasCapacity(message.to, Channel::kAppend, SIZE_MAX / 2)) {
    return;
  }
  std::shared_ptr<const std::string> rest;
  std::string frame = wire::EncodeRaft(message, &rest);
  transport_->Send(message.to, appends ? Channel::kAppend : Channel::kRaft, std::move(frame),
                   std::move(rest));
}

bool PeerRouter::MayForward(raft::NodeId leader, size_t bytes) {
  // The margin covers the frame's header and the tag and length of each batch.
  return transport_->HasCapacity(leader, Channel::kForward, 2 * bytes + wire::kFrameHeaderBytes);
}

void PeerRouter::SendForward(raft::NodeId leader, std::vector<raft::Payload> batches) {
  raft::Payload rest;
  std::string frame = wire::EncodeForward(batches, absences_->own_count(), &rest);
  transport_->Send(leader, Channel::kForward, std::move(frame), std::move(rest));
}

void PeerRouter::SendChange(raft::NodeId leader, uint64_t ticket, const MembershipChange& change) {
  transport_->Send(leader, Channel::kRaft, wire::EncodeChange({ticket, change}));
}

void PeerRouter::AnswerChange(raft::NodeId origin, uint64_t ticket, const ChangeResult& result) {
  if (origin != options_.self) {
    return transport_->Send(origin, Channel::kRaft, wire::EncodeChangeAnswer({ticket, result}));
  }
  const auto waiting = changes_.extract(ticket);
  CHECK(!waiting.empty());
  waiting.mapped()(result);
}

}  // namespace metastore::replica
