// Which entry of `cluster` a starting node is, and whether its own addresses are usable. An
// orchestrator may publish a name only after the process has started, so the node waits for it.
#pragma once

#include <csignal>
#include <cstdint>
#include <string>

#include "base/status.h"
#include "config/settings.h"
#include "net/peer/join.h"
#include "raft/types.h"

namespace metastore {

// The waits of the main thread during the start. One of the blocked `signals` ends all of them.
class StartupWait {
 public:
  explicit StartupWait(const sigset_t& signals) : signals_(signals) {}

  // Logs the reason for waiting when it changes, and again from time to time.
  void Report(const std::string& reason);
  // False once a signal has arrived.
  bool Sleep(int ms);
  bool interrupted() const { return interrupted_; }

 private:
  const sigset_t signals_;
  bool interrupted_ = false;
  std::string reason_;
  int64_t repeat_at_ns_ = 0;
};

// The `id` option if it is set. Otherwise the first of these that selects exactly one member:
// peer-url, the host name, this machine's addresses, the data directory. Otherwise 1, but only if
// member 1's URL leads to this node.
Result<int64_t> FindOwnId(const server::Settings& settings, const net::JoinCredentials& credentials,
                          StartupWait* wait);

// Where a node with the peer URL `url` listens for peers. That is on all addresses if this machine
// maps the URL's name to loopback, and the options or `known` name a member on another machine.
Status PeerListenAddress(const server::Settings& settings, const std::string& url,
                         std::string* host, uint16_t* port, const raft::Membership& known = {});

// Waits until the names on which that node listens resolve. False: interrupted by a signal.
bool AwaitOwnNames(const server::Settings& settings, const std::string& url, StartupWait* wait);

// Warns of each address that this node gives to clients or peers and does not listen on, and of
// names that make it listen on loopback. `peer_host` is from PeerListenAddress.
void CheckAnnouncedAddresses(const server::Settings& settings, const std::string& url,
                             const std::string& peer_host);

}  // namespace metastore
