#include "cli/subcommands/server_flags.h"

#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>

#include "base/parse.h"
#include "base/text/text_file.h"
#include "config/config.h"
#include "config/environment.h"
#include "config/settings.h"
#include "machine/membership_change.h"

namespace metastore::cli {
namespace {

constexpr uint64_t kMaxTimeoutS = 1'000'000;
constexpr uint16_t kHttpPort = 12380;
constexpr int64_t kHttpTimeoutMs = 10'000;

constexpr char kInstalledConfig[] = "/etc/metastore/metastore.conf";

// The name by which the peers know the node, which is in its certificate. Empty if unknown.
std::string OwnHost(const server::Settings& node) {
  std::array<char, 256> own = {};
  ::gethostname(own.data(), own.size() - 1);
  std::string found;
  for (size_t i = 0; i < node.cluster.size(); ++i) {
    std::string host;
    uint16_t port = 0;
    if (!replica::SplitUrl(node.cluster[i], &host, &port)) continue;
    if (!node.id_is_set && (host + ".").starts_with(std::string(own.data()) + ".")) return host;
    if (i + 1 == static_cast<size_t>(node.id)) found = host;
  }
  return found;
}

// Another program may have the node's port on an address that the node does not bind.
std::string BoundHost(const server::Settings& node) {
  std::string first;
  for (std::string_view address : node.bind) {
    if (address.starts_with('-')) address.remove_prefix(1);
    if (address == "*" || address == "0.0.0.0" || address == "127.0.0.1") return "127.0.0.1";
    if (first.empty()) first = address == "::*" || address == "::" ? "::1" : address;
  }
  return first;
}

}  // namespace

ServerFlags::ServerFlags(CommandLine* line, client::Protocol protocol, const std::string& side)
    : line_(line), protocol_(protocol), prefix_(side.empty() ? "--" : "--" + side + "-") {
  const bool is_http = protocol == client::Protocol::kHttp;
  line->BeginGroup(side.empty() ? "Connection options" : "Connection options for " + prefix_ + "*");
  const auto add = [&](const char* syntax, std::string* value, const std::string& help) {
    const auto take = [this, value](const std::string& text) {
      is_given_ = true;
      *value = text;
      return Status::Ok();
    };
    line->Add(prefix_ + syntax, take, help).may_be_empty = is_http;
  };
  std::string forms = is_http ? "http://HOST:PORT, or https://HOST:PORT with tls-http"
                              : "redis://HOST:PORT, or rediss://HOST:PORT for TLS";
  if (prefix_ == "--") forms += is_http ? " (127.0.0.1:12380)" : " (127.0.0.1:6379)";
  add("url URL", &url, forms);
  add("user NAME", &user_, "the ACL user");
  add("password-file FILE", &password_file_,
      "the password; REDISCLI_AUTH or the URL can also supply it");
  add("cacert FILE", &tls_.ca_file, "the CA of the server's certificate (the system's CAs)");
  add("cert FILE", &tls_.certificate_file, "a client certificate");
  add("key FILE", &tls_.key_file, "its private key");
  add("sni NAME", &tls_.server_name, "the name in the server's certificate (HOST)");
  add("timeout SECONDS", &timeout_,
      is_http ? "the longest wait for the response; 0 for no limit (10)"
              : "the longest wait for the server; 0 for no limit (60)");
}

Result<client::Endpoint> ServerFlags::Resolve() const {
  const bool is_http = protocol_ == client::Protocol::kHttp;
  client::Endpoint endpoint;
  if (is_http) {
    endpoint.port = kHttpPort;
    endpoint.timeout_ms = kHttpTimeoutMs;
  }
  endpoint.tls = tls_;
  const bool has_certificate = !tls_.certificate_file.empty();
  const bool has_tls_flags = has_certificate || !tls_.ca_file.empty() || !tls_.server_name.empty();
  endpoint.uses_tls = has_tls_flags;
  if (const char* password = std::getenv("REDISCLI_AUTH")) endpoint.password = password;
  if (!url.empty()) RETURN_IF_ERROR(client::ParseUrl(url, &endpoint, protocol_));
  // As in its first release, `status` ignores the TLS flags that it does not use.
  const bool checks_tls_flags = !is_http || (endpoint.uses_tls && has_certificate);
  if (checks_tls_flags && has_certificate == tls_.key_file.empty()) {
    return Status::InvalidArgument(prefix_ + "cert and " + prefix_ + "key must be given together");
  }
  if (checks_tls_flags && has_tls_flags && !endpoint.uses_tls) {
    return Status::InvalidArgument("TLS options need a rediss:// URL");
  }
  if (!user_.empty()) endpoint.user = user_;
  if (!password_file_.empty()) RETURN_IF_ERROR(ReadPassword(password_file_, &endpoint.password));
  if (!timeout_.empty()) {
    uint64_t seconds = 0;
    if (!ParseUint64(timeout_, &seconds) || seconds > kMaxTimeoutS) {
      return Status::InvalidArgument(prefix_ + "timeout needs a number of seconds");
    }
    endpoint.timeout_ms = static_cast<int64_t>(seconds) * 1000;
  }
  return endpoint;
}

Result<client::Endpoint> ServerFlags::ResolveOrLocal(bool accepts_expired) const {
  Result<client::Endpoint> endpoint = Resolve();
  if (!endpoint.ok()) return endpoint;
  endpoint->tls.accepts_expired = accepts_expired;
  if (is_given_ || !url.empty()) return endpoint;
  const std::vector<std::string> variables = server::ProcessVariables();
  std::vector<std::string> flags;
  if (server::ReadEnvironment(variables).config_file.empty()) {
    if (::access(kInstalledConfig, R_OK) == 0) {
      flags = {"--config", kInstalledConfig};
    } else if (errno == EACCES) {
      line_->SetHint(std::string("The node's ports and password are in ") + kInstalledConfig +
                     ", which this user may not read. Run the command with sudo, or give --url.");
    }
  }
  std::string text;
  const auto config = server::Config::FromFlags(flags, &text, variables);
  if (!config.ok()) {
    line_->SetHint("The node's configuration was not used: " + config.status().message());
    return endpoint;
  }
  const server::Settings& node = *(*config)->settings();
  const bool is_http = protocol_ == client::Protocol::kHttp;
  const bool uses_tls = is_http ? node.tls_http : node.tls_port != 0;
  const std::string host = uses_tls ? OwnHost(node) : BoundHost(node);
  const int64_t port = is_http ? node.http_port : uses_tls ? node.tls_port : node.redis_port;
  if (host.empty() || port <= 0) return endpoint;
  endpoint->host = host;
  endpoint->port = static_cast<uint16_t>(port);
  if (endpoint->password.empty()) endpoint->password = node.requirepass;
  if (!uses_tls) return endpoint;
  endpoint->uses_tls = true;
  endpoint->tls.ca_file = node.tls_ca_cert_file;
  if (node.tls_auth_clients == "yes") {
    endpoint->tls.certificate_file = node.tls_cert_file;
    endpoint->tls.key_file = node.tls_key_file;
    endpoint->tls.key_password = node.tls_key_file_pass;
  }
  return endpoint;
}

Status ReadPassword(const std::string& path, std::string* password) {
  const Result<std::string> value = ReadValueFile(path, /*may_be_pipe=*/true);
  if (value.ok()) *password = *value;
  return value.status();
}

TakeValue IntoPeerUrl(std::string* url) {
  return [url](const std::string& value) {
    std::string host;
    uint16_t port = 0;
    *url = value;
    if (replica::SplitUrl(value, &host, &port)) return Status::Ok();
    return Status::InvalidArgument("'" + value + "' is not of the form http://HOST:PORT");
  };
}

}  // namespace metastore::cli
