// CLIENT MAINT_NOTIFICATIONS, by which a client asks to be told before its node stops.
#include <algorithm>
#include <array>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "engine/core/released_versions.h"
#include "features/discovery/node/commands.h"

namespace metastore::discovery {
namespace {

namespace errors = commands::errors;
using server::Session;

constexpr std::array<std::string_view, 5> kEndpointTypes = {"none", "internal-ip", "internal-fqdn",
                                                            "external-ip", "external-fqdn"};

Status MaintNotifications(server::LocalContext& ctx, commands::Args args, resp::Writer& reply) {
  const bool on = EqualsIgnoreCase(args[2], "on");
  const bool has_type = args.size() == 5 && EqualsIgnoreCase(args[3], "moving-endpoint-type");
  if ((!on && !EqualsIgnoreCase(args[2], "off")) || (args.size() > 3 && !has_type)) {
    return Status(Code::kSyntax);
  }
  const std::string_view type = has_type ? args[4] : "none";
  if (std::ranges::none_of(kEndpointTypes, [&](auto one) { return EqualsIgnoreCase(type, one); })) {
    return errors::Custom(
        "ERR moving-endpoint-type must be internal-ip, internal-fqdn, external-ip, external-fqdn "
        "or none");
  }
  Session& session = ctx.session();
  if (on && session.protocol != 3) {
    return errors::Custom("ERR maintenance notifications need RESP3; send HELLO 3 first");
  }
  using enum server::Notice;
  session.cues.notice = EqualsIgnoreCase(type, "none") ? kWithoutAddress : kWithAddress;
  if (!on || session.identity.by_sentinel_port()) session.cues.notice = kNone;
  reply.Ok();
  return Status::Ok();
}

constexpr commands::CommandSpec kSubcommands[] = {
    server::LocalSpec("maint_notifications enabled(ON|OFF) [MOVING-ENDPOINT-TYPE type]", -3,
                      commands::kNoscript | server::kAnyTime, commands::kAclConnection,
                      MaintNotifications, "connection", "0.6.0", "O(1)",
                      "Sets whether this connection is told to move before the node stops.")
        .Since(engine::kRedisAggregates),
};

}  // namespace

std::span<const commands::CommandSpec> MaintenanceSubcommands() { return kSubcommands; }

}  // namespace metastore::discovery
