// ProbeResponder: serves the HTTP port while a node waits for a repair or for its storage. It
// passes the liveness probe, so that an orchestrator lets a long wait finish. It always allows a
// stop, so that an operator can replace the volume, and it answers the rest with 503.
#pragma once

#include <vector>

#include "base/ticker.h"
#include "config/settings.h"
#include "net/tls.h"

namespace metastore {

class ProbeResponder {
 public:
  // `tls` must outlive it. It only warns if the port is taken.
  ProbeResponder(const server::Settings& settings, const net::TlsCredentials* tls);

 private:
  struct Sockets {
    ~Sockets();
    std::vector<int> fds;
  };

  void Answer(int fd) const;

  const net::TlsCredentials* const tls_;  // null without tls-http
  const Sockets listening_;
  const Ticker thread_;
};

}  // namespace metastore
