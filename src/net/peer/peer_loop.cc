#include "net/peer/peer_loop.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/event_base.h"

namespace metastore::net {

PeerLoop::PeerLoop(const PeerTransportOptions& transport_options)
    : options(transport_options),
      base(NewEventBase()),
      wake_fd(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {}

PeerLoop::~PeerLoop() {
  if (wake_fd >= 0) close(wake_fd);
  if (base != nullptr) event_base_free(base);
}

void PeerSocket::Open(int socket) {
  fd = socket;
  int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  // A peer that vanished without a FIN is noticed by unacknowledged data.
  unsigned int timeout_ms = 5000;
  setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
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
