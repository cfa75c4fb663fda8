// REPLICAOF and MIGRATE. They wait for other servers, so they run on threads of ImportService.
#include "base/parse.h"
#include "commands/core/errors.h"
#include "features/migration/node/control.h"
#include "features/migration/node/migrate.h"
#include "features/migration/node/node_side.h"
#include "features/migration/node/service.h"
#include "server/dispatch/local_context.h"
#include "server/dispatch/local_spec.h"

namespace metastore::migration {
namespace {

using namespace commands;  // NOLINT: the names of flags and categories fill the table
using errors::Custom;

constexpr size_t kMaxReplicaOfArgumentBytes = 16 << 10;
constexpr int64_t kDefaultMigrateTimeoutMs = 1000;
constexpr size_t kMigrateKey = 3;
constexpr size_t kFirstMigrateOption = 6;

Status RunOutbound(server::LocalContext& ctx, ImportService::Queue queue,
                   ImportService::Command command) {
  ImportService* service = ctx.server().Find<ImportService>();
  if (service == nullptr) return Custom("ERR this node cannot connect to other servers");
  // Pipelined commands must see the effect.
  ctx.AnswerBeforeNext([service, queue, command = std::move(command)](
                           replica::Replica&, replica::Lane lane, uint64_t ticket) {
    service->Run(queue, command, lane, ticket);
  });
  return Status::Ok();
}

bool ParseRemotePort(std::string_view text, uint16_t* port) {
  uint64_t number = 0;
  if (!ParseUint64(text, &number) || number == 0 || number > UINT16_MAX) return false;
  *port = static_cast<uint16_t>(number);
  return true;
}

// Takes AUTH or AUTH2 at args[*i], and leaves *i at the password.
bool TakeCredentials(commands::Args args, size_t* i, std::string* user, std::string* password) {
  const bool has_user = EqualsIgnoreCase(args[*i], "AUTH2");
  if (!has_user && !EqualsIgnoreCase(args[*i], "AUTH")) return false;
  if (*i + (has_user ? 2 : 1) >= args.size()) return false;
  *user = has_user ? args[++*i] : "";
  *password = args[++*i];
  return true;
}

Status ReplicaOfNoOne(server::LocalContext& ctx, commands::Args args) {
  const bool force = args.size() == 4 && EqualsIgnoreCase(args[3], "FORCE");
  if (args.size() > 3 && !force) return Status(Code::kSyntax);
  return RunOutbound(ctx, ImportService::Queue::kControl,
                     [force](const ImportNode& node) { return CutOver(node, force); });
}

Status ReplicaOf(server::LocalContext& ctx, commands::Args args, resp::Writer& /*reply*/) {
  if (EqualsIgnoreCase(args[1], "NO") && EqualsIgnoreCase(args[2], "ONE")) {
    return ReplicaOfNoOne(ctx, args);
  }
  for (const std::string_view arg : args) {
    if (arg.size() > kMaxReplicaOfArgumentBytes) return Custom("ERR an argument exceeds 16 KB");
  }
  Plan plan;
  client::Master& source = plan.sources.emplace_back();
  source.host = args[1];
  if (!ParseRemotePort(args[2], &source.port)) return Custom("ERR Invalid master port");
  bool whole_cluster = false;
  bool plaintext = false;
  for (size_t i = 3; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "FLUSH")) {
      plan.flush = true;
    } else if (EqualsIgnoreCase(args[i], "CLUSTER")) {
      whole_cluster = true;
    } else if (EqualsIgnoreCase(args[i], "SKIPUNSUPPORTED")) {
      plan.skips_unsupported = true;
    } else if (EqualsIgnoreCase(args[i], "TLS")) {
      plan.uses_tls = true;
    } else if (EqualsIgnoreCase(args[i], "NOTLS")) {
      plaintext = true;
    } else if (EqualsIgnoreCase(args[i], "SNI") && i + 1 < args.size()) {
      plan.uses_tls = true;
      plan.server_name = args[++i];
    } else if (!TakeCredentials(args, &i, &plan.user, &plan.password)) {
      return Status(Code::kSyntax);
    }
  }
  if (plaintext && plan.uses_tls) return Status(Code::kSyntax);
  return RunOutbound(ctx, ImportService::Queue::kControl,
                     [plan, whole_cluster, plaintext](const auto& node) {
                       return StartImport(node, plan, whole_cluster, plaintext);
                     });
}

