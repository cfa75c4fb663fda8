// ACL: users and what they may do. SETUSER and DELUSER run in the log; the others tell what holds
// on this node. Passwords go into the log as SHA-256 only (SealSetUser).
#include <fmt/format.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

#include "acl/revocations.h"
#include "acl/rule_versions.h"
#include "acl/user_store.h"
#include "base/parse.h"
#include "commands/core/categories.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "commands/core/keys.h"
#include "config/config.h"
#include "engine/core/released_versions.h"
#include "machine/prefix.h"
#include "machine/shards/copy.h"
#include "replica/catch_up.h"
#include "server/commands/state_reply.h"
#include "server/dispatch/local_context.h"
#include "server/dispatch/local_spec.h"
#include "server/dispatch/permissions.h"
#include "server/dispatch/version_gate.h"
#include "server/node/declared_users.h"
#include "server/node/shard_forwarding.h"

namespace metastore::server {
namespace {

using namespace commands;  // NOLINT: the names of flags and categories fill the tables
using resp::Writer;
using Cause = Revocations::Cause;

Status Error(std::string_view line) { return errors::Custom(line); }

// --- changes ---------------------------------------------------------------------------------

Status BadRule(std::string_view rule, const Status& why) {
  return Error("ERR Error in ACL SETUSER modifier '" + std::string(rule) + "': " + why.message());
}

// What is no rule of any user is refused here, where the client is told which of its words it is;
// so no password stands where only rules of other kinds may, and comes into the log in clear text.
Result<std::vector<std::string>> SealSetUser(Args args) {
  const std::string_view name = args[2];
  const auto is_space = [](char c) { return c == ' ' || (c >= '\t' && c <= '\r') || c == '\0'; };
  if (std::any_of(name.begin(), name.end(), is_space)) {
    return Error("ERR Usernames can't contain spaces or null characters");
  }
  Result<std::vector<std::string>> rules = JoinSelectors(args.subspan(3));
  if (!rules.ok()) return rules.status();
  User scratch{std::string(name)};
  std::vector<std::string> sealed = {"ACL", "SETUSER", std::string(name)};
  for (std::string& rule : *rules) {
    if (rule.starts_with('>') || rule.starts_with('<')) {
      const char sealed_kind = rule[0] == '>' ? '#' : '!';
      rule = sealed_kind + HashPassword(std::string_view(rule).substr(1));
    }
    // Only the state knows which passwords there are.
    if (!rule.starts_with('!') || rule.size() != 65) {
      if (const Status set = scratch.SetRule(rule, FindCommandSpec); !set.ok()) {
        return BadRule(rule, set);
      }
    }
    sealed.push_back(std::move(rule));
  }
  return sealed;
}

// Whether the rule removes a password that the user lacks, or adds a selector that the user has.
bool IsInForce(const User& user, std::string_view rule) {
  if (rule.starts_with('!') && rule.size() == 65) {
    return std::ranges::count(user.password_hashes(), rule.substr(1)) == 0;
  }
  User scratch(user.name());
  if (!rule.starts_with('(') || !scratch.SetRule(rule, FindCommandSpec).ok()) return false;
  const std::vector<std::string> rules = scratch.selectors().back().Rules();
  return std::any_of(user.selectors().begin() + 1, user.selectors().end(),
                     [&rules](const Selector& selector) { return selector.Rules() == rules; });
}

Status DeleteUsers(WriteContext& ctx, Args names, Cause cause, Writer& reply) {
  if (std::find(names.begin(), names.end(), kDefaultUser) != names.end()) {
    return Error("ERR The 'default' user cannot be removed");
  }
  if (shards::CopyRoleOf(ctx.txn()) == shards::CopyRole::kCopy) {
    return shards::NotTheOriginal();
  }
  int64_t deleted = 0;
  bool revoked = false;
  for (std::string_view name : names) {
    if (ctx.Has(engine::kRevocations)) {
      const std::optional<User> user = FindUser(ctx.txn(), name, FindCommandSpec);
      if (name == kRevocationsName || (!user && !ctx.Has(engine::kEditedLines))) continue;
      revoked |= Revocations::Update(ctx.txn(), name, user.value_or(User("")).password_hashes(), {},
                                     cause);
    }
    deleted += DeleteUser(ctx.txn(), name) ? 1 : 0;
  }
  if (deleted > 0 || revoked) shards::CountChange(ctx.txn());
  reply.Integer(deleted);
  return Status::Ok();
}

Status AclDelUser(WriteContext& ctx, Args args, Writer& reply) {
  return DeleteUsers(ctx, args.subspan(2), Cause::kLoginCommand, reply);
}

bool ConcernsLogin(std::string_view rule) {
  const auto is = [rule](std::string_view word) { return EqualsIgnoreCase(rule, word); };
  return rule.starts_with('#') || rule.starts_with('!') || is("reset") || is("resetpass") ||
         is("nopass") || is("off");
}

Status AclSetUser(WriteContext& ctx, Args args, Writer& reply) {
  Cause cause = std::ranges::any_of(args.subspan(3), ConcernsLogin) ? Cause::kLoginCommand
                                                                    : Cause::kOtherCommand;
  if (args.size() > 3 && args[2] == kEditedLine && ctx.Has(engine::kEditedLines)) {
    cause = Cause::kEdit;
    args = args.subspan(1);
    if (args.size() == 3) return DeleteUsers(ctx, args.subspan(2), cause, reply);
  }
  const shards::CopyRole role = shards::CopyRoleOf(ctx.txn());
  if (role == shards::CopyRole::kCopy) return shards::NotTheOriginal();
  std::optional<User> user = FindUser(ctx.txn(), args[2], FindCommandSpec);
  if (!user) user.emplace(std::string(args[2]), ctx.txn().NewVersion());
  std::vector<std::string> earlier = user->password_hashes();
  for (std::string_view rule : args.subspan(3)) {
    if (rule.starts_with('#')) earlier.emplace_back(rule.substr(1));
    if (const uint8_t needed = MachineVersionOfRule(rule, FindCommandSpec); !ctx.Has(needed)) {
      return NeedsUpgrade(rule, needed);
    }
    // Cluster clients send the command to every master, and each of them forwards it.
    if (role == shards::CopyRole::kOriginal && IsInForce(*user, rule)) continue;
    if (const Status set = user->SetRule(rule, FindCommandSpec); !set.ok()) {
      return BadRule(rule, set);
    }
  }
  RETURN_IF_ERROR(StoreUser(ctx.txn(), *user));
  Revocations::Update(ctx.txn(), user->name(), earlier, user->password_hashes(), cause);
  shards::CountChange(ctx.txn());
  reply.Ok();
  return Status::Ok();
}

// --- what holds on this node -----------------------------------------------------------------

Status AclWhoAmI(LocalContext& ctx, Args, Writer& reply) {
  reply.Bulk(ctx.session().identity.user_name);
  return Status::Ok();
}

Status AclUsers(LocalContext& ctx, Args, Writer& reply) {
  const std::shared_ptr<const Users> users = ctx.server().users();
  reply.Array(users->all().size());
  for (const UserRef& user : users->all()) reply.Bulk(user->name());
  return Status::Ok();
}

Status AclList(LocalContext& ctx, Args, Writer& reply) {
  const std::shared_ptr<const Users> users = ctx.server().users();
  reply.Array(users->all().size());
  for (const UserRef& user : users->all()) reply.Bulk(user->Describe());
  return Status::Ok();
}

// The field of the databases is Valkey's, and libraries for Redis do not expect it.
size_t CountRules(const Selector& selector) { return selector.DescribeDatabases().empty() ? 3 : 4; }

void WriteRules(const Selector& selector, Writer& reply) {
  WriteField("commands", selector.DescribeCommands(), reply);
  WriteField("keys", selector.DescribeKeys(), reply);
  WriteField("channels", selector.DescribeChannels(), reply);
  if (const std::string databases = selector.DescribeDatabases(); !databases.empty())
    WriteField("databases", databases.starts_with("db=") ? databases : "", reply);
}

Status AclGetUser(LocalContext& ctx, Args args, Writer& reply) {
  const UserRef found = ctx.server().users()->Find(args[2]);
  if (found == nullptr) {
    reply.Null();
    return Status::Ok();
  }
  const User& user = *found;
  reply.Map(3 + CountRules(user.selectors()[0]));
  reply.Bulk("flags");
  const std::vector<std::string_view> flags = user.Flags();
  reply.Set(flags.size());
  for (std::string_view flag : flags) reply.Bulk(flag);
  reply.Bulk("passwords");
  WriteStrings(user.password_hashes(), reply);
  WriteRules(user.selectors()[0], reply);
  reply.Bulk("selectors");
  reply.Array(user.selectors().size() - 1);
  for (size_t i = 1; i < user.selectors().size(); ++i) {
    reply.Map(CountRules(user.selectors()[i]));
    WriteRules(user.selectors()[i], reply);
  }
  return Status::Ok();
}

Status AclDryRun(LocalContext& ctx, Args args, Writer& reply) {
  const UserRef user = ctx.server().users()->Find(args[2]);
  if (user == nullptr) return Error("ERR User '" + std::string(args[2]) + "' not found");
  const Args inner = args.subspan(3);
  const CommandSpec* container = FindCommandSpec(inner[0]);
  const CommandSpec* spec = FindSubcommand(container, inner);
  if (spec == nullptr || (spec == container && !spec->subcommands.empty() && inner.size() > 1)) {
    return Error("ERR Command '" + std::string(inner[0]) + "' not found");
  }
  const NamedCommand command{spec, spec == container ? nullptr : container};
  if (!ArityFits(*spec, inner)) return errors::WrongArity(command.FullName());
  const Verdict verdict =
      user->Check(command, inner, {ctx.db(), ctx.server().settings()->change_stream});
  if (verdict.ok() && !replica::InnerArgs(*spec, inner).empty()) {
    RETURN_IF_ERROR(replica::CheckPrefix(*spec, inner, FindCommandSpec));
    std::vector<std::string_view> unprefixed(args.begin(), args.end());
    unprefixed.erase(unprefixed.begin() + 3, unprefixed.begin() + 3 + spec->inner_at);
    return AclDryRun(ctx, unprefixed, reply);
  }
  if (verdict.ok()) {
    reply.Ok();
  } else {
    reply.Bulk(user->Explain(verdict, command, inner, /*names_all=*/true));
  }
  return Status::Ok();
}

Status AclLogCommand(LocalContext& ctx, Args args, Writer& reply) {
  if (args.size() > 3) return errors::BadSubcommand("ACL", args[1]);
  int64_t count = 10;
  if (args.size() == 3 && EqualsIgnoreCase(args[2], "RESET")) {
    ctx.server().acl_log().Reset();
    reply.Ok();
    return Status::Ok();
  }
  if (args.size() == 3 && !ParseInt64(args[2], &count)) return Status(Code::kNotInteger);
  const std::vector<AclLogEntry> entries =
      ctx.server().acl_log().Entries(static_cast<size_t>(std::max<int64_t>(0, count)));
  reply.Array(entries.size());
  for (const AclLogEntry& entry : entries) {
    reply.Map(10);
    WriteField("count", static_cast<int64_t>(entry.count), reply);
    WriteField("reason", entry.reason, reply);
    WriteField("context", entry.context, reply);
    WriteField("object", entry.object, reply);
    WriteField("username", entry.user, reply);
    reply.Bulk("age-seconds");
    reply.Double(static_cast<double>(ctx.now_ms() - entry.updated_ms) / 1000);
    WriteField("client-info", entry.client, reply);
    WriteField("entry-id", static_cast<int64_t>(entry.id), reply);
    WriteField("timestamp-created", entry.created_ms, reply);
    WriteField("timestamp-last-updated", entry.updated_ms, reply);
  }
  return Status::Ok();
}

Status NoAclFile() {
  return Error(
      "ERR This Redis instance is not configured to use an ACL file. You may want to specify users "
      "via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis "
      "configuration file set) in order to store users in the Redis configuration.");
}

Status FileError(const Status& status) { return Error("ERR aclfile: " + status.message()); }

std::unique_ptr<engine::View> ShownView(Server* server) {
  server->replica().AwaitShown();
  return server->replica().NewView();
}

// The reply waits for the record, without which a restart could undo a later change.
Status RecordLoad(LocalContext& ctx, std::string_view answer, Writer&) {
  ctx.server().users();  // this notices that the load has been applied
  ctx.AnswerLater(AskDiskReader(
      ctx.server(), [declared = ctx.server().declared_users, reply = std::string(answer)] {
        declared->RecordLoad();
        return reply;
      }));
  return Status::Ok();
}

Status SubmitLoad(LocalContext& ctx, Result<replica::BatchBuilder> batch, Writer&) {
  if (!batch.ok()) return FileError(batch.status());
  if (ShardForwarding* const shards = ShardForwarding::Of(ctx.server())) {
    ctx.AnswerLater(shards->ForwardUserChanges(batch->Take()), RecordLoad);
    return Status::Ok();
  }
  const uint32_t count = batch->count();
  ctx.AnswerLater(
      [count, body = batch->Take()](replica::Replica& replica, replica::Lane lane,
                                    uint64_t ticket) { replica.Submit(lane, ticket, body, count); },
      RecordLoad);
  return Status::Ok();
}

Status AclLoad(LocalContext& ctx, Args, Writer&) {
  const std::string path = ctx.config().settings()->aclfile;
  if (path.empty()) return NoAclFile();
  if (ctx.in_transaction()) return Error("ERR ACL LOAD is not allowed inside a transaction");
  if (!ctx.server().knows_users) {
    return replica::WithActualCause(resp::kUsersUnknown, ctx.replica()).ToStatus();
  }
  const auto load = [server = &ctx.server(), path] {
    return server->declared_users->Load(path, server->settings()->requirepass, *ShownView(server));
  };
  return AfterDiskWork(ctx, load, SubmitLoad);
}

Status AclSave(LocalContext& ctx, Args, Writer&) {
  const std::string path = ctx.config().settings()->aclfile;
  if (path.empty()) return NoAclFile();
  if (!ctx.server().knows_users) {
    return replica::WithActualCause(resp::kUsersUnknown, ctx.replica()).ToStatus();
  }
  const auto save = [server = &ctx.server(), path] {
    // The View is taken in turn, so that older users never replace newer ones in the file.
    static Mutex turn;
    const MutexLock lock(turn);
    return server->declared_users->Save(path, *ShownView(server));
  };
  return AfterDiskWork(ctx, save, [](LocalContext&, const Status& saved, Writer& reply) {
    if (!saved.ok()) return FileError(saved);
    reply.Ok();
    return Status::Ok();
  });
}

// --- about the rules themselves --------------------------------------------------------------

Status AclCat(LocalContext& ctx, Args args, Writer& reply) {
  if (args.size() > 3) return errors::BadSubcommand("ACL", args[1]);
  std::vector<std::string_view> names;
  if (args.size() == 2) {
    for (const CategoryName& category : CategoryNames()) names.push_back(category.name);
  } else {
    const uint32_t wanted = CategoryByName(args[2]);
    if (wanted == 0) return Error("ERR Unknown category '" + std::string(args[2]) + "'");
    for (uint32_t i = 0; i < ctx.commands().size(); ++i) {
      const Command& command = ctx.commands().at(i);
      if ((CategoriesOf(*command.spec) & wanted) != 0) names.push_back(command.full_name);
    }
  }
  WriteStrings(names, reply);
  return Status::Ok();
}

Status AclGenPass(LocalContext&, Args args, Writer& reply) {
  constexpr int64_t kMaxBits = 4096;
  int64_t bits = 256;
  if (args.size() > 3) return errors::BadSubcommand("ACL", args[1]);
  if (args.size() == 3) {
    if (!ParseInt64(args[2], &bits)) return Status(Code::kNotInteger);
    if (bits <= 0 || bits > kMaxBits) {
      return Error(
          "ERR ACL GENPASS argument must be the number of bits for the output password, a positive "
          "number up to 4096");
    }
  }
  std::random_device device;
  std::string password;
  const auto digits = static_cast<size_t>((bits + 3) / 4);
  while (password.size() < digits) password += fmt::format("{:08x}", device());
  reply.Bulk(std::string_view(password).substr(0, digits));
  return Status::Ok();
}

// --- the table -------------------------------------------------------------------------------

constexpr std::string_view kPerUser = "O(N) in the user count.";
constexpr uint32_t kOwn = kNoscript | kAnyTime;
// A change of the same client that is under way shows.
constexpr uint32_t kOthers = kOwn | kAdmin | kAfterReplies;

constexpr CommandSpec Change(Signature signature, WriteHandler handler, std::string_view complexity,
                             std::string_view summary) {
  CommandSpec spec = LocalSpec(signature, -3, kOwn | kAdmin | kChangesUsers, 0, nullptr, "server",
                               "6.0.0", complexity, summary);
  spec.handler = Handler(handler);
  return spec;
}

constexpr CommandSpec Sealed(CommandSpec spec) {
  spec.seal = SealSetUser;
  return spec;
}

constexpr CommandSpec kSubcommands[] = {
    LocalSpec("cat [category]", -2, kOwn, 0, AclCat, "server", "6.0.0",
              "O(N) in the size of the command table.",
              "Lists the ACL category names, or the commands that one category contains."),
    Change("deluser username...", AclDelUser, "O(1) for each user given.",
           "Removes the given users and disconnects their clients.")
        .With(commands::Trait::kAudited)
        .Tips("request_policy:all_nodes response_policy:all_succeeded"),
    LocalSpec("dryrun username command [arg...]", -4, kOthers, 0, AclDryRun, "server", "7.0.0",
              "O(1).", "Checks a user's permissions for a command without running it."),
    LocalSpec("genpass [bits]", -2, kOwn, 0, AclGenPass, "server", "6.0.0", "O(1)",
              "Returns a random password in hexadecimal, 256 bits long by default."),
    LocalSpec("getuser username", 3, kOthers, 0, AclGetUser, "server", "6.0.0",
              "O(N) in the user's rules.",
              "Returns one user's flags, password hashes and permissions."),
    HelpSpec("server", "6.0.0"),
    LocalSpec("list", 2, kOthers, 0, AclList, "server", "6.0.0", kPerUser,
              "Lists every user with its rules, as lines of an aclfile."),
    LocalSpec("load", 2, kOthers, 0, AclLoad, "server", "6.0.0", kPerUser,
              "Replaces the cluster's users with those of this node's aclfile.")
        .With(commands::Trait::kAudited)
        .With(commands::Trait::kNeedsUsers),
    LocalSpec("log [operation(count:integer|RESET)]", -2, kOthers, 0, AclLogCommand, "server",
              "6.0.0", "O(N) in the entries returned.",
              "Lists the commands and logins that this node denied; RESET clears the list."),
    LocalSpec("save", 2, kOthers, 0, AclSave, "server", "6.0.0", kPerUser,
              "Writes all users to this node's aclfile.")
        .With(commands::Trait::kNeedsUsers)
        .Tips("request_policy:all_nodes response_policy:all_succeeded"),
    Sealed(Change("setuser username [rule...]", AclSetUser, "O(N) in the rules given.",
                  "Applies rules to a user, creating the user if needed.")
               .With(commands::Trait::kAudited))
        .Tips("request_policy:all_nodes response_policy:all_succeeded"),
    LocalSpec("users", 2, kOthers, 0, AclUsers, "server", "6.0.0", kPerUser,
              "Lists the names of all users."),
    LocalSpec("whoami", 2, kOwn, 0, AclWhoAmI, "server", "6.0.0", "O(1)",
              "Returns the user that this connection is logged in as."),
};

constexpr CommandSpec kTable[] = {
    ContainerSpec("acl", "server", "6.0.0", "Manages users and their permissions.", kSubcommands),
};

}  // namespace

std::span<const CommandSpec> AclCommands() { return kTable; }

}  // namespace metastore::server
