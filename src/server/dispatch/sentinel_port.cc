#include "server/dispatch/sentinel_port.h"

#include "acl/user.h"
#include "commands/core/errors.h"
#include "config/config.h"

namespace metastore::server {

Status CheckOnSentinelPort(const Command& command) {
  const commands::Handler& handler = command.spec->handler;
  if (handler.read == nullptr && handler.write == nullptr &&
      !command.spec->Has(commands::Trait::kReachesData)) {
    return Status::Ok();
  }
  return commands::errors::Custom("ERR '" + command.full_name +
                                  "' is not available on the Sentinel port; connect to the address "
                                  "that SENTINEL GET-MASTER-ADDR-BY-NAME returns");
}

bool MayLookUp(Server& server, const Session& session) {
  if (!session.identity.by_sentinel_port()) return false;
  const auto settings = server.settings();
  return session.login.may_look_up ||
         (settings->sentinel_auth == "none" && settings->sentinel_password.empty());
}

bool LogInForLookups(Server& server, Session* session, std::string_view password) {
  if (!session->identity.by_sentinel_port()) return false;
  const auto settings = server.config().settings();
  // Hashes are compared, so that the time taken reveals nothing about the password.
  const bool matches =
      !settings->sentinel_password.empty() &&
      commands::HashPassword(password) == commands::HashPassword(settings->sentinel_password);
  session->login.may_look_up |= matches;
  return matches;
}

}  // namespace metastore::server
