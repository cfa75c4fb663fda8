// PeerRouter: turns what the driver sends into frames, and passes each frame that arrives to the
// driver or to the handler that is registered for its type. Raft role.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "machine/item_check.h"
#include "replica/peers/transport.h"
#include "replica/raft_driver.h"

namespace metastore::replica {

class AbsenceWatch;

using ChangeDone = std::function<void(const ChangeResult&)>;

class PeerRouter : public PeerOutputs {
 public:
  // False: the frame is malformed.
  using Handler = std::function<bool(raft::NodeId from, const wire::Frame& frame)>;
  struct Options {
    raft::NodeId self = raft::kNoNode;
    // Differs between runs, so that an answer to an earlier run is not taken for this one's.
    uint64_t first_change_ticket = 0;
    CommandFinder find_command = nullptr;
    std::function<void()> read_clock;  // calls RaftDriver::OnTime
    std::function<bool()> log_waits_for_room;
  };

  PeerRouter(Options options, Transport* transport)
      : options_(std::move(options)), transport_(transport) {}

  // Both come before the first frame.
  void Attach(RaftDriver* driver, AbsenceWatch* absences) {
    driver_ = driver;
    absences_ = absences;
  }
  void Handle(std::initializer_list<wire::FrameType> types, const Handler& handler);

  // See TransportHandler::OnFrame.
  bool OnFrame(raft::NodeId from, const wire::Frame& frame);
  // Warns the peers before a large write is copied.
  void ExpectWrite(size_t bytes);
  // See Replica::ChangeMembership. Only in the thread of the transport's loop.
  void ChangeMembership(MembershipChange change, ChangeDone done);

 private:
  bool OnRaft(raft::NodeId from, std::string_view body);
  bool OnForward(raft::NodeId from, std::string_view body);

  void SendRaft(const raft::Message& message) override;
  bool MayForward(raft::NodeId leader, size_t bytes) override;
  void SendForward(raft::NodeId leader, std::vector<raft::Payload> batches) override;
  void SendChange(raft::NodeId leader, uint64_t ticket, const MembershipChange& change) override;
  void AnswerChange(raft::NodeId origin, uint64_t ticket, const ChangeResult& result) override;

  const Options options_;
  Transport* const transport_;
  RaftDriver* driver_ = nullptr;
  AbsenceWatch* absences_ = nullptr;
  std::map<wire::FrameType, Handler> handlers_;
  uint64_t next_change_ = options_.first_change_ticket;
  std::map<uint64_t, ChangeDone> changes_;
};

}  // namespace metastore::replica
