// Operations on sockets that differ between systems. Every descriptor is closed at exec, and is
// negative after a failure, with errno set.
#pragma once

#include <sys/socket.h>

#include <cstdint>

#include "base/os/platform.h"

namespace metastore::os {

enum class Io : uint8_t { kNonBlocking, kBlocking };

int OpenSocket(int family, Io io = Io::kNonBlocking, int type = SOCK_STREAM);
// Both ends block.
bool OpenSocketPair(int (&ends)[2]);
// The new socket does not block.
int Accept(int listener, sockaddr* peer = nullptr, socklen_t* peer_bytes = nullptr);

// Whether the peer has closed its side, even after input that is still unread.
bool HasHungUp(int fd);
// Probes a connection that has been silent for that long.
void SetKeepAlive(int fd, int idle_s);
// Ends a connection whose data has stayed unacknowledged for that long, where the system can.
void SetSendTimeout(int fd, int timeout_s);

// Whether shutdown ends the listening of a socket, so that listen can resume it.
inline constexpr bool kCanPauseListening = kIsLinux;

// Lets any thread wake one that waits for descriptors.
class Wakeup {
 public:
  Wakeup();
  ~Wakeup();
  Wakeup(const Wakeup&) = delete;
  Wakeup& operator=(const Wakeup&) = delete;

  // It becomes readable. Negative: the process is out of descriptors.
  int fd() const { return read_fd_; }
  void Signal() const;
  // Call one of these before looking for work. The second suffices for an edge-triggered wait.
  void Clear() const;
  void ClearAfterEdge() const {
    if (!kIsLinux) Clear();  // a pipe would fill up, and an eventfd does not
  }

 private:
  int read_fd_ = -1;
  int write_fd_ = -1;
};

}  // namespace metastore::os
