// PeerListener: the peer port, and the connections that others have dialled. They are read; all
// that leaves on them is one answer, to the Hello or the Join that they begin with.
//
// A connection that is closed is freed at the end of the turn: callbacks and the handler, which may
// close any of them, can go on with what they have in hand.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "net/peer/peer_hello.h"
#include "net/peer/peer_links.h"
#include "net/peer/peer_loop.h"
#include "replica/peers/wire.h"

namespace metastore::net {

class PeerListener {
 public:
  PeerListener(PeerLoop* loop, PeerHello* hello, PeerLinks* links);
  ~PeerListener();

  // These are as in replica::Transport.
  Status Listen();
  void AnswerJoin(uint64_t connection, std::string_view frame);
  void AcceptForwards(bool accept);
  int64_t LastArrivalNs(raft::NodeId peer, replica::wire::Channel channel) const;
  // In boot time, of all that were ever heard.
  const std::map<raft::NodeId, int64_t>& last_contact_ns() const { return last_contact_ns_; }

  // Closes its connections; what they have brought and was not handed over yet never is.
  void Drop(raft::NodeId peer);
  void EndTurn();
  // See Transport::LastSlowFrameNs.
  int64_t slow_frame_ns() const { return slow_frame_ns_; }

 private:
  struct Connection;

  void Accept();
  void Read(Connection* from);
  void OnArrival(const Connection& from);
  void ShakeHands(Connection* with);
  void TakeFrames(Connection* from);
  // A frame of one who has not said Hello yet.
  void TakeFirst(Connection* from, const replica::wire::Frame& frame);
  // Answers the Hello or Join, once the other side has had its chance to prove a secret.
  void Admit(Connection* from);
  void RefuseStranger(Connection* from, const std::string& reason);
  void ShareSecrets(Connection* with);
  void TakeJoin(Connection* from, const peer::Join& join);
  // Sends a ping, or closes a connection that delivers nothing valid.
  void Check(Connection* connection);
  void TakeHello(Connection* from, const peer::Hello& hello);
  // Whether the connection may go on with its large forwarded batch.
  bool TakeTurn(Connection* from);
  // Of what is no frame, or none that a stranger may send.
  void Reject(Connection* from, const std::string& reason);
  // It forwards, and no forwards are accepted: its frames stay where they are.
  bool Waits(const Connection& connection) const;
  void WarnOfStranger(const std::string& line);

  PeerLoop* const loop_;
  PeerHello* const hello_;
  PeerLinks* const links_;
  int fd_ = -1;
  event* accept_event_ = nullptr;
  int64_t accept_at_ns_ = 0;  // 0: connections are accepted
  bool accept_forwards_ = true;
  uint64_t last_join_ = 0;
  int handshakes_ = 0;  // steps of them in this turn
  int64_t warn_of_strangers_at_ns_ = 0;
  std::vector<char> read_buffer_;
  std::vector<std::unique_ptr<Connection>> connections_;
  std::map<raft::NodeId, int64_t> last_contact_ns_;
  std::map<std::pair<raft::NodeId, replica::wire::Channel>, int64_t> arrivals_ns_;
  int64_t slow_frame_ns_ = 0;
};

}  // namespace metastore::net
