// PeerPages: where the other members serve HTTP, for the links of the status page. The topology has
// only their Redis ports, so the peers are asked, and only while the page is open. Any thread.
//
//   answer := ('http' | 'https') ' ' port
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "replica/peers/peer_calls.h"

namespace metastore::server {

class Server;  // server/node/server.h

// It must outlive the running replica, which delivers the answers.
class PeerPages {
 public:
  static constexpr std::string_view kRequest = "http-port";
  static std::string Answer(Server& server);

  // Starts a peer call unless one was started recently. It does not wait for the answers.
  void Refresh(Server& server);
  // Empty if the peer has no HTTP port, or did not answer the last call.
  std::string UrlOf(raft::NodeId peer, std::string_view host) const;

 private:
  mutable Mutex mutex_;
  int64_t next_call_ns_ GUARDED_BY(mutex_) = 0;
  replica::PeerCalls::Answers answers_ GUARDED_BY(mutex_);
};

}  // namespace metastore::server
