// Commands about the client's own connection: PING, HELLO, AUTH, SELECT, CLIENT and the like.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "commands/core/integers.h"
#include "commands/script_locals.h"
#include "config/config.h"
#include "server/commands/client_filter.h"
#include "server/commands/client_scope.h"
#include "server/dispatch/local_context.h"
#include "server/dispatch/local_reads.h"
#include "server/dispatch/local_spec.h"
#include "server/dispatch/permissions.h"
#include "server/dispatch/sentinel_port.h"
#include "server/node/announced_modules.h"
#include "server/node/announced_role.h"
#include "server/report/info.h"

namespace metastore::server {
namespace {

using namespace commands;  // NOLINT: the names of flags and categories fill the tables
using resp::Writer;

Status Syntax() { return Status(Code::kSyntax); }
Status Error(std::string_view line) { return errors::Custom(line); }

// `command`: the word that brings the password, as the client wrote it.
Status Authenticate(LocalContext& ctx, std::string_view command, std::string_view name,
                    std::string_view password) {
  Server& server = ctx.server();
  UserRef user = std::exchange(ctx.session().login.verified, nullptr);
  if (user == nullptr || ctx.in_transaction()) {
    user = server.users()->Authenticate(name, password);
  }
  const bool may_look_up =
      name == commands::kDefaultUser && LogInForLookups(server, &ctx.session(), password);
  if (user == nullptr) {
    if (may_look_up) return Status::Ok();
    server.RecordRefusal(ctx.session(), "auth", ctx.in_transaction() ? "multi" : "toplevel",
                         std::string(command), name);
    if (server.LacksUsers()) return kLacksUsers.ToStatus();
    return Error("WRONGPASS invalid username-password pair or user is disabled.");
  }
  RETURN_IF_ERROR(server.accounts.Connect(&ctx.session(), user->name(), *server.settings()));
  LogIn(&ctx.server(), &ctx.session(), std::move(user));
  return Status::Ok();
}

// Names stand between spaces in the lines of CLIENT LIST.
bool IsPlainName(std::string_view name) {
  return std::all_of(name.begin(), name.end(), [](char c) { return c >= '!' && c <= '~'; });
}
Status BadName() {
  return Error("ERR Client names cannot contain spaces, newlines or special characters.");
}

Status OnOrOff(std::string_view word, bool* on) {
  *on = EqualsIgnoreCase(word, "on");
  return *on || EqualsIgnoreCase(word, "off") ? Status::Ok() : Syntax();
}

Status Ping(LocalContext& ctx, Args args, Writer& reply) {
  if (args.size() > 2) return errors::WrongArity("ping");
  if (ctx.session().protocol == 2 && ctx.session().listening.subscriptions() > 0) {
    reply.Array(2);
    reply.Bulk("pong");
    reply.Bulk(args.size() == 2 ? args[1] : "");
    return Status::Ok();
  }
  if (args.size() == 2) {
    reply.Bulk(args[1]);
  } else {
    reply.SimpleString("PONG");
  }
  return Status::Ok();
}

Status Echo(LocalContext&, Args args, Writer& reply) {
  reply.Bulk(args[1]);
  return Status::Ok();
}

Status Hello(LocalContext& ctx, Args args, Writer& reply) {
  Session& session = ctx.session();
  int64_t protocol = session.protocol;
  if (args.size() > 1) {
    if (!ParseInt64(args[1], &protocol)) {
      return Error("ERR Protocol version is not an integer or out of range");
    }
    if (protocol < 2 || protocol > 3) return Error("NOPROTO unsupported protocol version");
  }
  const std::string_view* credentials = nullptr;
  const std::string_view* name = nullptr;
  for (size_t i = 2; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "AUTH") && i + 2 < args.size()) {
      credentials = &args[i + 1];
      i += 2;
    } else if (EqualsIgnoreCase(args[i], "SETNAME") && i + 1 < args.size()) {
      name = &args[++i];
      if (!IsPlainName(*name)) return BadName();
    } else {
      return Error("ERR Syntax error in HELLO option '" + std::string(args[i]) + "'");
    }
  }
  if (credentials != nullptr) {
    RETURN_IF_ERROR(Authenticate(ctx, args[0], credentials[0], credentials[1]));
  }
  if (!session.login.authenticated && !ctx.server().users()->AreOpen() &&
      !MayLookUp(ctx.server(), session)) {
    if (ctx.server().LacksUsers()) return kLacksUsers.ToStatus();
    return Error(
        "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO "
        "<proto> AUTH <user> <pass> option can be used to authenticate the client and select the "
        "RESP protocol version at the same time");
  }
  if (name != nullptr) ctx.clients().SetName(&session, *name);
  session.protocol = static_cast<int>(protocol);
  reply.set_protocol(session.protocol);

