#include "cli/repair/probe_responder.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/log.h"
#include "base/os/sockets.h"
#include "disk/storage.h"
#include "net/http_key.h"
#include "net/http_response.h"
#include "net/listener.h"

namespace metastore {
namespace {

constexpr std::chrono::milliseconds kAcceptInterval(10);
constexpr int kAnswersPerInterval = 8;  // clients of the HTTP API keep retrying
constexpr int kBacklog = 128;
// Clients are served one at a time, so a silent one must not hold up a probe for long.
constexpr int64_t kRequestTimeoutNs = 500'000'000;

std::vector<int> Listen(const server::Settings& settings) {
  if (settings.http_port < 0) return {};
  int port = static_cast<int>(settings.http_port);
  const Result<std::vector<int>> fds = net::OpenListeningSockets(settings.bind, &port, kBacklog);
  if (!fds.ok()) log::warn("{}", fds.status().message());
  return fds.ok() ? *fds : std::vector<int>();
}

}  // namespace

ProbeResponder::ProbeResponder(const server::Settings& settings, const net::TlsCredentials* tls)
    : tls_(settings.tls_http ? tls : nullptr),
      listening_{Listen(settings)},
      thread_("probes", kAcceptInterval, [this] {
        for (const int listener : listening_.fds) {
          for (int answered = 0; answered < kAnswersPerInterval; ++answered) {
            const int fd = os::Accept(listener);
            if (fd < 0) break;
            Answer(fd);
            close(fd);
          }
        }
      }) {}

ProbeResponder::Sockets::~Sockets() {
  for (const int fd : fds) close(fd);
}

void ProbeResponder::Answer(int fd) const {
  const std::unique_ptr<net::TlsStream> tls = tls_ ? tls_->AcceptHttpClient(fd, "no") : nullptr;
  const int64_t deadline_ns = SystemClock()->BootNs() + kRequestTimeoutNs;
  std::string head;
  std::string buffer(net::TlsStream::kLeastRoom, '\0');
  while (head.find("\r\n\r\n") == std::string::npos) {
    if (SystemClock()->BootNs() > deadline_ns || head.size() > buffer.size()) return;
    pollfd readable = {.fd = fd, .events = POLLIN, .revents = 0};
    poll(&readable, 1, static_cast<int>(kAcceptInterval.count()));
    if (tls && !tls->established()) {
      if (tls->ShakeHands() == net::TlsStream::Handshake::kFailed) return;
      continue;
    }
    const ssize_t bytes = net::Receive(fd, tls.get(), buffer.data(), buffer.size());
    if (bytes == 0) return;
    if (bytes > 0) head.append(buffer, 0, static_cast<size_t>(bytes));
  }
  const std::string_view target = std::string_view(head).substr(head.find(' ') + 1);
  const std::string_view route = target.substr(0, target.find_first_of(" ?"));
  net::HttpResponse response = net::HttpResponse::Text(
      503, engine::storage::IsAwaited() ? "not ready: the storage is unavailable"
                                        : "not ready: repairing damage");
  if (route == net::kLiveRoute) response = net::HttpResponse::Text(200, "live");
  if (route == net::kMayStopRoute) response = net::HttpResponse::Text(200, "may stop");
  response.AddHeader("Connection", "close");
  std::string text;
  response.AppendHead(SystemClock()->WallMs(), &text);
  if (!head.starts_with("HEAD ")) text += response.body;
  net::Send(fd, tls.get(), text);
}

}  // namespace metastore
