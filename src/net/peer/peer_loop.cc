#include "net/peer/peer_loop.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/event_base.h"

namespace metastore::net {

PeerLoop::PeerLoop(const PeerTransportOptions& transport_options)
    : options(transport_options), base(NewEventBase()) {}

PeerLoop::~PeerLoop() {
  if (base != nullptr) event_base_free(base);
}

void PeerSocket::Open(int socket) {
  fd = socket;
  int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  // A peer that vanished without a FIN is noticed by unacknowledged data.
  os::SetSendTimeout(fd, /*timeout_s=*/5);
}

void PeerSocket::Close() {
  if (read_event != nullptr) event_free(read_event);
  if (write_event != nullptr) event_free(write_event);
  read_event = write_event = nullptr;
  tls.reset();
  if (fd >= 0) close(fd);
  fd = -1;
}

}  // namespace metastore::net
