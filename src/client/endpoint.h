// The address and credentials of a Redis-protocol server, and the command-line syntax for them that
// all subcommands share.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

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

// Parses [redis://|rediss://][[USER]:PASSWORD@]HOST[:PORT], with percent-encoded credentials and
// IPv6 addresses in brackets. Parts that the URL omits keep their values. Errors do not quote the
// URL, which may hold a password.
Status ParseUrl(std::string_view url, Endpoint* endpoint);

// Removes the flags of kEndpointUsage and their values from *args, and leaves all other arguments.
// With a `prefix` such as "source-", the flags are --source-url, --source-user and so on.
Result<Endpoint> TakeEndpointFlags(std::vector<std::string>* args, std::string_view prefix = "");

inline constexpr char kEndpointUsage[] =
    "Connection options:\n"
    "  --url URL             redis://HOST:PORT, or rediss://HOST:PORT for TLS (127.0.0.1:6379)\n"
    "  --user NAME           the ACL user\n"
    "  --password-file FILE  the password; REDISCLI_AUTH or the URL can also supply it\n"
    "  --cacert FILE         the CA of the server's certificate (the system's CAs)\n"
    "  --cert FILE           a client certificate\n"
    "  --key FILE            its private key\n"
    "  --sni NAME            the name in the server's certificate (HOST)\n"
    "  --timeout SECONDS     the longest wait for the server; 0 for no limit (60)\n";

}  // namespace metastore::client
