// The address and credentials of a server.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"

namespace metastore::client {

struct TlsOptions {
  // The system's CAs are used if both are empty.
  std::string ca_file;
  std::string ca_directory;
  // Optional client certificate.
  std::string certificate_file;
  std::string key_file;
  std::string key_password;
  // The name that the server's certificate must have. Empty: the host.
  std::string server_name;
  bool accepts_expired = false;  // for the tools that report an expired certificate
};

struct Endpoint {
  // HOST:PORT, for messages.
  std::string Name() const;

  std::string host = "127.0.0.1";
  uint16_t port = 6379;
  std::string user;
  std::string password;
  bool uses_tls = false;
  TlsOptions tls;
  // The longest wait for a connection or for any progress of a read or write. 0: no limit.
  int64_t timeout_ms = 60'000;
};

enum class Protocol : uint8_t { kResp, kHttp };

// Parses [redis://|rediss://][[USER]:PASSWORD@]HOST[:PORT], with percent-encoded credentials and
// IPv6 addresses in brackets. Parts that the URL omits keep their values. Errors do not quote the
// URL, which may hold a password. With kHttp, the schemes are http and https, and a path is
// ignored.
Status ParseUrl(std::string_view text, Endpoint* endpoint, Protocol protocol = Protocol::kResp);

}  // namespace metastore::client
