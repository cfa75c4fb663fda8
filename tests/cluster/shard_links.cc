#include "tests/cluster/shard_links.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "base/check.h"
#include "tests/cluster/clients.h"

namespace metastore::cluster_test {
namespace {

void SetSocketOption(int fd, int level, int option) {
  const int on = 1;
  ::setsockopt(fd, level, option, &on, sizeof on);
}

int ListenOn(int port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  CHECK_GE(fd, 0);
  SetSocketOption(fd, SOL_SOCKET, SO_REUSEADDR);
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  CHECK_EQ(::bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
  CHECK_EQ(::listen(fd, SOMAXCONN), 0);
  return fd;
}

}  // namespace

ShardLinks::ShardLinks(const std::vector<Cluster*>& shards) : rules_(shards.size()) {
  for (size_t shard = 0; shard < shards.size(); ++shard) {
    for (int i = 0; i < shards[shard]->size(); ++i) {
      Node& node = shards[shard]->node(i);
      Listener& listener = listeners_.emplace_back();
      listener.real_port = node.redis_port();
      listener.shard = static_cast<int>(shard);
      listener.fd = ListenOn(listener.port.number());
      node.extra_flags.insert(node.extra_flags.end(),
                              {"--cluster-announce-port", listener.port.text()});
    }
  }
  thread_ = std::thread([this] { Run(); });
}

ShardLinks::~ShardLinks() {
  stop_ = true;
  thread_.join();
  for (const Listener& listener : listeners_) ::close(listener.fd);
  for (const Connection& connection : connections_) {
    ::close(connection.requests.from);
    ::close(connection.requests.to);
  }
}

int ShardLinks::RealPort(int announced) const {
  for (const Listener& listener : listeners_) {
    if (listener.port.number() == announced) return listener.real_port;
  }
  return 0;
}

void ShardLinks::Heal() {
  for (Rule& rule : rules_) {
    rule.holds_requests = false;
    rule.holds_replies = false;
    rule.delay_ms = 0;
  }
}

void ShardLinks::Run() {
  constexpr int kTickMs = 5;
  while (!stop_) {
    std::vector<pollfd> fds;
    for (const Listener& listener : listeners_) fds.push_back({listener.fd, POLLIN, 0});
    for (const Connection& connection : connections_) {
      for (const Pipe* pipe : {&connection.requests, &connection.replies}) {
        if (pipe->bytes.empty()) fds.push_back({pipe->from, POLLIN, 0});
      }
    }
    ::poll(fds.data(), fds.size(), kTickMs);
    for (size_t i = 0; i < listeners_.size(); ++i) {
      if (fds[i].revents != 0) Accept(listeners_[i]);
    }
    connections_.remove_if([this](Connection& connection) {
      if (Pump(&connection)) return false;
      ::close(connection.requests.from);
      ::close(connection.requests.to);
      return true;
    });
  }
}

void ShardLinks::Accept(const Listener& listener) {
  const int dialer = ::accept4(listener.fd, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
  if (dialer < 0) return;
  const int node = ConnectRaw(listener.real_port);
  if (node < 0) {
    ::close(dialer);
    return;
  }
  for (const int fd : {dialer, node}) SetSocketOption(fd, IPPROTO_TCP, TCP_NODELAY);
  connections_.push_back(
      {listener.shard, RuleOf(listener.shard).resets, {dialer, node}, {node, dialer}});
}

bool ShardLinks::Pump(Connection* connection) {
  const Rule& rule = RuleOf(connection->shard);
  const auto pump = [&rule](Pipe* pipe, bool held) {
    if (pipe->bytes.empty()) {
      std::array<char, 64 << 10> buffer;
      const ssize_t got = ::recv(pipe->from, buffer.data(), buffer.size(), 0);
      if (got <= 0) return got < 0 && errno == EAGAIN;
      pipe->bytes.assign(buffer.data(), static_cast<size_t>(got));
      pipe->due_ms = NowMs() + rule.delay_ms;
    }
    if (held || NowMs() < pipe->due_ms) return true;
    const ssize_t sent = ::send(pipe->to, pipe->bytes.data(), pipe->bytes.size(), MSG_NOSIGNAL);
    if (sent < 0) return errno == EAGAIN;
    pipe->bytes.erase(0, static_cast<size_t>(sent));
    return true;
  };
  return connection->resets == rule.resets && pump(&connection->requests, rule.holds_requests) &&
         pump(&connection->replies, rule.holds_replies);
}

}  // namespace metastore::cluster_test