  const AnnouncedRole role =
      AnnouncedRoleOf(ctx.replica().Info(), ctx.server(), session.identity.port);
  const std::string zone = ctx.server().config().settings()->availability_zone;
  reply.Map((role == AnnouncedRole::kSentinel ? 6 : 7) + (zone.empty() ? 0 : 1));
  WriteField("server", "redis", reply);
  WriteField("version", kRedisVersion, reply);
  WriteField("proto", session.protocol, reply);
  WriteField("id", static_cast<int64_t>(session.id()), reply);
  WriteField("mode", AnnouncedMode(*ctx.server().settings(), session.identity.port), reply);
  if (role != AnnouncedRole::kSentinel) {
    WriteField("role", role == AnnouncedRole::kMaster ? "master" : "replica", reply);
  }
  reply.Bulk("modules");
  if (session.identity.by_sentinel_port()) {
    reply.Array(0);
  } else {
    WriteModules(reply);
  }
  if (!zone.empty()) WriteField("availability_zone", zone, reply);
  return Status::Ok();
}

Status Auth(LocalContext& ctx, Args args, Writer& reply) {
  if (args.size() > 3) return Syntax();
  if (args.size() == 2 && ctx.server().users()->Default()->no_password() &&
      !LogInForLookups(ctx.server(), &ctx.session(), args[1])) {
    return Error(
        "ERR AUTH <password> called without any password configured for the default user. Are you "
        "sure your configuration is correct?");
  }
  const std::string_view name = args.size() == 3 ? args[1] : commands::kDefaultUser;
  RETURN_IF_ERROR(Authenticate(ctx, args[0], name, args.back()));
  reply.Ok();
  return Status::Ok();
}

Status Quit(LocalContext& ctx, Args, Writer& reply) {
  reply.Ok();
  ctx.session().close_after_reply = true;
  return Status::Ok();
}

Status Reset(LocalContext& ctx, Args, Writer& reply) {
  Session& session = ctx.session();
  if (session.listening.subscriptions() > 0) ctx.pubsub().Forget(&session);
  if (session.listening.tracking) ctx.tracking().Disable(&session);
  if (session.listening.monitor) ctx.server().monitors().Remove(session.id());
  session.listening.monitor = false;
  session.db = 0;
  session.protocol = 2;
  LogOut(&ctx.server(), &session);
  session.replies.reply_mode = ReplyMode::kOn;
  session.no_evict = false;
  session.no_touch = false;
  session.readonly = false;
  session.cues.notice = Notice::kNone;
  session.max_staleness.reset();
  session.sync = {};
  session.transaction.reset();
  ctx.clients().SetName(&session, "");
  reply.set_protocol(2);
  reply.SimpleString("RESET");
  return Status::Ok();
}

Status Select(LocalContext& ctx, Args args, Writer& reply) {
  const Result<int> db = commands::ParseInt(args[1]);
  if (!db.ok()) return db.status();
  if (*db != 0 && ctx.server().settings()->cluster_enabled) {
    return Error("ERR SELECT is not allowed in cluster mode");
  }
  if (*db < 0 || *db >= engine::kDatabases) return Error("ERR DB index is out of range");
  ctx.session().db = *db;
  reply.Ok();
  return Status::Ok();
}

