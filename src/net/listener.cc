#include "net/listener.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "base/os/file_modes.h"
#include "base/os/sockets.h"
#include "config/config.h"
#include "net/io_loop.h"
#include "server/dispatch/local_access.h"

namespace metastore::net {

std::string AddressText(const struct sockaddr_storage& address) {
  if (address.ss_family == AF_UNIX) {
    return std::string(reinterpret_cast<const struct sockaddr_un&>(address).sun_path) + ":0";
  }
  char text[INET6_ADDRSTRLEN] = "?";
  if (address.ss_family == AF_INET) {
    const auto& in = reinterpret_cast<const struct sockaddr_in&>(address);
    ::inet_ntop(AF_INET, &in.sin_addr, text, sizeof text);
    return std::string(text) + ":" + std::to_string(ntohs(in.sin_port));
  }
  const auto& in6 = reinterpret_cast<const struct sockaddr_in6&>(address);
  ::inet_ntop(AF_INET6, &in6.sin6_addr, text, sizeof text);
  return "[" + std::string(text) + "]:" + std::to_string(ntohs(in6.sin6_port));
}

namespace {

std::string LocalAddress(int fd) {
  struct sockaddr_storage address = {};
  socklen_t size = sizeof address;
  if (::getsockname(fd, reinterpret_cast<struct sockaddr*>(&address), &size) != 0) return "";
  return AddressText(address);
}

int BoundPort(int fd) {
  struct sockaddr_storage address = {};
  socklen_t size = sizeof address;
  CHECK_EQ(::getsockname(fd, reinterpret_cast<struct sockaddr*>(&address), &size), 0);
  return address.ss_family == AF_INET
             ? ntohs(reinterpret_cast<const struct sockaddr_in&>(address).sin_port)
             : ntohs(reinterpret_cast<const struct sockaddr_in6&>(address).sin6_port);
}

Result<int> OpenOne(const std::string& host, int port, int backlog) {
  std::string where = host + " port " + std::to_string(port);
  struct addrinfo hints = {};
  hints.ai_family = host == "*" ? AF_INET : host == "::*" ? AF_INET6 : AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE | AI_NUMERICSERV;
  struct addrinfo* found = nullptr;
  const char* node = host == "*" || host == "::*" ? nullptr : host.c_str();
  int error = ::getaddrinfo(node, std::to_string(port).c_str(), &hints, &found);
  if (error != 0) {
    return Status::IoError("cannot listen on " + where + ": " + ::gai_strerror(error));
  }
  int fd = -1;
  int one = 1;
  bool listening = false;
  // The first address that belongs to this machine.
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
    if (fd >= 0) ::close(fd);
    fd = os::OpenSocket(at->ai_family);
    if (fd < 0) continue;
    ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    // Accepted sockets inherit it. Without it the body of an HTTPS reply, a record of its own,
    // would wait 40 ms for the client to acknowledge the header.
    ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    if (at->ai_family == AF_INET6) {
      ::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &one, sizeof one);
    }
    listening = ::bind(fd, at->ai_addr, at->ai_addrlen) == 0 && ::listen(fd, backlog) == 0;
    if (listening || errno != EADDRNOTAVAIL) break;
  }
  int reason = errno;
  ::freeaddrinfo(found);
  if (listening) return fd;
  if (fd >= 0) ::close(fd);
  return Status::IoError("cannot listen on " + where + ": " + ::strerror(reason));
}

}  // namespace

Result<std::vector<int>> OpenListeningSockets(const std::vector<std::string>& bind, int* port,
                                              int backlog) {
  std::vector<int> sockets;
  for (const std::string& entry : bind) {
    bool optional = !entry.empty() && entry[0] == '-';
    Result<int> opened = OpenOne(optional ? entry.substr(1) : entry, *port, backlog);
    if (opened.ok()) {
      sockets.push_back(*opened);
      *port = BoundPort(*opened);
    } else if (!optional) {
      for (int fd : sockets) ::close(fd);
      return opened.status();
    }
  }
  if (sockets.empty()) return Status::IoError("no address to listen on");
  return sockets;
}

