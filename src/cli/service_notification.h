// Reports the node's state to a service manager, in the protocol of sd_notify(3).
#pragma once

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <string_view>
#include <system_error>

#include "base/log.h"
#include "base/os/sockets.h"

namespace metastore {

// Sends `state`, such as "READY=1", to the socket that NOTIFY_SOCKET names. Does nothing if that
// variable is unset. A failure is only logged, because the node can serve without the manager.
inline void NotifyServiceManager(std::string_view state) {
  constexpr timeval kSendTimeout{.tv_sec = 1, .tv_usec = 0};
  const char* variable = std::getenv("NOTIFY_SOCKET");
  const std::string_view name = variable == nullptr ? "" : variable;
  if (name.empty()) return;

  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if ((name[0] != '/' && name[0] != '@') || name.size() >= sizeof address.sun_path) {
    log::warn("cannot notify the service manager: NOTIFY_SOCKET is not a Unix socket; unset it");
    return;
  }
  name.copy(address.sun_path, name.size());
  if (name[0] == '@') address.sun_path[0] = '\0';  // the abstract namespace
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name.size());

  const int fd = os::OpenSocket(AF_UNIX, os::Io::kBlocking, SOCK_DGRAM);
  if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &kSendTimeout, sizeof kSendTimeout) != 0 ||
      sendto(fd, state.data(), state.size(), MSG_NOSIGNAL,
             reinterpret_cast<const sockaddr*>(&address), length) < 0) {
    log::warn("cannot notify the service manager: {}; check NOTIFY_SOCKET",
              std::generic_category().message(errno));
  }
  if (fd >= 0) close(fd);
}

}  // namespace metastore
