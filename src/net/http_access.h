// Decides from the head of an HTTP request whether it is served, and as which user.
#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/http_parser.h"
#include "net/http_response.h"
#include "server/node/server.h"

namespace metastore::net {

struct HttpPeer {
  bool is_local = false;
  bool uses_tls = false;
  bool lacks_certificate = false;  // although tls-auth-clients requires one
  std::string address = {};
  std::vector<std::string> certified_names = {};
  bool has_certificate = false;
};

struct HttpAccess {
  // Whether a change of the users that this node lacks might admit the client as whom it names.
  bool login_failed() const { return names_unknown_user || (refusal && refusal->status == 401); }

  std::optional<HttpResponse> refusal;
  server::UserRef user;  // null with a refusal, and for /-/health and the probes
  bool is_anonymous = false;
  bool is_certified = false;  // the client's certificate has logged it in
  std::string claimed_user;   // of the credentials, right or wrong
  std::string password;
  bool names_unknown_user = false;  // although the response may be other than 401
};

// Checks the guards of the Redis ports, the Host, the Origin, and the credentials against
// Server::users. A request without credentials runs as its certificate's user, or as `default`.
HttpAccess CheckAccess(server::Server& server, const HttpPeer& peer, const HttpRequest& request);

// For a refusal that is sent. Access may be checked several times before that.
void AuditRefusal(server::Server& server, const HttpPeer& peer, const HttpAccess& access);

// A 403 unless the user may run this command.
std::optional<HttpResponse> CheckPermission(const commands::User& user,
                                            std::initializer_list<std::string_view> args,
                                            int db = 0);

}  // namespace metastore::net
