#include "server/report/peer_pages.h"

#include <fmt/format.h>

#include "base/parse.h"
#include "config/config.h"
#include "server/node/server.h"

namespace metastore::server {

std::string PeerPages::Answer(Server& server) {
  return fmt::format("{} {}", server.config().settings()->tls_http ? "https" : "http",
                     server.http_port.load());
}

void PeerPages::Refresh(Server& server) {
  constexpr int64_t kIntervalNs = 3'000'000'000;
  {
    const MutexLock lock(mutex_);
    if (server.clock().BootNs() < next_call_ns_) return;
    next_call_ns_ = server.clock().BootNs() + kIntervalNs;
  }
  server.replica().peer_calls()->Call(std::string(kRequest), [this](const auto& answers) {
    const MutexLock lock(mutex_);
    answers_ = answers;
  });
}

std::string PeerPages::UrlOf(raft::NodeId peer, std::string_view host) const {
  const MutexLock lock(mutex_);
  const auto found = answers_.find(peer);
  if (found == answers_.end()) return "";
  const std::string_view answer = found->second;
  const std::string_view scheme = answer.starts_with("https") ? "https" : "http";
  if (!answer.starts_with(fmt::format("{} ", scheme))) return "";
  uint64_t port = 0;
  if (!ParseUint64(answer.substr(scheme.size() + 1), &port) || port == 0) return "";
  const bool needs_brackets = host.find(':') != host.npos && !host.starts_with('[');
  return needs_brackets ? fmt::format("{}://[{}]:{}", scheme, host, port)
                        : fmt::format("{}://{}:{}", scheme, host, port);
}

}  // namespace metastore::server
