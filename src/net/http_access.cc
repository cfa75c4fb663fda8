#include "net/http_access.h"

#include <unistd.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/parse.h"
#include "base/text/encodings.h"
#include "base/text/url.h"
#include "config/config.h"
#include "net/http_key.h"
#include "server/dispatch/local_access.h"
#include "server/dispatch/permissions.h"

namespace metastore::net {
namespace {

bool IsListed(const std::vector<std::string>& list, std::string_view name) {
  return std::any_of(list.begin(), list.end(), [name](const std::string& entry) {
    return entry == "*" || EqualsIgnoreCase(entry, name);
  });
}

bool IsAllowedHost(const std::vector<std::string>& allowed, std::string_view host) {
  if (allowed.empty() || IsListed(allowed, host)) return true;
  const size_t colon = host.find_last_not_of("0123456789");
  return colon != std::string_view::npos && host[colon] == ':' &&
         IsListed(allowed, host.substr(0, colon));
}

// DNS rebinding needs a name that somebody else controls, so every IP address is safe. A browser
// always names a host.
bool IsOwnHost(const server::Settings& settings, std::string_view authority) {
  const Url url(authority);
  if (url.authority != authority || url.credentials || (url.port && url.PortNumber() == 0))
    return false;
  const std::string_view name = url.host;
  const bool is_ipv6 = name.starts_with('[') && name.ends_with(']');
  if (is_ipv6 || name.find_first_not_of("0123456789.") == name.npos) return true;
  const auto is = [name](std::string_view own) { return EqualsIgnoreCase(Url(own).host, name); };
  if (is("localhost") || name.ends_with(".localhost")) return true;
  char machine[256] = {};
  ::gethostname(machine, sizeof machine - 1);
  return is(machine) || is(settings.peer_url) || is(settings.cluster_announce_ip) ||
         std::ranges::any_of(settings.cluster, is);
}

// Empty if a client may be served without a password or a certificate.
std::string_view WhySecretIsNeeded(const server::Settings& settings, const HttpRequest& request,
                                   const HttpTarget& target) {
  if (settings.http_allowed_hosts.empty() &&
      !(IsOwnHost(settings, request.host.value_or("")) && IsOwnHost(settings, target.authority))) {
    return "this Host is not the node's own; add it to http-allowed-hosts, or set a password";
  }
  if (!settings.HasOnlyUnixSocket()) return "";
  return "the Unix socket's permissions do not protect HTTP; set a password and send it, or set "
         "tls-http yes and connect with a client certificate";
}

// HTTP/1.0 does not require the header, and an absolute target takes its place.
bool LacksHost(const HttpRequest& request, const HttpTarget& target) {
  return !request.host && !request.is_http_1_0 && target.authority.empty();
}

// A plain port accepts https as well, since a proxy may have terminated TLS.
bool IsSameOrigin(std::string_view origin, const std::string& host, bool uses_tls) {
  return EqualsIgnoreCase(origin, "https://" + host) ||
         (!uses_tls && EqualsIgnoreCase(origin, "http://" + host));
}

HttpAccess Refuse(int status, std::string_view why, HttpAccess access = {}) {
  access.user = nullptr;
  access.refusal = HttpResponse::Text(status, why);
  return access;
}

// A token is USER:PASSWORD if there is such a user, and otherwise the default user's password. No
// part of it can therefore reach the audit log as the name of an unknown user.
std::string PairOfToken(const server::Users& users, std::string_view token) {
  const size_t colon = token.find(':');
  const bool names_user =
      colon != std::string_view::npos && users.Find(token.substr(0, colon)) != nullptr;
  return (names_user ? "" : ":") + std::string(token);
}

HttpAccess Authenticate(const server::Users& users, const std::vector<std::string>& certified_names,
                        std::string_view header, bool takes_token) {
  constexpr std::string_view kScheme = "basic ", kTokenScheme = "bearer ";
  const bool has_token =
      takes_token && EqualsIgnoreCase(header.substr(0, kTokenScheme.size()), kTokenScheme);
  HttpAccess access;
  access.is_anonymous = !has_token && !EqualsIgnoreCase(header.substr(0, kScheme.size()), kScheme);
  if (access.is_anonymous) {
    access.user = users.FindCertified(certified_names);
    access.is_certified = access.user != nullptr;
    access.is_anonymous = !access.is_certified;
    access.names_unknown_user = access.is_anonymous && !certified_names.empty();
    if (access.is_anonymous && users.AreOpen()) access.user = users.Default();
  } else {
    const std::string_view text = TrimBlanks(header.substr(header.find(' ')));
    const std::string decoded = has_token ? PairOfToken(users, text) : DecodeBase64(text);
    const std::string_view pair = decoded;
    if (const size_t colon = pair.find(':'); colon != std::string_view::npos) {
      access.claimed_user = colon == 0 ? commands::kDefaultUser : pair.substr(0, colon);
      access.password = pair.substr(colon + 1);
      access.user = users.Authenticate(access.claimed_user, access.password);
      access.names_unknown_user = has_token && colon == 0 && users.AreOpen() &&
                                  access.password.find(':') != std::string::npos;
    }
  }
  if (access.user == nullptr) access.refusal = HttpResponse::Text(401, "this needs the password");
  return access;
}

}  // namespace

HttpAccess CheckAccess(server::Server& server, const HttpPeer& peer, const HttpRequest& request) {
  const auto settings = server.config().settings();
  const HttpTarget target = RoutedTarget(request.method, request.target);
  // An orchestrator connects from another host, by IP address and without credentials.
  if (target.is_probe()) return {};
  if (peer.lacks_certificate) {
    return Refuse(403, "this route requires a client certificate; see tls-auth-clients");
  }
  if (settings->RequiresCertificates() && !peer.has_certificate) {
    return Refuse(403,
                  "the Redis port requires a client certificate, so this route does too; "
                  "set tls-http yes, and connect with a certificate");
  }
  // Load balancers check it under any name, and often with a bare request line.
  const bool is_health = target.route() == kHealthRoute;
  if (LacksHost(request, target) && !is_health && !IsListed(settings->http_allowed_hosts, "*")) {
    return Refuse(400, "an HTTP/1.1 request needs a Host header; send one, or use HTTP/1.0");
  }
  const std::string host =
      target.authority.empty() ? request.host.value_or("") : std::string(target.authority);
  if (!IsAllowedHost(settings->http_allowed_hosts, host)) {
    return Refuse(403, "this Host is not allowed; add it to http-allowed-hosts");
  }
  const auto users = server.users();
  const std::vector<std::string> no_names;
  HttpAccess access = Authenticate(
      *users, settings->tls_auth_clients_user == "off" ? no_names : peer.certified_names,
      request.authorization.value_or(""), target.is_commands());
  // Anyone can name a user who has `nopass`, with any password.
  const bool needs_password =
      access.user == nullptr ? !users->AreOpen() : !access.user->no_password();
  const bool is_certified =
      access.is_certified || (peer.has_certificate && settings->tls_auth_clients == "yes");
  if (!is_health && !needs_password && !is_certified) {
    if (const std::string_view why = WhySecretIsNeeded(*settings, request, target); !why.empty()) {
      access.names_unknown_user |= !access.is_anonymous;
      return Refuse(403, why, std::move(access));
    }
  }
  const bool foreign = !request.is_read() && request.origin &&
                       !IsSameOrigin(*request.origin, host, peer.uses_tls) &&
                       !IsListed(settings->http_allowed_origins, *request.origin);
  // A browser sends these to another origin only after a preflight, which this server never grants.
  // They therefore come from a program, or through a proxy that has granted it.
  const bool preflighted = request.method == "PUT" || request.method == "DELETE";
  if (foreign && !(preflighted && target.is_key() && settings->http_allowed_origins.empty())) {
    return Refuse(403, "a foreign Origin may not change state; add it to http-allowed-origins");
  }
  if (!peer.is_local && server::RefusesRemoteClients(server)) {
    return Refuse(403, server::kProtectedModeError);
  }
  if (is_health) return {};
  if (access.refusal && request.no_challenge) access.refusal->headers.clear();
  // If the node has a password of its own, a browser needs the 401 to ask for it.
  if (access.refusal && users->are_own() &&
      (!access.is_anonymous || !users->HasDefaultPassword())) {
    access.refusal = HttpResponse::Of(server::kLacksUsers);
  }
  return access;
}

void AuditRefusal(server::Server& server, const HttpPeer& peer, const HttpAccess& access) {
  if (access.claimed_user.empty()) return;
  server.audit().FailedLogin({access.claimed_user, peer.address},
                             server.users()->Find(access.claimed_user) != nullptr);
}

std::optional<HttpResponse> CheckPermission(const commands::User& user,
                                            std::initializer_list<std::string_view> args, int db) {
  const server::Command* command = server::CommandTable::All().Find(*args.begin());
  CHECK(command != nullptr);
  if (!command->subcommands.empty()) command = command->FindSubcommand(args.begin()[1]);
  CHECK(command != nullptr);
  const commands::NamedCommand named = {command->spec,
                                        command->parent ? command->parent->spec : nullptr};
  const commands::Verdict verdict = user.Check(named, {args.begin(), args.size()}, {db});
  if (verdict.ok()) return std::nullopt;
  if (verdict.denial == commands::Denial::kDatabase) {
    return HttpResponse::Text(403, "this user may not use database " + std::to_string(db));
  }
  return HttpResponse::Text(403,
                            "this user has no permissions to run '" + command->full_name + "'");
}

}  // namespace metastore::net
