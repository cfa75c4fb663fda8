// EVAL, EVALSHA, their read-only kin, and SCRIPT. The scripts that are known are part of the state.
#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/help.h"
#include "commands/script_table.h"
#include "commands/scripting.h"

namespace metastore::commands {
namespace {

Status Eval(WriteContext& ctx, Args args, resp::Writer& reply) {
  return ctx.scripting().Eval(ctx, types::ScriptIdOf(args[1]), &args[1], args.subspan(2), reply);
}
Status EvalRo(ReadContext& ctx, Args args, resp::Writer& reply) {
  return ctx.scripting().Eval(ctx, types::ScriptIdOf(args[1]), &args[1], args.subspan(2), reply);
}

template <class Context>
Status EvalSha(Context& ctx, Args args, resp::Writer& reply) {
  const std::optional<types::ScriptId> id = types::ParseScriptId(args[1]);
  if (!id) return resp::kNoScript.ToStatus();
  return ctx.scripting().Eval(ctx, *id, nullptr, args.subspan(2), reply);
}

Status ScriptLoad(WriteContext& ctx, Args args, resp::Writer& reply) {
  const types::ScriptId id = types::ScriptIdOf(args[2]);
  Scripting::ChargeCompiling(ctx.txn(), args[2]);
  RETURN_IF_ERROR(ctx.scripting().Check(id, args[2]));
  types::StoreLoadedScript(ctx.txn(), id, args[2]);
  reply.Bulk(types::ToHex(id));
  return Status::Ok();
}

Status ScriptExists(ReadContext& ctx, Args args, resp::Writer& reply) {
  reply.Array(args.size() - 2);
  for (std::string_view hex : args.subspan(2)) {
    const std::optional<types::ScriptId> id = types::ParseScriptId(hex);
    reply.Integer(id && types::ScriptExists(ctx.view(), *id) ? 1 : 0);
  }
  return Status::Ok();
}

Status ScriptShow(ReadContext& ctx, Args args, resp::Writer& reply) {
  const std::optional<types::ScriptId> id = types::ParseScriptId(args[2]);
  const std::optional<std::string> source =
      id ? types::ScriptSource(ctx.view(), *id) : std::nullopt;
  if (!source) return errors::Refused(resp::Cause::kNoScript, "No matching script.");
  reply.Bulk(*source);
  return Status::Ok();
}

Status ScriptFlush(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (!IsFlushMode(args)) {
    return errors::Custom("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
  }
  types::FlushScripts(ctx.txn());
  reply.Ok();
  return Status::Ok();
}

template <class Context>
Status ScriptDebug(Context&, Args args, resp::Writer& reply) {
  if (args.size() > 4) return errors::WrongArity("script|debug");
  if (args.size() == 4 && !EqualsIgnoreCase(args[3], "lua")) {
    return errors::Custom("ERR No scripting engine found with name '" + std::string(args[3]) +
                          "' to enable debug");
  }
  if (EqualsIgnoreCase(args[2], "NO")) {
    reply.Ok();
    return Status::Ok();
  }
  if (EqualsIgnoreCase(args[2], "YES") || EqualsIgnoreCase(args[2], "SYNC")) {
    return errors::Custom("ERR there is no debugger for scripts");
  }
  return errors::Custom("ERR Use SCRIPT DEBUG YES/SYNC/NO");
}

// Older members reject the engine argument in the log, so that form is answered locally.
constexpr Handler DebugHandler() {
  Handler handler;
  handler.read = ScriptDebug<ReadContext>;
  handler.local = ScriptDebug<server::LocalContext>;
  handler.is_read = [](Args args) { return args.size() == 3; };
  return handler;
}

constexpr CommandSpec kSubcommands[] = {
    ScriptRow("debug mode(YES|SYNC|NO) [engine]", -3, kNoscript, DebugHandler(), "3.2.0", "O(1)",
              "Accepts only NO, because there is no script debugger.")
        .With(Trait::kFixedArityInScripts),
    ScriptRow("exists sha1...", -3, kNoscript, ScriptExists, "2.6.0",
              "O(N) in the scripts asked for.",
              "Reports, for each SHA-1, whether that script is cached.")
        .Tips("request_policy:all_shards response_policy:agg_logical_and"),
    // The sources of read-only scripts are outside the state, so no View keeps them.
    ScriptRow("flush [flush-type(ASYNC|SYNC)@6.2.0]", -2, kNoscript | kAfterReplies, ScriptFlush,
              "2.6.0", "O(N) in the scripts known.", "Empties the script cache on all nodes.")
        .With(Trait::kAudited)
        .With(Trait::kCachesScripts)
        .Tips("request_policy:all_nodes response_policy:all_succeeded"),
    ScriptRow("help", 2, kLoading | kStale, WriteHelp, "5.0.0", "O(1)",
              "Lists the subcommands with their syntax."),
    ScriptRow("kill", 2, kNoscript | kAllowBusy, KillHandler(), "2.6.0", "O(1)",
              "Stops the running script and rolls back its writes.")
        .Tips("request_policy:all_shards response_policy:one_succeeded"),
    ScriptRow("load script", 3, kNoscript | kStale, ScriptLoad, "2.6.0",
              "O(N) in the script's length.",
              "Caches a script on all nodes without running it, and returns its SHA-1.")
        .With(Trait::kCachesScripts)
        .Tips("request_policy:all_nodes response_policy:all_succeeded"),
    ScriptRow("show sha1", 3, kNoscript | kStale, ScriptShow, "8.0.0",
              "O(N) in the script's length.", "Returns the source code of a cached script.")
        .Since(engine::kCurrentRedis),
};

constexpr std::string_view kDepends = "Depends on the script.";
constexpr std::string_view kAnyUse = "The script may read or write any of its declared keys";
constexpr std::string_view kAnyRead = "The script may read any of its declared keys";

constexpr CommandSpec kTable[] = {
    CallRow("eval script numkeys [key...] [arg...]", false, Eval, "2.6.0", kDepends,
            "Runs the given Lua source code atomically.", kAnyUse),
    CallRow("evalsha sha1 numkeys [key...] [arg...]", false,
            Handler(WriteHandler(EvalSha<WriteContext>)), "2.6.0", kDepends,
            "Runs a cached Lua script, identified by its SHA-1.")
        .With(Trait::kScriptBySha),
    CallRow("eval_ro script numkeys [key...] [arg...]", true, EvalRo, "7.0.0", kDepends,
            "Works like EVAL, but the script may not write.", kAnyRead),
    CallRow("evalsha_ro sha1 numkeys [key...] [arg...]", true,
            Handler(ReadHandler(EvalSha<ReadContext>)), "7.0.0", kDepends,
            "Works like EVALSHA, but the script may not write.")
        .With(Trait::kScriptBySha),
    ScriptContainer("script", "2.6.0", "Manages cached Lua scripts.", kSubcommands),
};

}  // namespace

Status NotBusy() { return errors::Custom("NOTBUSY No scripts in execution right now."); }
Status KillScriptInLog(ReadContext&, Args, resp::Writer&) { return NotBusy(); }

bool IsFlushMode(Args args) {
  if (args.size() == 2) return true;
  return args.size() == 3 &&
         (EqualsIgnoreCase(args[2], "ASYNC") || EqualsIgnoreCase(args[2], "SYNC"));
}

std::span<const CommandSpec> ScriptCommands() { return kTable; }

}  // namespace metastore::commands
