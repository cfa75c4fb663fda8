// An outbound TCP connection with optional TLS. Calls block, but never beyond the endpoint's
// timeout. One thread at a time; never an I/O thread.
#pragma once

#include <openssl/types.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "client/endpoint.h"

struct addrinfo;

namespace metastore::client {

// Polled every kCancelPollMs during a wait. If it returns true, the call fails with kUnavailable.
using Cancelled = std::function<bool()>;
inline constexpr int kCancelPollMs = 50;

// Other failures are kIoError, with a message that names the server. Never raises SIGPIPE.
class Socket {
 public:
  Socket(Endpoint endpoint, Cancelled cancelled);
  ~Socket();
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;

  Status Connect();
  Status Write(std::string_view bytes);
  // Writes what fits without waiting. After a result of 0, offer the same buffer again.
  Result<size_t> WriteSome(std::string_view bytes);
  // Reads at least one byte. The end of the stream is an error.
  Result<size_t> Read(char* to, size_t size);
  // Like Read, but returns 0 if nothing arrives within `wait_ms`.
  Result<size_t> ReadWithin(char* to, size_t size, int64_t wait_ms);

  int fd() const { return fd_; }  // for poll(2)
  const Endpoint& endpoint() const { return endpoint_; }
  void set_timeout_ms(int64_t timeout_ms) { endpoint_.timeout_ms = timeout_ms; }

 private:
  Status ConnectTo(const addrinfo& address);
  Status StartTls();
  int64_t Transmit(std::string_view bytes);
  int64_t Deadline() const;
  // Returns false when the deadline has passed.
  Result<bool> Poll(int events, int64_t deadline_ms) const;
  Status Await(int events, std::string_view action) const;
  Result<size_t> ReadUntil(char* to, size_t size, int64_t deadline_ms);
  // After a call that transferred nothing: the poll events to wait for, or the failure.
  Result<int> RetryEvents(int64_t result, int events, std::string_view action) const;
  // For a connection that has ended. If the server never sent anything, it may be the wrong one.
  Status WithLikelyCause(const Status& failure) const;
  Status Failure(std::string_view action, std::string_view cause) const;

  Endpoint endpoint_;
  const Cancelled cancelled_;
  int fd_ = -1;
  SSL* ssl_ = nullptr;
  bool has_received_ = false;
};

}  // namespace metastore::client
