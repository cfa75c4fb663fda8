#include "base/os/sockets.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/check.h"

#if METASTORE_LINUX
#include <sys/eventfd.h>
#endif

namespace metastore::os {
namespace {

#ifdef __APPLE__
constexpr int16_t kHangUp = POLLHUP;
constexpr int kKeepAliveIdle = TCP_KEEPALIVE;
constexpr int kSendTimeout = TCP_RXT_CONNDROPTIME, kSendTimeoutPerS = 1;
#else
constexpr int16_t kHangUp = POLLRDHUP;
constexpr int kKeepAliveIdle = TCP_KEEPIDLE;
constexpr int kSendTimeout = TCP_USER_TIMEOUT, kSendTimeoutPerS = 1000;
#endif

void SetOption(int fd, int level, int name, int value) {
  ::setsockopt(fd, level, name, &value, sizeof value);
}

}  // namespace

#if METASTORE_LINUX

int OpenSocket(int family, Io io, int type) {
  return ::socket(family, type | SOCK_CLOEXEC | (io == Io::kBlocking ? 0 : SOCK_NONBLOCK), 0);
}

bool OpenSocketPair(int (&ends)[2]) {
  return ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0;
}

int Accept(int listener, sockaddr* peer, socklen_t* peer_bytes) {
  return ::accept4(listener, peer, peer_bytes, SOCK_NONBLOCK | SOCK_CLOEXEC);
}

Wakeup::Wakeup() : read_fd_(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)), write_fd_(read_fd_) {}

#else

// A child that another thread starts at this moment can inherit the descriptor.
static int WithFlags(int fd, Io io) {
  if (fd >= 0) ::fcntl(fd, F_SETFD, FD_CLOEXEC);
  if (fd >= 0 && io == Io::kNonBlocking) ::fcntl(fd, F_SETFL, O_NONBLOCK);
  return fd;
}

int OpenSocket(int family, Io io, int type) { return WithFlags(::socket(family, type, 0), io); }

bool OpenSocketPair(int (&ends)[2]) {
  if (::socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) return false;
  for (const int fd : ends) WithFlags(fd, Io::kBlocking);
  return true;
}

int Accept(int listener, sockaddr* peer, socklen_t* peer_bytes) {
  return WithFlags(::accept(listener, peer, peer_bytes), Io::kNonBlocking);
}

Wakeup::Wakeup() {
  int ends[2];
  if (::pipe(ends) != 0) return;
  read_fd_ = WithFlags(ends[0], Io::kNonBlocking);
  write_fd_ = WithFlags(ends[1], Io::kNonBlocking);
}

#endif

bool HasHungUp(int fd) {
  pollfd watched = {fd, kHangUp, 0};
  return ::poll(&watched, 1, 0) > 0;
}

void SetKeepAlive(int fd, int idle_s) {
  constexpr int kMaxIdleS = 32767;  // Linux refuses more
  idle_s = std::min(idle_s, kMaxIdleS);
  SetOption(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  SetOption(fd, IPPROTO_TCP, kKeepAliveIdle, idle_s);
  SetOption(fd, IPPROTO_TCP, TCP_KEEPINTVL, std::max(1, idle_s / 3));
  SetOption(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
}

void SetSendTimeout(int fd, int timeout_s) {
  SetOption(fd, IPPROTO_TCP, kSendTimeout, timeout_s * kSendTimeoutPerS);
}

Wakeup::~Wakeup() {
  if (read_fd_ >= 0) ::close(read_fd_);
  if (write_fd_ != read_fd_) ::close(write_fd_);
}

void Wakeup::Signal() const {
  const uint64_t one = 1;
  // EAGAIN means that a wake-up is already due.
  CHECK(::write(write_fd_, &one, sizeof one) > 0 || errno == EAGAIN);
}

void Wakeup::Clear() const {
  char signals[512];
  while (::read(read_fd_, signals, sizeof signals) == sizeof signals) continue;
}

}  // namespace metastore::os