// --- CLIENT ------------------------------------------------------------------------------------

Status ClientId(LocalContext& ctx, Args, Writer& reply) {
  reply.Integer(static_cast<int64_t>(ctx.session().id()));
  return Status::Ok();
}

Status ClientGetName(LocalContext& ctx, Args, Writer& reply) {
  if (ctx.session().identity.name.empty()) {
    reply.Null();
  } else {
    reply.Bulk(ctx.session().identity.name);
  }
  return Status::Ok();
}

Status ClientSetName(LocalContext& ctx, Args args, Writer& reply) {
  if (!IsPlainName(args[2])) return BadName();
  ctx.clients().SetName(&ctx.session(), args[2]);
  reply.Ok();
  return Status::Ok();
}

Status ClientSetInfo(LocalContext& ctx, Args args, Writer& reply) {
  bool name = EqualsIgnoreCase(args[2], "LIB-NAME");
  if (!name && !EqualsIgnoreCase(args[2], "LIB-VER")) {
    return Error("ERR Unrecognized option '" + std::string(args[2]) + "'");
  }
  if (!IsPlainName(args[3])) {
    return Error("ERR " + std::string(args[2]) +
                 " cannot contain spaces, newlines or special characters.");
  }
  if (name) {
    ctx.clients().SetLibName(&ctx.session(), args[3]);
  } else {
    ctx.clients().SetLibVersion(&ctx.session(), args[3]);
  }
  reply.Ok();
  return Status::Ok();
}

Status ClientInfoCommand(LocalContext& ctx, Args, Writer& reply) {
  reply.Verbatim(FormatClient(ctx.session(), ctx.now_ms()) + '\n');
  return Status::Ok();
}

Status ClientList(LocalContext& ctx, Args args, Writer& reply) {
  std::string text;
  const auto add = [&text, now_ms = ctx.now_ms()](const Session& client) {
    text += FormatClient(client, now_ms) + '\n';
  };
  // Redis lists plain ids in the order given. Another filter would take two more arguments.
  const auto is_number = [](std::string_view arg) {
    int64_t number = 0;
    return ParseInt64(arg, &number);
  };
  if (args.size() >= 4 && EqualsIgnoreCase(args[2], "ID") &&
      std::all_of(args.begin() + 3, args.end() - 1, is_number)) {
    for (std::string_view arg : args.subspan(3)) {
      int64_t id;
      if (!ParseInt64(arg, &id)) return Error("ERR Invalid client ID");
      ctx.clients().Visit(static_cast<uint64_t>(id),
                          [&add](Session* client, LoopWaker*) { add(*client); });
    }
  } else {
    const Result<ClientFilter> filter =
        ClientFilter::Parse(ctx, args.subspan(2), /*skip_self=*/false);
    RETURN_IF_ERROR(filter.status());
    ctx.clients().VisitAll([&](const Session& client) {
      if ((*filter)(client)) add(client);
    });
  }
  reply.Verbatim(text);
  return Status::Ok();
}

Status ClientKill(LocalContext& ctx, Args args, Writer& reply) {
  // CLIENT KILL ip:port, the form of before Redis 2.8.12, kills the caller too.
  const bool old_form = args.size() == 3;
  const std::string_view by_address[] = {"ADDR", args[2]};
  const Result<ClientFilter> filter =
      ClientFilter::Parse(ctx, old_form ? Args(by_address) : args.subspan(2), !old_form);
  RETURN_IF_ERROR(filter.status());
  const size_t killed = ctx.clients().Kill(&ctx.session(), *filter);
  if (!old_form) {
    reply.Integer(static_cast<int64_t>(killed));
    return Status::Ok();
  }
  if (killed == 0) return Error(kNoSuchClientError);
  reply.Ok();
  return Status::Ok();
}

// No node redirects, so the capability only shows in CLIENT LIST. Unknown ones are ignored.
Status ClientCapa(LocalContext& ctx, Args args, Writer& reply) {
  for (const std::string_view capability : args.subspan(2)) {
    if (EqualsIgnoreCase(capability, "redirect")) ctx.session().capa_redirect = true;
  }
  reply.Ok();
  return Status::Ok();
}

