// SAVE and its relatives, and ARCHIVE, which is how `metaStore backup` fetches a backup. The
// replies to BEGIN and each NEXT, up to the first empty one, form the archive
// (features/backup/node/archive.h).
#include <algorithm>
#include <memory>

#include "acl/user.h"
#include "base/parse.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "engine/core/released_versions.h"
#include "features/backup/node/control.h"
#include "features/backup/node/node_side.h"
#include "server/dispatch/local_spec.h"
#include "server/node/node_service.h"

namespace metastore::backup {
namespace {

using namespace commands;  // NOLINT(google-build-using-namespace)

BackupControl* BackupsOf(server::LocalContext& ctx) { return ctx.server().Find<BackupControl>(); }

// Acknowledged writes are synced on a majority at any time. What these write is a backup:
// features/backup/node/backup.h.
Status Save(server::LocalContext& ctx, commands::Args, resp::Writer&) {
  ctx.AnswerLater(
      [backups = BackupsOf(ctx)](replica::Replica&, replica::Lane lane, uint64_t ticket) {
        backups->SubmitSave(lane, ticket);
      });
  return Status::Ok();
}

Status BgSave(server::LocalContext& ctx, commands::Args args, resp::Writer& reply) {
  if (args.size() == 2 && EqualsIgnoreCase(args[1], "CANCEL")) {
    if (!BackupsOf(ctx)->CancelSave()) {
      return commands::errors::Custom(
          "ERR Background saving is currently not in progress or scheduled");
    }
    reply.SimpleString("Background saving cancelled");
    return Status::Ok();
  }
  if (args.size() > 2 || (args.size() == 2 && !EqualsIgnoreCase(args[1], "SCHEDULE"))) {
    return Status(Code::kSyntax);
  }
  if (!BackupsOf(ctx)->StartSave()) return commands::errors::SaveInProgress();
  reply.SimpleString("Background saving started");
  return Status::Ok();
}

Status LastSave(server::LocalContext& ctx, commands::Args, resp::Writer& reply) {
  reply.Integer(BackupsOf(ctx)->Summary().last_ms / 1000);
  return Status::Ok();
}

// The arguments name no key, but the reply holds all of them.
Status CheckMayReadAllKeys(server::LocalContext& ctx, commands::Args args) {
  const commands::User* user = ctx.session().login.restricted_user();
  if (user == nullptr) return Status::Ok();
  const CommandSpec* container = server::FindCommandSpec("archive");
  const commands::NamedCommand command{commands::FindSubcommand(container, args), container};
  const auto allows = [&](const commands::Selector& selector) {
    return selector.AllowsAllDatabases() && selector.AllowsWithAnyKey(command, args, {});
  };
  if (std::any_of(user->selectors().begin(), user->selectors().end(), allows)) return Status::Ok();
  ctx.server().RecordRefusal(ctx.session(), "key", "toplevel", "*", user->name());
  return commands::errors::Refused(
      resp::Cause::kNoPermission, "a backup needs read access to all keys (%R~*) of all databases");
}

Status ArchiveBegin(server::LocalContext& ctx, commands::Args args, resp::Writer&) {
  RETURN_IF_ERROR(CheckMayReadAllKeys(ctx, args));
  // This also ends the client's previous download.
  const auto owner = ctx.session().download = std::make_shared<char>();
  ctx.AnswerLater(
      [owner, backups = BackupsOf(ctx)](replica::Replica&, replica::Lane lane, uint64_t ticket) {
        backups->BeginDownload(lane, ticket, owner);
      });
  return Status::Ok();
}

Status ArchiveNext(server::LocalContext& ctx, commands::Args args, resp::Writer&) {
  RETURN_IF_ERROR(CheckMayReadAllKeys(ctx, args));
  ctx.AnswerLater([owner = ctx.session().download, backups = BackupsOf(ctx)](
                      replica::Replica&, replica::Lane lane, uint64_t ticket) {
    backups->ContinueDownload(lane, ticket, owner);
  });
  return Status::Ok();
}

// kAfterReplies limits a pipelining client to one piece in flight.
constexpr uint32_t kFlags =
    commands::kAdmin | commands::kNoscript | commands::kNoMulti | commands::kAfterReplies;

constexpr CommandSpec kSubcommands[] = {
    server::LocalSpec("begin", 2, kFlags, 0, ArchiveBegin, "server", "0.1.0", "O(1)",
                      "Takes a backup and returns the first chunk of its archive.")
        .Since(engine::kMigration),
    server::HelpSpec("server", "0.1.0").Since(engine::kMigration),
    server::LocalSpec("next", 2, kFlags, 0, ArchiveNext, "server", "0.1.0", "O(1)",
                      "Returns the next chunk of the archive, or an empty string at the end.")
        .Since(engine::kMigration),
};

// What their client has written before is to be in the backup.
constexpr uint32_t kSaveFlags = kAdmin | kNoscript | kNoAsyncLoading | kAfterReplies;

constexpr CommandSpec kSpecs[] = {
    server::LocalSpec("lastsave", 1, kLoading | kStale | kFast, kAclAdmin | kAclDangerous, LastSave,
                      "server", "1.0.0", "O(1)", "Returns the Unix time of the most recent backup.")
        .Tips("nondeterministic_output"),
    server::LocalSpec("save", 1, kSaveFlags | kNoMulti, 0, Save, "server", "1.0.0", "O(1)",
                      "Writes a backup to the data directory and replies when it is complete."),
    server::LocalSpec("bgsave [operation(SCHEDULE@3.2.2|CANCEL)]", -1, kSaveFlags, 0, BgSave,
                      "server", "1.0.0", "O(1)",
                      "Starts writing a backup to the data directory in the background."),
    server::ContainerSpec("archive", "server", "0.1.0", "Downloads a backup.", kSubcommands)
        .Since(engine::kMigration),
};

}  // namespace

void AddCommands(server::CommandGroups* groups) { groups->Add(kSpecs); }

}  // namespace metastore::backup
