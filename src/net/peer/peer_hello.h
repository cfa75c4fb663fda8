// PeerHello: what two nodes say to each other before anything else passes between them: the
// cluster, who they are, the incarnations of their disks, and what they know of the membership.
//
// Each checks the other's Hello. The one that was dialled answers with its own, or with a Refusal.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "net/peer/peer_auth.h"
#include "net/peer/peer_loop.h"
#include "replica/peer.pb.h"
#include "replica/peers/wire.h"

namespace metastore::net {

class PeerHello {
 public:
  explicit PeerHello(const PeerLoop* loop) : loop_(loop) {}

  // This node's own, as a frame. The node that dials gives a nonce and the peer's URL.
  std::string To(raft::NodeId peer, replica::wire::Channel channel, const std::string& nonce = {},
                 const std::string& url = {}) const;
  peer::Refusal NewRefusal(const std::string& reason = {}) const;
  // Refuses a release before the previous one. It comes first, because such a peer may be unable to
  // prove itself.
  std::optional<peer::Refusal> CheckRelease(const peer::Hello& hello) const;
  // Whether the guard lets the sender of this Hello pass, on the connection `fd`.
  bool Admits(const PeerAuth& auth, int fd, const peer::Hello& hello) const;
  // For a Hello that is not admitted: reports another history if the sender's claim is valid.
  void HeedClaim(const peer::Hello& hello) const;
  // Nothing when all is well; else why nothing may be exchanged with the sender.
  std::optional<peer::Refusal> Check(const peer::Hello& hello) const;
  // The handler learns what it says of the membership.
  void Accept(const peer::Hello& hello) const;

  // "what: reason", unless that reason was logged recently, because a refused node keeps dialling.
  void Warn(std::string_view what, const std::string& reason);

 private:
  const PeerLoop* const loop_;
  std::set<std::string> warnings_;
  int64_t forget_at_ns_ = 0;
};

}  // namespace metastore::net
