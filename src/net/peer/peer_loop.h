// PeerLoop and PeerSocket: what the links that this node has dialled and the connections that it
// has accepted have in common.
#pragma once

#include <event2/event.h>
#include <sys/types.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "base/clock.h"
#include "base/os/sockets.h"
#include "net/peer/peer_transport.h"
#include "net/tls.h"
#include "replica/peers/transport.h"

namespace metastore::net {

// A connection is replaced after this many checks in a row without a valid frame. Checks are
// counted, not timed, so that a stall of this node is not held against its peers.
inline constexpr int kMaxSilentChecks = 5;
inline constexpr int64_t kLinkCheckNs = 1'000'000'000;

// Belongs to the loop's thread, but for the constants.
struct PeerLoop {
  explicit PeerLoop(const PeerTransportOptions& transport_options);
  ~PeerLoop();
  PeerLoop(const PeerLoop&) = delete;
  PeerLoop& operator=(const PeerLoop&) = delete;

  // While the loop waits another thread may play the raft role, so every callback of libevent
  // begins with Enter. The first one of a turn finds the others out.
  void Enter() {
    if (entered) return;
    handler->Enter();
    entered = true;
    // A planned sleep is added, but not a pause of the process, which must not rejuvenate messages.
    if (sleep_ns > 0) now_ns = std::min(now_ns + sleep_ns, SystemClock()->BootNs());
  }
  void Leave() {
    entered = false;
    handler->Leave();
  }

  const PeerTransportOptions options;
  event_base* const base;  // null: out of descriptors
  // Shared with the resolver's thread, which can outlive the loop.
  const std::shared_ptr<os::Wakeup> wakeup = std::make_shared<os::Wakeup>();
  replica::TransportHandler* handler = nullptr;  // once the loop runs
  int64_t now_ns = 0;                            // when this turn began
  int64_t sleep_ns = 0;                          // of an idle node, before this turn
  bool entered = false;
  bool checks_links = false;  // in this turn, once per kLinkCheckNs
};

// One end of a TCP connection between peers.
struct PeerSocket {
  PeerSocket() = default;
  ~PeerSocket() { Close(); }
  PeerSocket(const PeerSocket&) = delete;
  PeerSocket& operator=(const PeerSocket&) = delete;

  void Open(int socket);
  void Close();
  bool is_open() const { return fd >= 0; }

  // Like recv().
  ssize_t Receive(char* to, size_t room) { return net::Receive(fd, tls.get(), to, room); }
  // Of what is so short that a new connection takes it at once. False: it has not.
  bool Send(std::string_view frame) {
    return net::Send(fd, tls.get(), frame) == static_cast<ssize_t>(frame.size());
  }

  int fd = -1;
  std::unique_ptr<TlsStream> tls;  // null: plain text
  event* read_event = nullptr;
  event* write_event = nullptr;
};

}  // namespace metastore::net
