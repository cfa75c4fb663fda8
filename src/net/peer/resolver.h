// Resolver: host names to addresses, away from the thread that asks. getaddrinfo blocks for as long
// as a name server is silent; the raft role's loop must not.
//
// What surprises: the thread that looks up is detached. A lookup cannot be cancelled, and the end
// of the process does not wait for it.
#pragma once

#include <sys/socket.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/os/sockets.h"

namespace metastore::net {

struct Address {
  sockaddr_storage bytes{};
  socklen_t length = 0;
};
bool operator==(const Address& a, const Address& b);

// Further addresses of one name are ignored.
inline constexpr size_t kMaxAddresses = 64;

// An address in numbers, which needs no lookup. Empty: it is a name.
std::vector<Address> ParseAddress(const std::string& host, uint16_t port);
// By getaddrinfo: blocks unless the host is in numbers. Empty: it does not resolve.
std::vector<Address> LookUp(const std::string& host, uint16_t port);

// The numeric host at the other end of a connection. Empty: it is no longer connected.
std::string SourceHost(int fd);
inline bool IsFromLoopback(int fd) {
  const std::string host = SourceHost(fd);
  return host.starts_with("127.") || host == "::1";
}

using LookUpFunction = std::function<std::vector<Address>(const std::string&, uint16_t)>;

class Resolver {
 public:
  struct Answer {
    std::string host;
    uint16_t port = 0;
    std::vector<Address> addresses;  // empty: it does not resolve
  };

  // After an answer has come, `wakeup` is signalled.
  Resolver(LookUpFunction look_up, const std::shared_ptr<os::Wakeup>& wakeup);
  ~Resolver();
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  // One answer comes of each.
  void Ask(const std::string& host, uint16_t port);
  void TakeAnswers(std::vector<Answer>* answers);

 private:
  struct Shared;
  const std::shared_ptr<Shared> shared_;  // with the thread, which may outlive this object
  bool started_ = false;
};

}  // namespace metastore::net