void RemoveUnusedSocket(const std::string& path) {
  struct stat old = {};
  if (::lstat(path.c_str(), &old) != 0 || !S_ISSOCK(old.st_mode)) return;
  struct sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  const int fd = os::OpenSocket(AF_UNIX);
  if (::connect(fd, reinterpret_cast<struct sockaddr*>(&address), sizeof address) != 0 &&
      errno == ECONNREFUSED) {
    ::unlink(path.c_str());
  }
  ::close(fd);
}

Result<int> OpenUnixSocket(const std::string& path, mode_t mode, int backlog) {
  struct sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) {
    return Status::IoError("cannot listen on " + path + ": the path is too long for a socket");
  }
  path.copy(address.sun_path, path.size());
  RemoveUnusedSocket(path);
  int fd = os::OpenSocket(AF_UNIX);
  if (fd >= 0 && ::bind(fd, reinterpret_cast<struct sockaddr*>(&address), sizeof address) == 0 &&
      (::chmod(path.c_str(), mode != 0 ? mode : 0777 & ~os::UsersMask()) == 0 || mode == 0) &&
      ::listen(fd, backlog) == 0) {
    return fd;
  }
  int reason = errno;
  if (fd >= 0) ::close(fd);
  return Status::IoError("cannot listen on " + path + ": " + ::strerror(reason));
}

void DropAcceptQueue(int listening_fd) {
  constexpr int kLongestQueue = 1 << 16;
  for (int i = 0; i < kLongestQueue; ++i) {
    const int fd = os::Accept(listening_fd);
    if (fd < 0 && errno != ECONNABORTED) return;
    if (fd >= 0) ::close(fd);
  }
}

Listener::Listener(server::Server* server, IoLoop* home, std::vector<IoLoop*> loops,
                   const std::vector<int>& sockets, const std::vector<int>& tls_sockets)
    : server_(server),
      home_(home),
      loops_(std::move(loops)),
      reserve_fd_(::open("/dev/null", O_RDONLY | O_CLOEXEC)) {
  event_assign(&rest_event_, home->base(), -1, 0, &OnRested, this);
  Add(sockets, false, server::ClientPort::kRedis);
  Add(tls_sockets, true, server::ClientPort::kRedis);
}

void Listener::Add(const std::vector<int>& sockets, bool tls, server::ClientPort port) {
  for (const int fd : sockets) {
    auto socket = std::make_unique<Socket>();
    socket->listener = this;
    socket->fd = fd;
    socket->tls = tls;
    socket->port = port;
    event_assign(&socket->event, home_->base(), fd, EV_READ | EV_PERSIST, &OnAcceptable,
                 socket.get());
    CHECK_EQ(event_add(&socket->event, nullptr), 0);
    sockets_.push_back(std::move(socket));
  }
}

Listener::~Listener() {
  Stop();
  if (reserve_fd_ >= 0) ::close(reserve_fd_);
}

void Listener::EmptyQueues() {
  for (auto& socket : sockets_) {
    if (!socket->refuses && !Accept(socket.get())) DropAcceptQueue(socket->fd);
  }
}

void Listener::RefuseSentinelClients(bool refuses) {
  for (auto& socket : sockets_) {
    if (socket->port != server::ClientPort::kSentinel || socket->refuses == refuses) continue;
    const auto backlog = static_cast<int>(server_->config().settings()->tcp_backlog);
    if (os::kCanPauseListening) {  // otherwise Accept closes the new connections
      if ((refuses ? ::shutdown(socket->fd, SHUT_RD) : ::listen(socket->fd, backlog)) != 0) {
        log::warn("cannot {} the Sentinel port: {}", refuses ? "close" : "open", ::strerror(errno));
        continue;
      }
      CHECK_EQ(refuses ? event_del(&socket->event) : event_add(&socket->event, nullptr), 0);
    }
    socket->refuses = refuses;
    log::info("the Sentinel port {}",
              refuses ? "refuses connections while this node is cut off" : "is open again");
  }
}

void Listener::Stop() {
  event_del(&rest_event_);
  for (auto& socket : sockets_) {
    event_del(&socket->event);
    ::close(socket->fd);
  }
  sockets_.clear();
}

void Listener::OnAcceptable(evutil_socket_t, short, void* argument) {
  auto* socket = static_cast<Socket*>(argument);
  socket->listener->home_->role().Assert();
  socket->listener->Accept(socket);
}

