// ARCHIVE: how `metaStore backup` fetches a backup. The replies to BEGIN and each NEXT, up to the
// first empty one, form the archive (backup/archive.h).
#include <algorithm>
#include <memory>

#include "acl/user.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "engine/core/machine_version.h"
#include "server/dispatch/local_spec.h"
#include "server/shards/recovery_commands.h"

namespace metastore::server {
namespace {

using commands::Args;
using commands::CommandSpec;

// The arguments name no key, but the reply holds all of them.
Status CheckMayReadAllKeys(LocalContext& ctx, Args args) {
  const commands::User* user = ctx.session().restricted_user();
  if (user == nullptr) return Status::Ok();
  const CommandSpec* container = ArchiveCommands().data();
  const commands::NamedCommand command{commands::FindSubcommand(container, args), container};
  const auto allows = [&](const commands::Selector& selector) {
    return selector.AllowsWithAnyKey(command, args);
  };
  if (std::any_of(user->selectors().begin(), user->selectors().end(), allows)) return Status::Ok();
  ctx.server().RecordRefusal(ctx.session(), "key", "toplevel", "*", user->name());
  return commands::errors::Custom("NOPERM a backup needs read access to all keys (%R~*)");
}

Status ArchiveBegin(LocalContext& ctx, Args args, resp::Writer&) {
  RETURN_IF_ERROR(CheckMayReadAllKeys(ctx, args));
  // This also ends the client's previous download.
  const auto owner = ctx.session().download = std::make_shared<char>();
  ctx.AnswerLater([owner](replica::Replica& replica, replica::Lane lane, uint64_t ticket) {
    replica.backups().BeginDownload(lane, ticket, owner);
  });
  return Status::Ok();
}

Status ArchiveNext(LocalContext& ctx, Args args, resp::Writer&) {
  RETURN_IF_ERROR(CheckMayReadAllKeys(ctx, args));
  ctx.AnswerLater([owner = ctx.session().download](replica::Replica& replica, replica::Lane lane,
                                                   uint64_t ticket) {
    replica.backups().ContinueDownload(lane, ticket, owner);
  });
  return Status::Ok();
}

// kAfterReplies limits a pipelining client to one piece in flight.
constexpr uint32_t kFlags =
    commands::kAdmin | commands::kNoscript | commands::kNoMulti | commands::kAfterReplies;

constexpr CommandSpec kSubcommands[] = {
    LocalSpec("begin", 2, kFlags, 0, ArchiveBegin, "server", "0.1.0", "O(1)",
              "Takes a backup and returns the first chunk of its archive.")
        .Since(engine::kMigration),
    HelpSpec("server", "0.1.0").Since(engine::kMigration),
    LocalSpec("hold name milliseconds:integer", 4, kFlags, 0, ArchiveHold, "server", "0.1.0",
              "O(1)", "Keeps this shard from releasing slots for that long; 0 ends the hold.")
        .Since(engine::kSharding),
    LocalSpec("next", 2, kFlags, 0, ArchiveNext, "server", "0.1.0", "O(1)",
              "Returns the next chunk of the archive, or an empty string at the end.")
        .Since(engine::kMigration),
    LocalSpec("survey", 2, kFlags, 0, ArchiveSurvey, "server", "0.1.0", "O(N) for N shards",
              "Returns what this shard knows about the owners of slots, for the tools.")
        .Since(engine::kSharding),
};

constexpr CommandSpec kSpecs[] = {
    ContainerSpec("archive", "server", "0.1.0", "Downloads a backup.", kSubcommands)
        .Since(engine::kMigration),
};

}  // namespace

std::span<const CommandSpec> ArchiveCommands() { return kSpecs; }

}  // namespace metastore::server