// Returns the arguments that are keys. The handler and the ACL check must agree on them.
Result<commands::Args> ParseMigrateOptions(commands::Args args, KeyMigration* migration) {
  for (size_t i = kFirstMigrateOption; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "COPY")) {
      migration->copy = true;
    } else if (EqualsIgnoreCase(args[i], "REPLACE")) {
      migration->replace = true;
    } else if (EqualsIgnoreCase(args[i], "KEYS")) {
      if (args[kMigrateKey].empty()) return args.subspan(i + 1);
      return Custom(
          "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string");
    } else if (!TakeCredentials(args, &i, &migration->user, &migration->password)) {
      return Status(Code::kSyntax);
    }
  }
  return args.subspan(kMigrateKey, 1);
}

std::vector<KeyUse> MigrateKeys(commands::Args args) {
  KeyMigration unused;
  const Result<commands::Args> keys = ParseMigrateOptions(args, &unused);
  std::vector<KeyUse> uses;
  if (!keys.ok()) return uses;
  for (const std::string_view& key : *keys) {
    uses.push_back({static_cast<int>(&key - args.data()), KeyAccess::kRW, kKeyAccess | kKeyDelete});
  }
  return uses;
}

Status Migrate(server::LocalContext& ctx, commands::Args args, resp::Writer& /*reply*/) {
  KeyMigration migration;
  const Result<commands::Args> keys = ParseMigrateOptions(args, &migration);
  RETURN_IF_ERROR(keys.status());
  if (!ParseRemotePort(args[2], &migration.port) || !ParseInt64(args[4], &migration.target_db) ||
      !ParseInt64(args[5], &migration.timeout_ms)) {
    return Status(Code::kNotInteger);
  }
  if (migration.timeout_ms <= 0) migration.timeout_ms = kDefaultMigrateTimeoutMs;
  migration.host = args[1];
  migration.db = ctx.db();
  migration.keys.assign(keys->begin(), keys->end());
  return RunOutbound(ctx, ImportService::Queue::kMigrate,
                     [migration = std::move(migration)](const ImportNode& node) {
                       return MigrateKeys(node, migration);
                     });
}

constexpr uint32_t kRunsAlone = kNoscript | kNoMulti | kAfterReplies;

bool IsRemoteSecret(commands::Args args, size_t i) {
  return i > 3 &&
         (EqualsIgnoreCase(args[i - 1], "AUTH") || EqualsIgnoreCase(args[i - 1], "AUTH2") ||
          EqualsIgnoreCase(args[i - 2], "AUTH2"));
}

constexpr CommandSpec ReplicaOfRow(Signature signature, std::string_view since) {
  return server::LocalSpec(
             signature, -3, kAdmin | kStale | kNoAsyncLoading | kRunsAlone, 0, ReplicaOf, "server",
             since, "O(1)",
             "Makes the cluster replicate from a Redis server; NO ONE stops that and allows "
             "writes.")
      .With(Trait::kReachesData, Trait::kAudited);
}

constexpr CommandSpec MigrateRow() {
  CommandSpec spec = server::LocalSpec(
      "migrate host port:integer key destination-db:integer timeout:integer [COPY@3.0.0] "
      "[REPLACE@3.0.0] [authentication(AUTH password|AUTH2 (username password))] [KEYS key#1...]",
      -6, kWrite | kMovableKeys | kRunsAlone, kAclKeyspace | kAclDangerous, Migrate, "generic",
      "2.6.0", "O(N) in the size of the values.", "Moves or copies keys to another server.");
  spec.keys = {kMigrateKey, kMigrateKey, 1};
  spec.key_specs[0] = {spec.keys, KeyAccess::kRW, kKeyAccess | kKeyDelete};
  spec.key_specs[1] = KeysBehind("KEYS", -2, -1, 0, KeyAccess::kRW, kKeyAccess | kKeyDelete);
  spec.find_keys = MigrateKeys;
  return spec.With(Trait::kReachesData);
}

constexpr CommandSpec kTable[] = {
    ReplicaOfRow("replicaof args((host port:integer [FLUSH] [CLUSTER] [TLS] [NOTLS] [SNI name] "
                 "[SKIPUNSUPPORTED] "
                 "[authentication(AUTH password|AUTH2 (username password))])|(NO (ONE) [FORCE]))",
                 "5.0.0")
        .Since(engine::kMigration)
        .Redacts(IsRemoteSecret),
    ReplicaOfRow("slaveof args((host port:integer [FLUSH] [CLUSTER] [TLS] [NOTLS] [SNI name] "
                 "[SKIPUNSUPPORTED] "
                 "[authentication(AUTH password|AUTH2 (username password))])|(NO (ONE) [FORCE]))",
                 "1.0.0")
        .Since(engine::kMigration)
        .Redacts(IsRemoteSecret),
    MigrateRow().Since(engine::kMigration).Redacts(IsRemoteSecret).Tips("nondeterministic_output"),
};

}  // namespace

std::span<const commands::CommandSpec> OutboundCommands() { return kTable; }

}  // namespace metastore::migration
