// Splits [SCHEME://][CREDENTIALS@]HOST[:PORT][/PATH] into its parts. It accepts any text; each
// caller checks that the parts are those that it allows.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace metastore {

// The parts point into the text, and are not percent-decoded.
struct Url {
  explicit Url(std::string_view text);

  // The scheme is http or https, in any case.
  bool IsHttp() const;
  // The host without the brackets of an IPv6 address.
  std::string_view HostName() const;
  // 0 if the port is absent or invalid.
  uint16_t PortNumber() const;

  std::string_view scheme;
  std::string_view authority;  // the credentials, host and port
  std::optional<std::string_view> credentials;
  std::string_view host;
  std::optional<std::string_view> port;
  std::string_view path;  // includes the first slash and the query
};

}  // namespace metastore
