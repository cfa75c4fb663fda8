// Listening sockets, and the accepting of RESP clients: one loop accepts and deals the
// connections out to all loops in turn.
#pragma once

#include <event2/event.h>
#include <event2/event_struct.h>

#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "server/node/server.h"

namespace metastore::net {

class IoLoop;

// While descriptors are used up, accepting rests for this long.
inline constexpr int kAcceptRestMs = 100;
// Connections taken from one socket in one turn.
inline constexpr int kMaxAcceptsPerTurn = 256;

// ip:port, [ip]:port or path:0.
std::string AddressText(const struct sockaddr_storage& address);

// Binds every address of the list to the port. Each is "*", "::*" or an address; with "-" in front
// it may fail to bind, as in Redis's `bind`. Port 0: the first address takes a free one and the
// others the same. *port becomes the port that is bound.
Result<std::vector<int>> OpenListeningSockets(const std::vector<std::string>& bind, int* port,
                                              int backlog);

// Leaves the path alone unless it is a socket on which no server listens.
void RemoveUnusedSocket(const std::string& path);
// Replaces such a socket, because it outlives a node that is killed.
Result<int> OpenUnixSocket(const std::string& path, mode_t mode, int backlog);

// Closes the connections that wait to be accepted.
void DropAcceptQueue(int listening_fd);

class Listener {
 public:
  // Owns the sockets. `loops` includes the accepting loop, `home`.
  Listener(server::Server* server, IoLoop* home, std::vector<IoLoop*> loops,
           const std::vector<int>& sockets, const std::vector<int>& tls_sockets);
  ~Listener();

  // Takes over the sockets of another port.
  void Add(const std::vector<int>& sockets, bool tls, server::ClientPort port);
  // Accepts or closes every client that has connected so far.
  void EmptyQueues();
  // While this is set, the Sentinel port refuses connections. It stays bound.
  void RefuseSentinelClients(bool refuses);
  // Closes the sockets.
  void Stop();

 private:
  struct Socket {
    Listener* listener;
    int fd;
    bool tls;
    server::ClientPort port;
    bool refuses = false;
    struct event event;
  };
  static void OnAcceptable(evutil_socket_t, short, void* socket);
  static void OnRested(evutil_socket_t, short, void* self);
  // True: the queue is empty.
  bool Accept(Socket* socket);
  void Welcome(int fd, bool by_tls, server::ClientPort port);
  void Rest();

  server::Server* const server_;
  IoLoop* const home_;
  const std::vector<IoLoop*> loops_;
  std::vector<std::unique_ptr<Socket>> sockets_;
  struct event rest_event_;
  size_t next_loop_ = 0;
  // Given up for a moment when descriptors are used up, so that a client in the backlog can be
  // accepted and closed instead of left waiting.
  int reserve_fd_;
};

}  // namespace metastore::net
