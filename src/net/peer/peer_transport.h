// PeerTransport: the raft role's libevent loop, and the TCP connections between peers.
//
// Every node dials every other, once per wire::Channel, and sends on what it dialled (PeerLinks);
// it reads what others dialled (PeerListener). The first frame of either side is a Hello, and each
// checks the other's before anything else passes (PeerHello); a peer that is refused is told why
// and keeps dialling.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "net/peer/peer_guard.h"
#include "net/peer/resolver.h"
#include "net/tls.h"
#include "replica/peers/transport.h"

namespace metastore::net {

// Frames waiting for one connection. Past it frames are dropped, which Raft, Pending and the
// snapshot sender repair; the last frame may exceed it.
inline constexpr size_t kMaxLinkQueueBytes = 64 << 20;
// Connections that others have made to the peer port; more are closed at once.
inline constexpr size_t kMaxInbound = 256;

struct PeerTransportOptions {
  uint64_t cluster_id = 0;
  raft::NodeId id = 0;
  uint64_t disk_incarnation = 0;
  std::string listen_host;
  uint16_t listen_port = 0;
  // Bind at once; else with the first Listen().
  bool listen = true;
  // False: only Joins are served. A Hello is reported by OnContact and gets no answer.
  bool accepts_peers = true;
  // How the names of peers become addresses, in a thread of its own; unset: getaddrinfo.
  LookUpFunction look_up;
  // Null: plain text. Outlives the transport.
  const TlsCredentials* tls = nullptr;
  PeerGuard* guard = PeerGuard::None();  // outlives the transport
  int64_t tick_ns = 10'000'000;          // the longest time without a turn, unless the node is idle
};

// kIoError: the peer port cannot be bound; the sentence says which and why.
Result<std::unique_ptr<replica::Transport>> MakePeerTransport(const PeerTransportOptions& options);

}  // namespace metastore::net
