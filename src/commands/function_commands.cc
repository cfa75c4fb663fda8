// FCALL and FUNCTION: libraries of functions, which are part of the state.
#include "commands/function_commands.h"

#include <algorithm>

#include "base/glob.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/help.h"
#include "commands/script_table.h"
#include "commands/scripting.h"
#include "engine/core/save_point.h"
#include "rdb/rdb.h"
#include "types/core/copied_library.h"

namespace metastore::commands {
namespace {

using types::Library;

template <class Context>
Status FCall(Context& ctx, Args args, resp::Writer& reply) {
  return ctx.scripting().CallFunction(ctx, args.subspan(1), reply);
}

// Stores the library; `replaces`: instead of one of its name. A function's name that another
// library has is an error, and nothing is changed then.
Status Add(engine::Txn& txn, Library library, bool replaces, std::string_view exists) {
  const std::optional<Library> old = types::FindLibrary(txn, library.name);
  const bool repeats_copy =
      old && (old->version & types::kCopiedLibrary) != 0 && old->code == library.code;
  if (old && !replaces && !repeats_copy) return errors::Custom(exists);
  for (const types::FunctionInfo& function : library.functions) {
    const std::optional<types::FunctionPlace> place = types::FindFunction(txn, function.name);
    if (place && place->library != library.name) {
      return errors::Custom("ERR Function " + function.name + " already exists");
    }
  }
  if (old) types::DeleteLibrary(txn, *old);
  types::StoreLibrary(txn, std::move(library));
  return Status::Ok();
}

Status FunctionLoad(WriteContext& ctx, Args args, resp::Writer& reply) {
  bool replace = false;
  for (std::string_view option : args.subspan(2, args.size() - 3)) {
    if (!EqualsIgnoreCase(option, "REPLACE")) {
      return errors::Custom("ERR Unknown option given: " + std::string(option));
    }
    replace = true;
  }
  Result<Library> library = ctx.scripting().LoadLibrary(ctx, args.back());
  if (!library.ok()) return library.status();
  const std::string name = library->name;
  RETURN_IF_ERROR(
      Add(ctx.txn(), std::move(*library), replace, "ERR Library '" + name + "' already exists"));
  reply.Bulk(name);
  return Status::Ok();
}

Status FunctionDelete(WriteContext& ctx, Args args, resp::Writer& reply) {
  const std::optional<Library> library = types::FindLibrary(ctx.txn(), args[2]);
  if (!library) return errors::Custom("ERR Library not found");
  types::DeleteLibrary(ctx.txn(), *library);
  reply.Ok();
  return Status::Ok();
}

void DeleteAll(engine::Txn& txn) {
  for (const Library& library : types::AllLibraries(txn)) types::DeleteLibrary(txn, library);
}

Status FunctionFlush(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() > 3) return errors::BadSubcommand("FUNCTION", args[1]);
  if (!IsFlushMode(args)) {
    return errors::Custom("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
  }
  DeleteAll(ctx.txn());
  reply.Ok();
  return Status::Ok();
}

void WriteFunctions(const Library& library, resp::Writer& reply) {
  reply.Array(library.functions.size());
  for (const types::FunctionInfo& function : library.functions) {
    reply.Map(3);
    reply.Bulk("name");
    reply.Bulk(function.name);
    reply.Bulk("description");
    function.description ? reply.Bulk(*function.description) : reply.Null();
    reply.Bulk("flags");
    reply.Set(function.flags.size());
    for (const std::string& flag : function.flags) reply.SimpleString(flag);
  }
}

Status FunctionList(ReadContext& ctx, Args args, resp::Writer& reply) {
  bool with_code = false;
  std::optional<std::string_view> pattern;
  for (size_t i = 2; i < args.size(); ++i) {
    if (!with_code && EqualsIgnoreCase(args[i], "WITHCODE")) {
      with_code = true;
    } else if (!pattern && EqualsIgnoreCase(args[i], "LIBRARYNAME")) {
      if (++i == args.size()) return errors::Custom("ERR library name argument was not given");
      pattern = args[i];
    } else {
      return errors::Custom("ERR Unknown argument " + std::string(args[i]));
    }
  }
  std::vector<Library> libraries = types::AllLibraries(ctx.view());
  if (pattern) {
    std::erase_if(libraries, [&](const Library& library) {
      return !GlobMatch(*pattern, library.name, /*ignore_case=*/true);
    });
  }
  reply.Array(libraries.size());
  for (const Library& library : libraries) {
    reply.Map(with_code ? 4 : 3);
    reply.Bulk("library_name");
    reply.Bulk(library.name);
    reply.Bulk("engine");
    reply.Bulk("LUA");
    reply.Bulk("functions");
    WriteFunctions(library, reply);
    if (!with_code) continue;
    reply.Bulk("library_code");
    reply.Bulk(library.code);
  }
  return Status::Ok();
}

Status FunctionDump(ReadContext& ctx, Args, resp::Writer& reply) {
  std::vector<std::string> codes;
  for (Library& library : types::AllLibraries(ctx.view())) codes.push_back(std::move(library.code));
  reply.Bulk(types::DumpLibraries(codes));
  return Status::Ok();
}

// All or nothing: what was stored before the first error is taken back.
Status FunctionRestore(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() > 4) return errors::BadSubcommand("FUNCTION", args[1]);
  enum class Policy : uint8_t { kAppend, kFlush, kReplace } policy = Policy::kAppend;
  if (args.size() == 4 && EqualsIgnoreCase(args[3], "FLUSH")) {
    policy = Policy::kFlush;
  } else if (args.size() == 4 && EqualsIgnoreCase(args[3], "REPLACE")) {
    policy = Policy::kReplace;
  } else if (args.size() == 4 && !EqualsIgnoreCase(args[3], "APPEND")) {
    return errors::Custom(
        "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
  }
  if (!types::HasValidFooter(args[2], ctx.txn().machine_version())) {
    return errors::Custom("ERR DUMP payload version or checksum are wrong");
  }
  const Result<std::vector<std::string>> codes = types::ParseLibraries(args[2]);
  if (!codes.ok()) return errors::Custom("ERR given type is not a function");
  engine::SavePoint save_point(&ctx.txn());
  if (policy == Policy::kFlush) DeleteAll(ctx.txn());
  uint64_t steps = 0;
  for (const std::string& code : *codes) {
    Result<Library> library = ctx.scripting().LoadLibrary(ctx, code);
    Status added = library.status();
    steps += ctx.scripting().steps();
    // Together they may take what one may.
    if (steps > script::Limits().steps) {
      added = errors::Limit("ERR the libraries take too long to load; restore fewer at once");
    } else if (library.ok()) {
      const std::string exists = "ERR Library " + library->name + " already exists";
      added = Add(ctx.txn(), std::move(*library), policy == Policy::kReplace, exists);
    }
    if (!added.ok()) return added;
  }
  save_point.Keep();
  reply.Ok();
  return Status::Ok();
}

Status FunctionStats(ReadContext& ctx, Args, resp::Writer& reply) {
  const std::vector<Library> libraries = types::AllLibraries(ctx.view());
  size_t functions = 0;
  for (const Library& library : libraries) functions += library.functions.size();
  reply.Map(2);
  reply.Bulk("running_script");
  reply.Null();
  reply.Bulk("engines");
  reply.Map(1);
  reply.Bulk("LUA");
  reply.Map(2);
  reply.Bulk("libraries_count");
  reply.Integer(static_cast<int64_t>(libraries.size()));
  reply.Bulk("functions_count");
  reply.Integer(static_cast<int64_t>(functions));
  return Status::Ok();
}

constexpr uint32_t kChange = kWrite | kNoscript;

constexpr CommandSpec kSubcommands[] = {
    ScriptRow("delete library-name", 3, kChange, FunctionDelete, "7.0.0", "O(1)",
              "Unloads one library, with all functions that it registered.")
        .With(Trait::kDeletesLibrary)
        .Tips("request_policy:all_shards response_policy:all_succeeded")
        .Sends(StandbyForm::kLibraries),
    ScriptRow("dump", 2, kNoscript, FunctionDump, "7.0.0", "O(N) in the libraries.",
              "Returns a payload from which FUNCTION RESTORE recreates all libraries."),
    ScriptRow("flush [flush-type(ASYNC|SYNC)]", -2, kChange, FunctionFlush, "7.0.0",
              "O(N) in the functions.", "Unloads every function library.")
        .With(Trait::kAudited)
        .Tips("request_policy:all_shards response_policy:all_succeeded")
        .Sends(StandbyForm::kLibraries),
    ScriptRow("help", 2, kLoading | kStale, WriteHelp, "7.0.0", "O(1)",
              "Lists the subcommands with their syntax."),
    ScriptRow("kill", 2, kNoscript | kAllowBusy, KillHandler(), "7.0.0", "O(1)",
              "Stops the running function and rolls back its writes.")
        .Tips("request_policy:all_shards response_policy:one_succeeded"),
    ScriptRow("list [LIBRARYNAME library-name-pattern] [WITHCODE]", -2, kNoscript, FunctionList,
              "7.0.0", "O(N) in the functions.",
              "Lists the loaded libraries with their functions, and optionally their source code.")
        .Tips("nondeterministic_output_order"),
    ScriptRow("load [REPLACE] function-code", -3, kChange | kDenyOom, FunctionLoad, "7.0.0",
              "O(N) in the code's length.",
              "Loads a function library, whose first line must be #!lua name=<library>.")
        .With(Trait::kLoadsLibrary)
        .Tips("request_policy:all_shards response_policy:all_succeeded")
        .Sends(StandbyForm::kLibraries),
    ScriptRow("restore serialized-value [policy(FLUSH|APPEND|REPLACE)]", -3, kChange | kDenyOom,
              FunctionRestore, "7.0.0", "O(N) in the libraries of the payload.",
              "Loads the libraries in a FUNCTION DUMP payload. APPEND, the default, adds them; "
              "REPLACE overwrites those of the same name; FLUSH first deletes all others.")
        .With(Trait::kRestoresLibraries)
        .Tips("request_policy:all_shards response_policy:all_succeeded")
        .Sends(StandbyForm::kLibraries),
    ScriptRow("stats", 2, kNoscript | kAllowBusy, FunctionStats, "7.0.0", "O(N) in the libraries.",
              "Counts libraries and functions.")
        .Tips("nondeterministic_output request_policy:all_shards response_policy:special"),
};

constexpr std::string_view kDepends = "Depends on the function.";

constexpr CommandSpec kTable[] = {
    CallRow("fcall function numkeys [key...] [arg...]", false,
            Handler(WriteHandler(FCall<WriteContext>)), "7.0.0", kDepends,
            "Runs a function from a loaded library.",
            "The script may read or write any of its declared keys")
        .With(Trait::kScriptByName),
    CallRow("fcall_ro function numkeys [key...] [arg...]", true,
            Handler(ReadHandler(FCall<ReadContext>)), "7.0.0", kDepends,
            "Works like FCALL, but the function may not write.",
            "The script may read any of its declared keys")
        .With(Trait::kScriptByName),
    ScriptContainer("function", "7.0.0", "Manages function libraries.", kSubcommands),
};

}  // namespace

Status ReplaceLibrary(engine::Txn& txn, Library library) {
  return Add(txn, std::move(library), /*replaces=*/true, {});
}

std::span<const CommandSpec> FunctionCommands() { return kTable; }

}  // namespace metastore::commands
