// The table of the JSON commands.
#include "commands/core/help.h"
#include "commands/core/rows.h"
#include "features/json/handlers.h"
#include "features/json/module.h"
#include "features/json/rdb/codec.h"
#include "features/json/replace_command.h"

namespace metastore::json {
namespace {

using namespace commands;

// Runs a handler, and replies with an error if it reaches a limit.
template <auto Run>
constexpr Handler kLimited = +[](decltype(ContextParameter(Run)) ctx, Args args,
                                 resp::Writer& reply) {
  return WithinLimits([&] { return Run(ctx, args, reply); });
};

// A kLargeReply command must not fail once it has begun to write, so the reply is gathered first.
template <auto Run>
Status Gathered(ReadContext& ctx, Args args, resp::Writer& reply) {
  std::string out;
  resp::Writer writer(&out, reply.protocol());
  RETURN_IF_ERROR(Run(ctx, args, writer));
  reply.Raw(out);
  return Status::Ok();
}

constexpr CommandSpec Row(Signature signature, int arity, uint32_t flags, Handler handler,
                          KeySpec keys, std::string_view complexity, std::string_view summary) {
  return RowMaker{kAclJson, "json"}(signature, arity, flags | kModule, handler, keys, "8.0.0",
                                    complexity, summary)
      .Since(engine::kBoundedWork);
}

constexpr uint32_t kGrows = kWrite | kDenyOom;
constexpr uint32_t kLists = kReadonly | kLargeReply;
constexpr std::string_view kPerMatch =
    "O(log N) for each value that the path visits, where N is the size of the document.";
constexpr std::string_view kPerByte =
    "O(log N) for each value that the path visits, plus the size of the values read or written.";

constexpr CommandSpec kDebugSubcommands[] = {
    CommandSpec{"help",
                2,
                kLoading | kStale | kModule,
                kAclJson,
                {},
                WriteHelp,
                "json",
                "8.0.0",
                "O(1)",
                "Lists the subcommands with their syntax."}
        .Since(engine::kBoundedWork),
    Row("memory key [path]", -3, kReadonly, kLimited<DebugMemory>, {kSecond, KeyAccess::kRO, 0},
        kPerMatch, "Returns the size in bytes of each match's JSON text.")};

constexpr CommandSpec kTable[] = {
    Row("json.set key path value [condition(NX|XX)] [FPHA precision(BF16|FP16|FP32|FP64)]", -4,
        kGrows, kLimited<Set>, kUpdates, kPerByte,
        "Replaces each match, or adds a member or a new document.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.mset (key path value)...", -4, kGrows, kLimited<MSet>,
        {{1, -1, 3}, KeyAccess::kRW, kKeyUpdate}, kPerByte,
        "Sets values in several documents atomically.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.replace key value [condition(NX|XX)] [expiration(EX seconds|PX milliseconds)]", -3,
        kGrows, kLimited<ReplaceDocument>, kStores, "O(N) in the size of the document.",
        "Stores a document in place of any value and TTL; Redis does not have this command."),
    Row("json.merge key path value", 4, kGrows, kLimited<Merge>, kUpdates, kPerByte,
        "Applies a merge patch (RFC 7396) to each match.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.get key [INDENT indent] [NEWLINE newline] [SPACE space] [NOESCAPE] "
        "[FORMAT format] [path...]",
        -2, kReadonly, kLimited<Get>, kReads, kPerByte, "Returns the matches as JSON text."),
    Row("json.mget key... path", -3, kLists, kLimited<Gathered<MGet>>,
        {kAllButLast, KeyAccess::kRO, kKeyAccess}, kPerByte,
        "Returns the matches of one path in several documents."),
    Row("json.del key [path]", -2, kWrite, kLimited<Del>, kDeletes, kPerMatch,
        "Deletes the matches, and the key if the root is deleted or emptied.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.forget key [path]", -2, kWrite, kLimited<Del>, kDeletes, kPerMatch,
        "Is another name for JSON.DEL.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.clear key [path]", -2, kWrite, kLimited<Clear>, kUpdates, kPerMatch,
        "Empties the matching arrays and objects, and sets the matching numbers to 0.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.type key [path]", -2, kReadonly, kLimited<TypeOfMatches>, kLooks, kPerMatch,
        "Returns the type of each match."),
    Row("json.numincrby key path value:double", 4, kWrite, kLimited<NumIncrBy>, kChanges, kPerMatch,
        "Adds to each matching number.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.nummultby key path value:double", 4, kWrite, kLimited<NumMultBy>, kChanges, kPerMatch,
        "Multiplies each matching number.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.numpowby key path value:double", 4, kWrite, kLimited<NumPowBy>, kChanges, kPerMatch,
        "Raises each matching number to a power.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.toggle key path", 3, kWrite, kLimited<Toggle>, kChanges, kPerMatch,
        "Negates each matching boolean.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.strappend key [path] value", -3, kGrows, kLimited<StrAppend>, kInserts, kPerByte,
        "Appends to each matching string.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.strlen key [path]", -2, kReadonly, kLimited<StrLen>, kLooks, kPerMatch,
        "Returns the size in bytes of each matching string."),
    Row("json.arrappend key path value...", -4, kGrows, kLimited<ArrAppend>, kInserts, kPerByte,
        "Appends values to each matching array.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.arrinsert key path index value...", -5, kGrows, kLimited<ArrInsert>, kInserts,
        kPerByte, "Inserts values before an index of each matching array.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.arrlen key [path]", -2, kReadonly, kLimited<ArrLen>, kLooks, kPerMatch,
        "Returns the length of each matching array."),
    Row("json.arrtrim key path start stop", 5, kWrite, kLimited<ArrTrim>, kDeletes,
        "O(N) in the number of kept or removed elements, whichever is smaller.",
        "Keeps only an inclusive range of each matching array.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.arrindex key path value [(start [stop])]", -4, kReadonly, kLimited<ArrIndex>, kReads,
        "O(N) in the number of elements searched.",
        "Returns the first index of a value in each matching array."),
    Row("json.arrpop key [FORMAT format] [(path [index])]", -2, kWrite, kLimited<ArrPop>, kPops,
        kPerByte, "Removes and returns an element of each matching array, by default the last.")
        .Sends(commands::StandbyForm::kJson),
    Row("json.objkeys key [path]", -2, kLists, kLimited<Gathered<ObjKeys>>, kReads,
        "O(N log N) in the number of members.", "Returns the names in each matching object."),
    Row("json.objlen key [path]", -2, kReadonly, kLimited<ObjLen>, kLooks, kPerMatch,
        "Returns the number of members of each matching object."),
    Row("json.resp key [path]", -2, kLists, kLimited<Gathered<Resp>>, kReads, kPerByte,
        "Returns the matches as nested RESP arrays."),
    CommandSpec{"json.debug",
                -2,
                kModule,
                0,
                {},
                {},
                "json",
                "8.0.0",
                "Depends on the subcommand.",
                "Reports on JSON documents.",
                kDebugSubcommands}
        .Since(engine::kBoundedWork)};

}  // namespace

commands::Module JsonModule() { return {"ReJSON", kTable, &DocumentType(), &JsonCodec()}; }

}  // namespace metastore::json
