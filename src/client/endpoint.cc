#include "client/endpoint.h"

#include <cstdlib>
#include <fstream>
#include <map>

#include "base/parse.h"

namespace metastore::client {
namespace {

constexpr uint64_t kMaxTimeoutS = 1'000'000;

Status BadUrl(const std::string& cause) {
  return Status::InvalidArgument("the URL has " + cause +
                                 "; use redis://HOST:PORT, or rediss://HOST:PORT for TLS");
}

Status PercentDecode(std::string_view text, std::string* out) {
  out->clear();
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      out->push_back(text[i]);
      continue;
    }
    if (i + 2 >= text.size() || HexDigit(text[i + 1]) < 0 || HexDigit(text[i + 2]) < 0) {
      return BadUrl("a % without two hexadecimal digits");
    }
    out->push_back(static_cast<char>(HexDigit(text[i + 1]) * 16 + HexDigit(text[i + 2])));
    i += 2;
  }
  return Status::Ok();
}

Status ParseCredentials(std::string_view text, Endpoint* endpoint) {
  const size_t colon = text.find(':');
  // As in redis-cli, a single word is the password.
  if (colon == text.npos) return PercentDecode(text, &endpoint->password);
  RETURN_IF_ERROR(PercentDecode(text.substr(0, colon), &endpoint->user));
  return PercentDecode(text.substr(colon + 1), &endpoint->password);
}

Status ParseAddress(std::string_view text, Endpoint* endpoint) {
  std::string_view host = text.substr(0, text.find(':'));
  std::string_view rest = text.substr(host.size());
  if (text.starts_with('[')) {
    const size_t end = text.find(']');
    if (end == text.npos) return BadUrl("an unclosed bracket");
    host = text.substr(1, end - 1);
    rest = text.substr(end + 1);
  }
  if (host.empty()) return BadUrl("no host");
  endpoint->host = host;
  if (rest.empty()) return Status::Ok();
  uint64_t port = 0;
  if (rest[0] != ':' || !ParseUint64(rest.substr(1), &port) || port == 0 || port > UINT16_MAX) {
    return BadUrl("an invalid port");
  }
  endpoint->port = static_cast<uint16_t>(port);
  return Status::Ok();
}

Status ReadPassword(const std::string& path, std::string* password) {
  std::ifstream file(path);
  if (!std::getline(file, *password)) {
    return Status::InvalidArgument("the password file " + path + " is unreadable or empty");
  }
  if (password->ends_with('\r')) password->pop_back();
  return Status::Ok();
}

Status TakeFlags(const std::map<std::string, std::string*>& flags, std::vector<std::string>* args) {
  for (auto arg = args->begin(); arg != args->end();) {
    const auto flag = flags.find(*arg);
    if (flag == flags.end()) {
      ++arg;
      continue;
    }
    if (arg + 1 == args->end() || arg[1].empty()) {
      return Status::InvalidArgument(*arg + " needs a value");
    }
    *flag->second = arg[1];
    arg = args->erase(arg, arg + 2);
  }
  return Status::Ok();
}

}  // namespace

std::string Endpoint::Name() const {
  return (host.find(':') == host.npos ? host : "[" + host + "]") + ":" + std::to_string(port);
}

Status ParseUrl(std::string_view url, Endpoint* endpoint) {
  if (const size_t end = url.find("://"); end != url.npos) {
    const std::string_view scheme = url.substr(0, end);
    endpoint->uses_tls = scheme == "rediss" || scheme == "valkeys";
    if (!endpoint->uses_tls && scheme != "redis" && scheme != "valkey") {
      return BadUrl("an unknown scheme");
    }
    url.remove_prefix(end + 3);
  }
  if (const size_t at = url.rfind('@'); at != url.npos) {
    RETURN_IF_ERROR(ParseCredentials(url.substr(0, at), endpoint));
    url.remove_prefix(at + 1);
  }
  if (url.ends_with('/')) url.remove_suffix(1);
  if (url.find_first_of("/?#") != url.npos) return BadUrl("a database number or a query");
  return ParseAddress(url, endpoint);
}

Result<Endpoint> TakeEndpointFlags(std::vector<std::string>* args, std::string_view prefix) {
  Endpoint endpoint;
  TlsOptions& tls = endpoint.tls;
  std::string url, user, password_file, timeout;
  const std::string dashes = std::string("--").append(prefix);
  RETURN_IF_ERROR(TakeFlags({{dashes + "url", &url},
                             {dashes + "user", &user},
                             {dashes + "password-file", &password_file},
                             {dashes + "cacert", &tls.ca_file},
                             {dashes + "cert", &tls.certificate_file},
                             {dashes + "key", &tls.key_file},
                             {dashes + "sni", &tls.server_name},
                             {dashes + "timeout", &timeout}},
                            args));
  if (tls.certificate_file.empty() != tls.key_file.empty()) {
    return Status::InvalidArgument(dashes + "cert and " + dashes + "key must be given together");
  }
  const bool has_tls_flags =
      !tls.ca_file.empty() || !tls.certificate_file.empty() || !tls.server_name.empty();
  endpoint.uses_tls = has_tls_flags;
  if (const char* password = std::getenv("REDISCLI_AUTH")) endpoint.password = password;
  if (!url.empty()) RETURN_IF_ERROR(ParseUrl(url, &endpoint));
  if (has_tls_flags && !endpoint.uses_tls) {
    return Status::InvalidArgument("TLS options need a rediss:// URL");
  }
  if (!user.empty()) endpoint.user = user;
  if (!password_file.empty()) RETURN_IF_ERROR(ReadPassword(password_file, &endpoint.password));
  if (!timeout.empty()) {
    uint64_t seconds = 0;
    if (!ParseUint64(timeout, &seconds) || seconds > kMaxTimeoutS) {
      return Status::InvalidArgument(dashes + "timeout needs a number of seconds");
    }
    endpoint.timeout_ms = static_cast<int64_t>(seconds) * 1000;
  }
  return endpoint;
}

}  // namespace metastore::client