// A tool that turned this on would rely on keys not expiring, so it is refused as Valkey refuses it
// with `import-mode no`.
Status ClientImportSource(LocalContext&, Args args, Writer& reply) {
  if (!EqualsIgnoreCase(args[2], "off")) return Error("ERR Server is not in import mode");
  reply.Ok();
  return Status::Ok();
}

// CLIENT NO-EVICT and CLIENT NO-TOUCH.
template <auto kFlag>
Status ClientSwitch(LocalContext& ctx, Args args, Writer& reply) {
  bool on;
  RETURN_IF_ERROR(OnOrOff(args[2], &on));
  ctx.session().*kFlag = on;
  reply.Ok();
  return Status::Ok();
}

Status ClientReply(LocalContext& ctx, Args args, Writer& reply) {
  Session& session = ctx.session();
  if (EqualsIgnoreCase(args[2], "ON")) {
    session.replies.reply_mode = ReplyMode::kOn;
    reply.Ok();
  } else if (EqualsIgnoreCase(args[2], "OFF")) {
    session.replies.reply_mode = ReplyMode::kOff;
  } else if (EqualsIgnoreCase(args[2], "SKIP")) {
    // SKIP has no effect, and no reply, while replies are off.
    if (session.replies.reply_mode != ReplyMode::kOff)
      session.replies.reply_mode = ReplyMode::kSkipNext;
  } else {
    return Syntax();
  }
  return Status::Ok();
}

Status ClientPause(LocalContext& ctx, Args args, Writer& reply) {
  PauseMode mode = PauseMode::kAll;
  if (args.size() > 4) return Syntax();
  if (args.size() == 4) {
    if (EqualsIgnoreCase(args[3], "WRITE")) {
      mode = PauseMode::kWrites;
    } else if (!EqualsIgnoreCase(args[3], "ALL")) {
      return Error("ERR CLIENT PAUSE mode must be WRITE or ALL");
    }
  }
  int64_t timeout_ms;
  if (!ParseInt64(args[2], &timeout_ms)) {
    return Error("ERR timeout is not an integer or out of range");
  }
  if (timeout_ms < 0) return Error("ERR timeout is negative");
  if (timeout_ms > INT64_MAX - ctx.now_ms()) return Error("ERR timeout is out of range");
  ctx.server().Pause(mode, ctx.now_ms() + timeout_ms);
  reply.Ok();
  return Status::Ok();
}

Status ClientUnpause(LocalContext& ctx, Args, Writer& reply) {
  ctx.server().Unpause();
  reply.Ok();
  return Status::Ok();
}

// --- CLIENT TRACKING and what belongs to it ------------------------------------------------------

Status ParseTracking(LocalContext& ctx, Args args, TrackingOptions* options) {
  for (size_t i = 3; i < args.size(); ++i) {
    const bool more = i + 1 < args.size();
    if (EqualsIgnoreCase(args[i], "REDIRECT") && more) {
      if (options->redirect != 0) {
        return Error("ERR A client can only redirect to a single other client");
      }
      int64_t id;
      if (!ParseInt64(args[++i], &id)) return Status(Code::kNotInteger);
      options->redirect = static_cast<uint64_t>(id);
      if (!ctx.clients().Visit(options->redirect, [](Session*, LoopWaker*) {})) {
        return Error("ERR The client ID you want redirect to does not exist");
      }
    } else if (EqualsIgnoreCase(args[i], "BCAST")) {
      options->bcast = true;
    } else if (EqualsIgnoreCase(args[i], "OPTIN")) {
      options->optin = true;
    } else if (EqualsIgnoreCase(args[i], "OPTOUT")) {
      options->optout = true;
    } else if (EqualsIgnoreCase(args[i], "NOLOOP")) {
      options->noloop = true;
    } else if (EqualsIgnoreCase(args[i], "PREFIX") && more) {
      options->prefixes.emplace_back(args[++i]);
    } else {
      return Syntax();
    }
  }
  return Status::Ok();
}

