// PeerLinks: the connections that this node has dialled, one to each peer for each wire::Channel.
// On them it sends; the other side only answers its Hello.
//
// Whoever plays the raft role calls Send and Flush, which leave libevent alone: it belongs to the
// loop's thread, as does all the rest. A handler that is told of a link may call SetPeers, and that
// frees the link; so telling it is the last thing that any code here does.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "net/peer/peer_hello.h"
#include "net/peer/peer_loop.h"
#include "net/peer/resolver.h"
#include "replica/peers/transport.h"
#include "replica/peers/wire.h"

namespace metastore::net {

class PeerLinks {
 public:
  PeerLinks(PeerLoop* loop, PeerHello* hello);
  ~PeerLinks();

  // These are as in replica::Transport.
  void Send(raft::NodeId to, replica::wire::Channel channel, std::string&& frame,
            std::shared_ptr<const std::string>&& rest);
  bool HasCapacity(raft::NodeId to, replica::wire::Channel channel, size_t bytes) const;
  // Returns who is no longer the member that it was.
  std::vector<raft::NodeId> SetPeers(const std::map<raft::NodeId, replica::PeerAddress>& addresses);

  // Sends what the sockets take now. False: the loop has to go on with the rest, by FlushInLoop.
  bool Flush();
  void FlushInLoop();

  // Once a turn: dials whom it is time to dial, and gives up who does not answer. One that is heard
  // and cannot be reached costs a line in the log.
  void Dial(const std::map<raft::NodeId, int64_t>& last_contact_ns);
  // The member has connected from that numeric address and was accepted, so it is dialled at once.
  // If its URL has a name, that address is tried too: DNS may name an old one for a whole TTL.
  void OnHeard(raft::NodeId from, const std::string& host);

 private:
  class Link;
  struct Peer;

  void TakeAddresses();
  // Has lookups made when the address is old, and goes on with the old one until they end: what a
  // name server does not say keeps no link down. False: there is no address yet.
  bool HasAddress(Peer* peer);

  PeerLoop* const loop_;
  PeerHello* const hello_;
  Resolver resolver_;
  std::vector<Resolver::Answer> answers_;
  std::map<raft::NodeId, std::unique_ptr<Peer>> peers_;
  bool has_unsent_ = false;  // frames that no send was tried for, or more than a socket took
};

}  // namespace metastore::net