void Listener::OnRested(evutil_socket_t, short, void* self) {
  auto* listener = static_cast<Listener*>(self);
  if (listener->reserve_fd_ < 0) {
    listener->reserve_fd_ = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  }
  for (auto& socket : listener->sockets_) {
    if (!socket->refuses) CHECK_EQ(event_add(&socket->event, nullptr), 0);
  }
}

void Listener::Rest() {
  for (auto& socket : sockets_) event_del(&socket->event);
  struct timeval rest = {0, kAcceptRestMs * 1000};
  CHECK_EQ(event_add(&rest_event_, &rest), 0);
}

bool Listener::Accept(Socket* socket) {
  for (int i = 0; i < kMaxAcceptsPerTurn; ++i) {
    int fd = os::Accept(socket->fd);
    if (fd >= 0) {
      socket->refuses ? static_cast<void>(::close(fd)) : Welcome(fd, socket->tls, socket->port);
      continue;
    }
    if (errno == EAGAIN || errno == EWOULDBLOCK) return true;
    if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
      log::warn("cannot accept a client: {}", ::strerror(errno));
      home_->stats().connections_rejected.Add(1);
      if (reserve_fd_ >= 0) {
        ::close(reserve_fd_);
        int refused = os::Accept(socket->fd);
        if (refused >= 0) ::close(refused);
        reserve_fd_ = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
      }
      Rest();
      return false;
    }
    // ECONNABORTED and the network's errors concern one client that is gone.
  }
  return false;
}

void Listener::Welcome(int fd, bool by_tls, server::ClientPort port) {
  home_->stats().connections_received.Add(1);
  const auto settings = server_->settings();
  const size_t sockets = server_->clients().count() + server_->lingering_sockets;
  if (sockets >= static_cast<size_t>(std::max<int64_t>(0, settings->maxclients))) {
    static constexpr char kRefusal[] = "-ERR max number of clients reached\r\n";
    // One try: the socket's buffer is empty, and a client that is refused is owed no more; nor a
    // handshake.
    [[maybe_unused]] ssize_t n =
        by_tls ? 0 : ::send(fd, kRefusal, sizeof kRefusal - 1, MSG_NOSIGNAL);
    ::close(fd);
    home_->stats().connections_rejected.Add(1);
    return;
  }
  if (settings->tcp_keepalive_s > 0) {
    os::SetKeepAlive(fd, static_cast<int>(std::min<int64_t>(settings->tcp_keepalive_s, INT32_MAX)));
  }
  auto session = std::make_unique<server::Session>(
      server_->clients().NextId(), server::SessionKind::kResp, server_->clock().WallMs());
  struct sockaddr_storage peer = {};
  socklen_t size = sizeof peer;
  if (::getpeername(fd, reinterpret_cast<struct sockaddr*>(&peer), &size) == 0) {
    session->identity.by_unix_socket = peer.ss_family == AF_UNIX;
    // The client's end of a Unix socket has no name.
    session->identity.peer_address =
        session->identity.by_unix_socket ? LocalAddress(fd) : AddressText(peer);
  }
  session->identity.local_address = LocalAddress(fd);
  session->identity.fd = fd;
  session->identity.has_hung_up = &os::HasHungUp;
  session->identity.by_tls = by_tls;
  session->identity.port = port;
  if (!session->identity.by_sentinel_port())
    session->pipeline.OnPresent(home_->dispatcher().batches().absences());
  session->login.came_early = !server_->knows_users;
  session->login.authenticated = server_->users()->AreOpen();
  if (!server::IsLocal(*session) && server::RefusesRemoteClients(*server_)) {
    if (server::AdmitsShards(*server_)) {
      session->login.must_be_shard = true;
      session->login.authenticated = false;
    } else {
      session->replies.output().Append("-" + std::string(server::kProtectedModeError) + "\r\n");
      session->close_after_reply = true;
      home_->stats().connections_rejected.Add(1);
    }
  }
  IoLoop* loop = loops_[next_loop_++ % loops_.size()];
  server_->clients().Add(session.get(), loop);
  loop->Adopt(fd, std::move(session));
}

}  // namespace metastore::net