Status ClientTracking(LocalContext& ctx, Args args, Writer& reply) {
  TrackingOptions options;
  RETURN_IF_ERROR(ParseTracking(ctx, args, &options));
  bool on;
  RETURN_IF_ERROR(OnOrOff(args[2], &on));
  if (on) {
    RETURN_IF_ERROR(ctx.tracking().Enable(&ctx.session(), std::move(options)));
  } else {
    ctx.tracking().Disable(&ctx.session());
  }
  reply.Ok();
  return Status::Ok();
}

Status ClientCaching(LocalContext& ctx, Args args, Writer& reply) {
  const TrackingOptions* options =
      ctx.session().listening.tracking ? ctx.tracking().OptionsOf(&ctx.session()) : nullptr;
  if (options == nullptr) {
    return Error(
        "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or "
        "OPTOUT mode enabled");
  }
  const bool yes = EqualsIgnoreCase(args[2], "YES");
  if (!yes && !EqualsIgnoreCase(args[2], "NO")) return Syntax();
  if (yes && !options->optin) {
    return Error("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.");
  }
  if (!yes && !options->optout) {
    return Error("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
  }
  // In a transaction it has taken effect when it was queued, and ends with EXEC.
  if (!ctx.in_transaction()) ctx.tracking().SetCaching(&ctx.session());
  reply.Ok();
  return Status::Ok();
}

Status ClientGetRedir(LocalContext& ctx, Args, Writer& reply) {
  reply.Integer(ctx.session().listening.redirect);
  return Status::Ok();
}

Status ClientTrackingInfo(LocalContext& ctx, Args, Writer& reply) {
  const Session& session = ctx.session();
  const TrackingOptions* options =
      session.listening.tracking ? ctx.tracking().OptionsOf(&session) : nullptr;
  std::vector<std::string_view> flags = {options == nullptr ? "off" : "on"};
  if (options != nullptr) {
    const bool caching = ctx.tracking().caching(&session);
    if (options->bcast) flags.push_back("bcast");
    if (options->optin) flags.push_back("optin");
    if (options->optin && caching) flags.push_back("caching-yes");
    if (options->optout) flags.push_back("optout");
    if (options->optout && caching) flags.push_back("caching-no");
    if (options->noloop) flags.push_back("noloop");
    if (session.listening.tracking_broken) flags.push_back("broken_redirect");
  }
  reply.Map(3);
  reply.Bulk("flags");
  reply.Set(flags.size());
  for (std::string_view flag : flags) reply.Bulk(flag);
  WriteField("redirect", session.listening.redirect, reply);
  reply.Bulk("prefixes");
  options == nullptr ? reply.Array(0) : WriteStrings(options->prefixes, reply);
  return Status::Ok();
}

constexpr uint32_t kOwn = kNoscript | kAnyTime;
constexpr uint32_t kOthers = kOwn | kAdmin;
constexpr uint32_t kAlways = kOwn | kFast | kNoAuth | kAllowBusy;
constexpr std::string_view kGroup = "connection";
constexpr std::string_view kPerClient = "O(N) in this node's connections.";

Status ClientUnblock(LocalContext& ctx, Args args, Writer& reply) {
  bool with_error = false;
  if (args.size() == 4) {
    with_error = EqualsIgnoreCase(args[3], "ERROR");
    if (!with_error && !EqualsIgnoreCase(args[3], "TIMEOUT")) {
      return Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    }
  } else if (args.size() > 4) {
    return commands::errors::BadSubcommand("CLIENT", args[1]);
  }
  int64_t id;
  if (!ParseInt64(args[2], &id)) return Status(Code::kNotInteger);
  reply.Integer(id > 0 && ctx.clients().Unblock(static_cast<uint64_t>(id), with_error) ? 1 : 0);
  return Status::Ok();
}

bool IsAuthSecret(Args, size_t i) { return i > 0; }

bool IsHelloSecret(Args args, size_t i) {
  for (size_t word = 2; word < i; ++word) {
    if (EqualsIgnoreCase(args[word], "AUTH") && i - word <= 2) return true;
  }
  return false;
}

constexpr CommandSpec kClientSubcommands[] = {
    LocalSpec(
        "caching mode(YES|NO)", 3, kOwn, kAclConnection, ClientCaching, kGroup, "6.0.0", "O(1)",
        "Sets whether the keys read by the next command are tracked, in OPTIN or OPTOUT mode.")
        .With(Trait::kChoosesCaching, Trait::kSteersCommands),
    LocalSpec("capa capability...", -3, kOwn | kAllowBusy, kAclConnection, ClientCapa, kGroup,
              "8.0.0", "O(1)", "Declares what the client supports.")
        .Since(engine::kCurrentRedis),
    LocalSpec("consistency [mode(LINEARIZABLE|DEFAULT|bounded(LOCAL [MAXSTALENESS milliseconds]))]",
              -2, kOwn | kAfterReplies, kAclConnection, ClientConsistency, kGroup, "0.1.0", "O(1)",
              "Sets or returns whether this connection reads the node's own, possibly stale state.")
        .With(Trait::kSteersCommands)
        .Since(engine::kBoundedWork),
    LocalSpec("getname", 2, kOwn, kAclConnection, ClientGetName, kGroup, "2.6.9", "O(1)",
              "Returns the name that CLIENT SETNAME assigned, or null.")
        .With(Trait::kLookup),
    LocalSpec(
        "getredir", 2, kOwn, kAclConnection, ClientGetRedir, kGroup, "6.0.0", "O(1)",
        "Returns the ID of the client that receives this connection's invalidation messages."),
    HelpSpec(kGroup, "5.0.0", kAclConnection),
    LocalSpec("id", 2, kOwn, kAclConnection, ClientId, kGroup, "5.0.0", "O(1)",
              "Returns this connection's numeric ID.")
        .With(Trait::kLookup),
    LocalSpec("import-source enabled(ON|OFF)", 3, kOwn, kAclConnection, ClientImportSource, kGroup,
              "8.1.0", "O(1)", "Accepts only OFF; use REPLICAOF to follow another server.")
        .Since(engine::kCurrentRedis),
    LocalSpec("info", 2, kOwn, kAclConnection, ClientInfoCommand, kGroup, "6.2.0", "O(1)",
              "Returns this connection's line of CLIENT LIST.")
        .Tips("nondeterministic_output"),
    LocalSpec(
        "kill filter(old-format|new-format([ID client-id@2.8.12]|[TYPE "
        "client-type(NORMAL|MASTER@3.2.0|PRIMARY|SLAVE|REPLICA@5.0.0|PUBSUB)@2.8.12]|[USER "
        "username]|[ADDR addr]|[LADDR laddr@6.2.0]|[SKIPME skipme(YES|NO)]|[MAXAGE "
        "maxage:integer]|[IDLE idle:integer]|[NAME name:string]|[LIB-NAME "
        "lib-name:string]|[LIB-VER lib-ver:string]|[IP ip:string]|[DB db:integer]|[FLAGS "
        "flags:string]|[CAPA capa:string]|[NOT-NAME not-name:string]|[NOT-LIB-NAME "
        "not-lib-name:string]|[NOT-LIB-VER not-lib-ver:string]|[NOT-IP not-ip:string]|[NOT-DB "
        "not-db:integer]|[NOT-FLAGS not-flags:string]|[NOT-CAPA not-capa:string]|[NOT-ID "
        "not-client-id:integer...]|[NOT-TYPE not-type]|[NOT-USER not-user]|[NOT-ADDR "
        "not-addr]|[NOT-LADDR not-laddr])...)",
        -3, kOthers, kAclConnection, InClientScope<ClientKill>, kGroup, "2.4.0", kPerClient,
        "Disconnects the clients that match all given filters. The prefix NOT- negates a filter.")
        .With(Trait::kReachesPeers, Trait::kSteersListeners),
    LocalSpec(
        "list [TYPE client-type(NORMAL|MASTER|REPLICA|PUBSUB)@5.0.0] [ID client-id...@6.2.0] [USER "
        "username] [ADDR addr] [LADDR laddr] [SKIPME skipme(YES|NO)] [MAXAGE maxage:integer] [IDLE "
        "idle:integer] [NAME name:string] [LIB-NAME lib-name:string] [LIB-VER lib-ver:string] [IP "
        "ip:string] [DB db:integer] [FLAGS flags:string] [CAPA capa:string] [NOT-NAME "
        "not-name:string] [NOT-LIB-NAME not-lib-name:string] [NOT-LIB-VER not-lib-ver:string] "
        "[NOT-IP not-ip:string] [NOT-DB not-db:integer] [NOT-FLAGS not-flags:string] [NOT-CAPA "
        "not-capa:string] [NOT-ID not-client-id:integer...] [NOT-TYPE not-type] [NOT-USER "
        "not-user] [NOT-ADDR not-addr] [NOT-LADDR not-laddr]",
        -2, kOthers, kAclConnection, InClientScope<ClientList>, kGroup, "2.4.0", kPerClient,
        "Lists the connections in client-scope, or those that match all given filters.")
        .With(Trait::kReachesPeers)
        .Tips("nondeterministic_output"),
    LocalSpec("no-evict enabled(ON|OFF)", 3, kOthers, kAclConnection,
              ClientSwitch<&Session::no_evict>, kGroup, "7.0.0", "O(1)",
              "Exempts the connection from maxmemory-clients."),
    LocalSpec("no-touch enabled(ON|OFF)", 3, kOwn | kAfterReplies, kAclConnection,
              ClientSwitch<&Session::no_touch>, kGroup, "7.2.0", "O(1)",
              "Sets whether this connection's reads update the access times and counters of keys.")
        .With(Trait::kSteersCommands),
    LocalSpec("pause timeout:integer [mode(WRITE|ALL)@6.2.0]", -3, kOthers, kAclConnection,
              InClientScope<ClientPause, /*kPauses=*/true>, kGroup, "3.0.0", "O(1)",
              "Delays all commands, or only writes, from clients in client-scope for a number of "
              "milliseconds.")
        .With(Trait::kReachesPeers),
    LocalSpec("reply action(ON|OFF|SKIP)", 3, kOwn, kAclConnection, ClientReply, kGroup, "3.2.0",
              "O(1)", "Turns replies to this connection on or off, or skips the next one."),
    LocalSpec("setinfo attr(LIB-NAME libname|LIB-VER libver)", 4, kOwn, kAclConnection,
              ClientSetInfo, kGroup, "7.2.0", "O(1)",
              "Records the name or version of the client library.")
        .With(Trait::kLookup)
        .Tips("request_policy:all_nodes response_policy:all_succeeded"),
    LocalSpec("setname connection-name", 3, kOwn, kAclConnection, ClientSetName, kGroup, "2.6.9",
              "O(1)", "Labels this connection with a name that CLIENT LIST shows.")
        .With(Trait::kLookup)
        .Tips("request_policy:all_nodes response_policy:all_succeeded"),
    LocalSpec("tracking status(ON|OFF) [REDIRECT client-id] [PREFIX prefix]... [BCAST] [OPTIN] "
              "[OPTOUT] [NOLOOP]",
              -3, kOwn | kAfterReplies, kAclConnection, ClientTracking, kGroup, "6.0.0",
              "O(1); O(N) in the prefixes given.",
              "Enables or disables invalidation messages for keys that the connection has read.")
        .With(Trait::kSteersCommands),
    LocalSpec("trackinginfo", 2, kOwn, kAclConnection, ClientTrackingInfo, kGroup, "6.2.0", "O(1)",
              "Returns the connection's tracking settings."),
    LocalSpec("unblock client-id [unblock-type(TIMEOUT|ERROR)]", -3, kOthers, kAclConnection,
              InClientScope<ClientUnblock>, kGroup, "5.0.0", "O(1)",
              "Ends another client's blocking command, with a timeout reply or an error.")
        .With(Trait::kReachesPeers, Trait::kSteersListeners),
    LocalSpec("unpause", 2, kOthers, kAclConnection, InClientScope<ClientUnpause, /*kPauses=*/true>,
              kGroup, "6.2.0", "O(N) in the clients that resume.", "Cancels CLIENT PAUSE.")
        .With(Trait::kReachesPeers),
};

constexpr CommandSpec kTable[] = {
    LocalSpec("ping [message]", -1, kFast, kAclConnection, Ping, kGroup, "1.0.0", "O(1)",
              "Replies with PONG, or with its argument.")
        .With(Trait::kRepeatable, Trait::kWhileSubscribed, Trait::kSkippedInImport, Trait::kLookup)
        .With(Trait::kProbes)
        .InScripts(ScriptEcho)
        .Tips("request_policy:all_shards response_policy:all_succeeded"),
    LocalSpec("echo message", 2, kAnyTime | kFast, kAclConnection, Echo, kGroup, "1.0.0", "O(1)",
              "Replies with its argument.")
        .With(Trait::kRepeatable, Trait::kLookup)
        .InScripts(ScriptEcho),
    LocalSpec("hello [arguments(protover [AUTH auth(username password)] [SETNAME clientname])]", -1,
              kAlways | kAfterReplies, kAclConnection, Hello, kGroup, "6.0.0", "O(1)",
              "Selects the RESP version, optionally logs in, and returns the server's properties.")
        .With(Trait::kNeedsUsers, Trait::kSteersCommands)
        .Redacts(IsHelloSecret),
    LocalSpec("auth [username@6.0.0] password", -2, kAlways | kAfterReplies, kAclConnection, Auth,
              kGroup, "1.0.0", "O(1)",
              "Logs the connection in with a password and an optional user name.")
        .With(Trait::kNeedsUsers, Trait::kSteersCommands)
        .Redacts(IsAuthSecret),
    LocalSpec("quit", -1, kAlways | kNeverQueued, kAclConnection, Quit, kGroup, "1.0.0", "O(1)",
              "Replies OK and then disconnects the client.")
        .With(Trait::kWhileSubscribed),
    LocalSpec("reset", 1, kAlways | kNeverQueued | kAfterReplies, kAclConnection, Reset, kGroup,
              "6.2.0", "O(1)", "Restores the connection's initial state.")
        .With(Trait::kWhileSubscribed),
    LocalSpec("select index", 2, kAnyTime | kFast, kAclConnection, Select, kGroup, "1.0.0", "O(1)",
              "Switches this connection to another database.")
        .With(Trait::kSelects, Trait::kRepeatable)
        .InScripts(ScriptSelect),
    ContainerSpec("client", kGroup, "2.4.0", "Inspects and controls client connections.",
                  kClientSubcommands)
        .With(Trait::kKeepsCaching),
};

}  // namespace

bool WouldRefuseLogin(Server& server, Session* session, const Handler& handler, Args args) {
  session->login.verified = nullptr;
  if (handler.local != Auth && handler.local != Hello) return false;
  Args login = handler.local == Auth ? args.subspan(1) : Args();
  for (size_t i = 2; handler.local == Hello && i + 2 < args.size(); i += 2) {
    if (EqualsIgnoreCase(args[i], "AUTH")) login = args.subspan(++i, 2);
  }
  if (login.empty()) {
    return !session->login.authenticated && !MayLookUp(server, *session) &&
           !server.users()->AreOpen();
  }
  const std::string_view name = login.size() == 2 ? login[0] : kDefaultUser;
  const UserRef& user = session->login.verified = server.users()->Authenticate(name, login.back());
  // AUTH without a name is an error while `default` has no password.
  if (user != nullptr && (login.size() == 2 || !user->no_password())) return false;
  return name != kDefaultUser || !LogInForLookups(server, session, login.back());
}

std::span<const CommandSpec> ConnectionCommands() { return kTable; }

}  // namespace metastore::server
