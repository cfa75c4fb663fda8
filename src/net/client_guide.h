// ClientGuide: gives client libraries the cues on which they look for another node. A library acts
// on what Redis does in a failover, such as closing a connection, more than on what it answers.
// Owning loop only.
#pragma once

#include <cstdint>
#include <span>

#include "raft/types.h"
#include "server/dispatch/dispatcher.h"
#include "server/node/server.h"

namespace metastore::net {

class Connection;

class ClientGuide {
 public:
  using Connections = std::span<Connection* const>;

  // The pointers outlive the object.
  ClientGuide(server::Server* server, server::Dispatcher* dispatcher)
      : server_(server), dispatcher_(dispatcher) {}

  // At each tick: a new leader and a planned stop. HasNews is cheap.
  bool HasNews() const;
  void Tell(Connections connections);

  // Once a second: a node that is cut off ends the clients that would otherwise stay with it.
  bool CheckCutOff();
  void Release(Connections connections);

 private:
  void TellOfPromotion(const replica::ReplicaInfo& info, Connections connections);
  void TellOfStop(const replica::ReplicaInfo& info, Connections connections);

  server::Server* const server_;
  server::Dispatcher* const dispatcher_;
  raft::Term settled_term_ = 0;  // nobody is left to be told of its leader
  raft::Term led_term_ = 0;      // the last term in which this node was announced as the leader
  int64_t leads_since_ns_ = 0;
};

}  // namespace metastore::net
