#include "client/endpoint.h"

#include "base/parse.h"
#include "base/text/encodings.h"
#include "base/text/url.h"

namespace metastore::client {
namespace {

bool ParseCredentials(std::string_view text, Endpoint* endpoint) {
  // As in redis-cli, a single word is the password.
  if (const size_t colon = text.find(':'); colon != text.npos) {
    endpoint->user.clear();
    if (!PercentDecode(text.substr(0, colon), &endpoint->user)) return false;
    text.remove_prefix(colon + 1);
  }
  endpoint->password.clear();
  return PercentDecode(text, &endpoint->password);
}

}  // namespace

std::string Endpoint::Name() const {
  return (host.find(':') == host.npos ? host : "[" + host + "]") + ":" + std::to_string(port);
}

Status ParseUrl(std::string_view text, Endpoint* endpoint, Protocol protocol) {
  const bool is_http = protocol == Protocol::kHttp;
  const auto bad = [is_http](const std::string& cause) {
    const std::string scheme = is_http ? "http" : "redis";
    return Status::InvalidArgument("the URL has " + cause + "; use " + scheme +
                                   "://HOST:PORT, or " + scheme + "s://HOST:PORT for TLS");
  };
  const Url url(text);
  if (!url.scheme.empty()) {
    const bool is_resp = url.scheme == "redis" || url.scheme == "rediss" ||
                         url.scheme == "valkey" || url.scheme == "valkeys";
    if (!(is_http ? url.IsHttp() : is_resp)) return bad("an unknown scheme");
    endpoint->uses_tls =
        EqualsIgnoreCase(url.scheme, "https") || url.scheme == "rediss" || url.scheme == "valkeys";
  }
  if (url.credentials && !ParseCredentials(*url.credentials, endpoint)) {
    return bad("a % without two hexadecimal digits");
  }
  if ((!is_http && url.path.size() > 1) || url.host.find_first_of("?#") != text.npos) {
    return bad("a database number or a query");
  }
  const bool has_brackets = url.host.starts_with('[');
  if (has_brackets && !url.host.ends_with(']')) return bad("an unclosed bracket");
  if (url.host.empty() || url.host == "[]") return bad("no host");
  if ((url.port && url.PortNumber() == 0) || (!has_brackets && url.host.find(':') != text.npos)) {
    return bad("an invalid port");
  }
  endpoint->host = url.HostName();
  if (url.port) endpoint->port = url.PortNumber();
  return Status::Ok();
}

}  // namespace metastore::client
