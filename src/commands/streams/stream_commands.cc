// Streams: XADD, XTRIM, XDEL, XSETID, XLEN, and the table of the group. The other handlers stand in
// the files that stream_handlers.h lists.
#include <algorithm>
#include <optional>
#include <vector>

#include "base/parse.h"
#include "commands/blocking.h"
#include "commands/core/errors.h"
#include "commands/core/help.h"
#include "commands/core/integers.h"
#include "commands/core/notify.h"
#include "commands/core/rows.h"
#include "commands/core/write_rules.h"
#include "commands/stream_arguments.h"
#include "commands/streams/stream_handlers.h"
#include "types/stream.h"
#include "types/stream_producers.h"
#include "types/stream_references.h"

namespace metastore::commands {
namespace {

using types::Stream;
using types::StreamId;
using types::WritableStream;

// XADD's and XTRIM's: MAXLEN|MINID [=|~] threshold [LIMIT count] [KEEPREF|DELREF|ACKED]
struct TrimOptions {
  std::optional<uint64_t> max_length;
  std::optional<StreamId> min_id;
  bool approximate = false;
  std::optional<uint64_t> limit;
  std::optional<ReferencePolicy> policy;

  bool given() const { return max_length || min_id; }
};

// Takes the option that stands at args[*i], and leaves *i at its last argument. False when it is
// none of these.
Result<bool> TakeTrimOption(WriteContext& ctx, Args args, size_t* i, TrimOptions* options) {
  if (!options->policy && ctx.Has(engine::kCurrentRedis)) {
    options->policy = ReferencePolicyOf(args[*i]);
    if (options->policy) return true;
  }
  const size_t more = args.size() - 1 - *i;
  if (more == 0) return false;
  if (EqualsIgnoreCase(args[*i], "LIMIT")) {
    Result<int64_t> limit = ParseInteger(args[++*i]);
    if (!limit.ok()) return limit.status();
    if (*limit < 0) return errors::Custom("ERR The LIMIT argument must be >= 0.");
    // A master replaces "~" by the exact outcome, but leaves the LIMIT in the command.
    if (!RulesOf(ctx.txn()).follows_source) options->limit = static_cast<uint64_t>(*limit);
    return true;
  }
  const bool by_length = EqualsIgnoreCase(args[*i], "MAXLEN");
  if (!by_length && !EqualsIgnoreCase(args[*i], "MINID")) return false;
  if (options->given()) {
    return errors::Custom(
        "ERR syntax error, MAXLEN and MINID options at the same time are not compatible");
  }
  std::string_view threshold = args[++*i];
  if (more >= 2 && (threshold == "~" || threshold == "=")) {
    options->approximate = threshold == "~";
    threshold = args[++*i];
  }
  if (by_length) {
    Result<int64_t> length = ParseInteger(threshold);
    if (!length.ok()) return length.status();
    if (*length < 0) return errors::Custom("ERR The MAXLEN argument must be >= 0.");
    options->max_length = static_cast<uint64_t>(*length);
  } else {
    Result<StreamId> id = ParseStreamId(threshold);
    if (!id.ok()) return id.status();
    options->min_id = *id;
  }
  return true;
}

// Whether the options fit together. XTRIM must say what to trim.
Status CheckTrimOptions(const TrimOptions& options, bool xtrim) {
  if (options.limit.value_or(0) != 0 && !options.given()) {
    return errors::Custom(
        "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy");
  }
  if (xtrim && !options.given()) {
    return errors::Custom("ERR syntax error, XTRIM must be called with a trimming strategy");
  }
  if (options.limit && !options.approximate) {
    return errors::Custom("ERR syntax error, LIMIT cannot be used without the special ~ option");
  }
  return Status::Ok();
}

uint64_t TrimReferenced(WritableStream* stream, const TrimOptions& options, uint64_t limit) {
  StreamId last = options.min_id.value_or(types::kMaxStreamId);
  if (options.max_length) {
    limit = std::min(limit, stream->size() - std::min(stream->size(), *options.max_length));
  } else if (!last.Decrement()) {
    return 0;
  }
  if (limit == 0 || last < stream->info().first_id) return 0;
  types::StreamReferences references(stream);
  const uint64_t removed = options.policy == ReferencePolicy::kDelete
                               ? references.TrimWithPending(last, limit)
                               : references.TrimUnreferenced(last, limit);
  references.Save();
  return removed;
}

// Returns how many entries it removed.
uint64_t Trim(WritableStream* stream, const TrimOptions& options) {
  // Redis's default for "~"; 0: all.
  constexpr uint64_t kDefaultLimit = 10000;
  uint64_t limit = options.limit.value_or(options.approximate ? kDefaultLimit : 0);
  if (limit == 0) limit = UINT64_MAX;
  if (options.given() && options.policy && options.policy != ReferencePolicy::kKeep &&
      stream->info().groups > 0) {
    return TrimReferenced(stream, options, limit);
  }
  if (options.max_length) return stream->TrimToLength(*options.max_length, limit);
  if (options.min_id) return stream->TrimBelow(*options.min_id, limit);
  return 0;
}

// XADD's.
struct AddOptions {
  bool no_make_stream = false;
  TrimOptions trim;
  NewStreamId id;
  Args fields;
  std::string_view producer;  // empty without IDMP and IDMPAUTO
  std::string message_name;
};

// As TakeTrimOption, for IDMP producer name and IDMPAUTO producer.
Result<bool> TakeProducerOption(Args args, size_t* i, AddOptions* options) {
  const bool named = EqualsIgnoreCase(args[*i], "IDMP");
  if (!named && !EqualsIgnoreCase(args[*i], "IDMPAUTO")) return false;
  if (*i + (named ? 2 : 1) >= args.size()) return false;
  if (!options->producer.empty()) {
    return errors::Custom("ERR syntax error, IDMP/IDMPAUTO specified multiple times");
  }
  options->producer = args[++*i];
  if (options->producer.empty()) {
    return errors::Custom(named ? "ERR syntax error, IDMP requires a non-empty producer ID"
                                : "ERR syntax error, IDMPAUTO requires a non-empty producer ID");
  }
  if (!named) return true;
  options->message_name = args[++*i];
  if (!options->message_name.empty()) return true;
  return errors::Custom("ERR syntax error, IDMP requires a non-empty idempotent ID");
}

Result<AddOptions> ParseAdd(WriteContext& ctx, Args args) {
  AddOptions options;
  size_t i = 2;
  for (; i < args.size() && args[i] != "*"; ++i) {
    Result<bool> is_trim = TakeTrimOption(ctx, args, &i, &options.trim);
    if (!is_trim.ok()) return is_trim.status();
    if (*is_trim) continue;
    if (ctx.Has(engine::kCurrentRedis)) {
      Result<bool> is_producer = TakeProducerOption(args, &i, &options);
      if (!is_producer.ok()) return is_producer.status();
      if (*is_producer) continue;
    }
    if (!EqualsIgnoreCase(args[i], "NOMKSTREAM")) break;
    options.no_make_stream = true;
  }
  if (i < args.size()) {
    Result<NewStreamId> id = ParseNewStreamId(args[i++]);
    if (!id.ok()) return id.status();
    options.id = *id;
  }
  // A master sends the ID that it generated.
  if (!options.producer.empty() && options.id.ms && !RulesOf(ctx.txn()).follows_source) {
    return errors::Custom(
        "ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs");
  }
  RETURN_IF_ERROR(CheckTrimOptions(options.trim, false));
  options.fields = args.subspan(i);
  if (options.fields.size() < 2 || options.fields.size() % 2 != 0) {
    return errors::WrongArity("xadd");
  }
  if (options.id.ms == 0u && options.id.seq == 0u) {
    return errors::Custom("ERR The ID specified in XADD must be greater than 0-0");
  }
  if (!options.producer.empty() && options.message_name.empty()) {
    options.message_name = types::MessageNameOf(options.fields);
  }
  return options;
}

Status IdTooSmall() {
  return errors::Custom(
      "ERR The ID specified in XADD is equal or smaller than the target stream top item");
}

// The id of a new entry behind `last`.
Result<StreamId> NextId(const NewStreamId& wanted, StreamId last, int64_t now_ms) {
  StreamId next = last;
  if (!wanted.ms) {
    const auto now = static_cast<uint64_t>(now_ms);
    if (now > last.ms) return StreamId{now, 0};
    CHECK(next.Increment());
    return next;
  }
  if (wanted.seq) {
    next = {*wanted.ms, *wanted.seq};
  } else if (*wanted.ms != last.ms) {
    next = {*wanted.ms, 0};
  } else if (next.seq == UINT64_MAX) {
    return IdTooSmall();
  } else {
    ++next.seq;
  }
  if (next <= last) return IdTooSmall();
  return next;
}

Status XAdd(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<AddOptions> options = ParseAdd(ctx, args);
  if (!options.ok()) return options.status();
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[1]);
  if (!stream.ok()) return stream.status();
  if (!stream->existed() && options->no_make_stream) {
    reply.Null();
    return Status::Ok();
  }
  if (!options->producer.empty() && !options->id.ms) {
    const std::optional<StreamId> known =
        types::Producers(*stream).Find(options->producer, options->message_name);
    // A master leaves "*" only in a duplicate, whose original may have expired here.
    if (known || RulesOf(ctx.txn()).follows_source) {
      types::RecordDuplicate(&*stream);
      known ? ReplyId(*known, reply) : reply.Null();
      return Status::Ok();
    }
  }
  if (stream->info().last_id == types::kMaxStreamId) {
    return errors::Custom(
        "ERR The stream has exhausted the last possible ID, unable to add more items");
  }
  Result<StreamId> id = NextId(options->id, stream->info().last_id, ctx.wall_ms());
  if (!id.ok()) return id.status();
  uint64_t bytes = 0;
  for (std::string_view field : options->fields) bytes += field.size();
  if (bytes > types::kMaxStreamEntryBytes) {
    return errors::Custom("ERR Elements are too large to be stored");
  }
  stream->Append(*id, options->fields);
  if (!options->producer.empty()) {
    types::RecordMessage(&*stream, {options->producer, options->message_name, *id});
  }
  const bool trimmed = Trim(&*stream, options->trim) > 0;
  stream->Save();
  Notify(ctx, engine::kNotifyStream, "xadd", args[1]);
  if (trimmed) Notify(ctx, engine::kNotifyStream, "xtrim", args[1]);
  ReplyId(*id, reply);
  return Status::Ok();
}

Status XTrim(WriteContext& ctx, Args args, resp::Writer& reply) {
  TrimOptions options;
  for (size_t i = 2; i < args.size(); ++i) {
    Result<bool> is_trim = TakeTrimOption(ctx, args, &i, &options);
    if (!is_trim.ok()) return is_trim.status();
    if (!*is_trim) return Status(Code::kSyntax);
  }
  RETURN_IF_ERROR(CheckTrimOptions(options, true));
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[1]);
  if (!stream.ok()) return stream.status();
  const uint64_t removed = Trim(&*stream, options);
  if (removed > 0) {
    stream->Save();
    Notify(ctx, engine::kNotifyStream, "xtrim", args[1]);
  }
  reply.Integer(static_cast<int64_t>(removed));
  return Status::Ok();
}

Status XDel(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[1]);
  if (!stream.ok()) return stream.status();
  if (!stream->existed()) {
    reply.Integer(0);
    return Status::Ok();
  }
  Result<std::vector<StreamId>> ids = ParseStreamIds(args.subspan(2));
  if (!ids.ok()) return ids.status();
  int64_t erased = 0;
  for (StreamId id : *ids) erased += stream->Erase(id);
  if (erased > 0) {
    stream->Save();
    Notify(ctx, engine::kNotifyStream, "xdel", args[1]);
  }
  reply.Integer(erased);
  return Status::Ok();
}

// XSETID's: id [ENTRIESADDED entries] [MAXDELETEDID id]
struct SetIdOptions {
  StreamId id;
  std::optional<uint64_t> entries_added;
  StreamId max_deleted;  // 0-0: stays as it is
};

Result<SetIdOptions> ParseSetId(Args args) {
  SetIdOptions options;
  Result<StreamId> id = ParseStreamId(args[2]);
  if (!id.ok()) return id.status();
  options.id = *id;
  for (size_t i = 3; i < args.size(); i += 2) {
    const bool more = i + 1 < args.size();
    if (EqualsIgnoreCase(args[i], "ENTRIESADDED") && more) {
      Result<int64_t> entries = ParseInteger(args[i + 1]);
      if (!entries.ok()) return entries.status();
      if (*entries < 0) return errors::Custom("ERR entries_added must be positive");
      options.entries_added = static_cast<uint64_t>(*entries);
    } else if (EqualsIgnoreCase(args[i], "MAXDELETEDID") && more) {
      Result<StreamId> deleted = ParseStreamId(args[i + 1]);
      if (!deleted.ok()) return deleted.status();
      options.max_deleted = *deleted;
      if (options.id < options.max_deleted) {
        return errors::Custom(
            "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
      }
    } else {
      return Status(Code::kSyntax);
    }
  }
  return options;
}

// Whether they fit to what the stream holds.
Status CheckSetId(const WritableStream& stream, const SetIdOptions& options) {
  if (options.id < stream.info().max_deleted_id) {
    return errors::Custom(
        "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id");
  }
  if (stream.size() == 0) return Status::Ok();
  if (options.id < stream.LastEntry()) {
    return errors::Custom(
        "ERR The ID specified in XSETID is smaller than the target stream top item");
  }
  if (options.entries_added && stream.size() > *options.entries_added) {
    return errors::Custom(
        "ERR The entries_added specified in XSETID is smaller than the target stream length");
  }
  return Status::Ok();
}

Status XSetId(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<SetIdOptions> options = ParseSetId(args);
  if (!options.ok()) return options.status();
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[1]);
  if (!stream.ok()) return stream.status();
  if (!stream->existed()) return Status(Code::kNoSuchKey);
  RETURN_IF_ERROR(CheckSetId(*stream, *options));
  stream->set_last_id(options->id);
  if (options->entries_added) stream->set_entries_added(*options->entries_added);
  if (options->max_deleted != StreamId()) stream->set_max_deleted_id(options->max_deleted);
  stream->Save();
  Notify(ctx, engine::kNotifyStream, "xsetid", args[1]);
  reply.Ok();
  return Status::Ok();
}

Status XLen(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<Stream> stream = Stream::Find(ctx.view(), ctx.db(), args[1]);
  if (!stream.ok() && stream.code() != Code::kNotFound) return stream.status();
  reply.Integer(stream.ok() ? static_cast<int64_t>(stream->size()) : 0);
  return Status::Ok();
}

constexpr Blocking kReadsStreams{
    .waits_for = types::Type::kStream, .takes = false, .pins_ids = true};
constexpr Blocking kReadsAsGroup{
    .waits_for = types::Type::kStream, .takes = false, .needs_key = true};

constexpr RowMaker Row{kAclStream, "stream"};

// The keys stand behind a word, so first, last and step say nothing.
template <int kSearchFrom>
constexpr CommandSpec ReadRow(Signature signature, int arity, uint32_t flags, Handler handler,
                              std::string_view complexity, std::string_view summary) {
  return {signature,
          arity,
          flags | kBlocking | kMovableKeys,
          kAclStream,
          {},
          handler,
          "stream",
          "5.0.0",
          complexity,
          summary,
          {},
          {KeysBehind("STREAMS", kSearchFrom, -1, 2, KeyAccess::kRO, kKeyAccess), {}},
          [](Args args) { return FindStreamKeys(args, kSearchFrom); }};
}

constexpr CommandSpec HelpRow() {
  return Row("help", 2, kLoading | kStale, WriteHelp, {}, "5.0.0", "O(1)",
             "Lists the subcommands with their syntax.");
}

constexpr CommandSpec Container(Signature signature, std::string_view summary,
                                std::span<const CommandSpec> subcommands) {
  return {signature, -2,          0, 0, {}, {}, "stream", "5.0.0", "Depends on the subcommand.",
          summary,   subcommands, {}};
}

constexpr KeySpec kUpdateSecond{kSecond, KeyAccess::kRW, kKeyUpdate};
constexpr KeySpec kRemoveSecond{kSecond, KeyAccess::kRW, kKeyDelete};

constexpr CommandSpec kInfoSubcommands[] = {
    Row("consumers key group", 4, kReadonly, XInfoConsumers, kReadsSecond, "5.0.0",
        "O(N) in the consumers of the group.",
        "Lists a group's consumers with their pending counts and idle times.")
        .Tips("nondeterministic_output"),
    Row("groups key", 3, kReadonly, XInfoGroups, kReadsSecond, "5.0.0",
        "O(N) in the groups of the stream.",
        "Lists a stream's groups with their read positions and lag."),
    HelpRow(),
    Row("stream key [full-block(FULL [COUNT count])]", -3, kReadonly, XInfoStream, kReadsSecond,
        "5.0.0", "O(1); FULL: O(N) in what it lists.",
        "Reports a stream's length and IDs; FULL adds its entries, groups and consumers."),
};

constexpr CommandSpec kGroupSubcommands[] = {
    Row("create key group id-selector(id|$:new-id) [MKSTREAM] [ENTRIESREAD entriesread]", -5,
        kWrite | kDenyOom, XGroupCreate, kInsertsSecond, "5.0.0",
        "O(1); the first group of a small stream costs its entries.",
        "Adds a consumer group that reads after the given ID; MKSTREAM creates a missing stream.")
        .Sends(StandbyForm::kElements),
    Row("createconsumer key group consumer", 5, kWrite | kDenyOom, XGroupCreateConsumer,
        kInsertsSecond, "6.2.0", "O(1)", "Adds a named consumer to an existing group.")
        .Sends(StandbyForm::kUnchanged),
    Row("delconsumer key group consumer", 5, kWrite, XGroupDelConsumer, kRemoveSecond, "5.0.0",
        "O(N) in the pending entries of the consumer.",
        "Removes a consumer and discards its pending entries.")
        .Sends(StandbyForm::kUnchanged),
    Row("destroy key group", 4, kWrite, XGroupDestroy, kRemoveSecond, "5.0.0",
        "O(N) in the pending entries and consumers of the group.",
        "Removes a group with its consumers and pending entries.")
        .Sends(StandbyForm::kUnchanged),
    HelpRow(),
    Row("setid key group id-selector(id|$:new-id) [ENTRIESREAD entriesread]", -5, kWrite,
        XGroupSetId, kUpdateSecond, "5.0.0", "O(1)",
        "Moves a group's read position to the given ID.")
        .Sends(StandbyForm::kElements),
};

constexpr std::string_view kPerIdAndGroup =
    "O(1) for each id; with DELREF or ACKED, for each id and group.";

constexpr CommandSpec kTable[] = {
    Row("xadd key [NOMKSTREAM@6.2.0] [condition(KEEPREF|DELREF|ACKED)] [idmp(IDMPAUTO pid|IDMP "
        "idmp(pid iid))@8.6.0] [trim(strategy(MAXLEN|MINID@6.2.0) "
        "[operator(=:equal|~:approximately)] threshold [LIMIT count@6.2.0])] "
        "id-selector(*:auto-id|id) data(field value)...",
        -5, kWrite | kDenyOom | kFast, XAdd,
        {kFirst, KeyAccess::kRW, kKeyUpdate, "MAXLEN and MINID can delete existing entries"},
        "5.0.0", "O(1), and O(N) in the entries that it trims.", "Appends an entry to a stream.")
        .Tips("nondeterministic_output")
        .Sends(StandbyForm::kElements),
    Row("xlen key", 2, kReadonly | kFast, XLen, kLooks, "5.0.0", "O(1)",
        "Counts a stream's entries."),
    Row("xrange key start:string end:string [COUNT count]", -4, kReadonly | kLargeReply,
        Bind<XRange, false>(), kReads, "5.0.0", "O(N) in the entries returned.",
        "Reads the stream entries between two IDs, oldest first."),
    Row("xrevrange key end:string start:string [COUNT count]", -4, kReadonly | kLargeReply,
        Bind<XRange, true>(), kReads, "5.0.0", "O(N) in the entries returned.",
        "Reads the stream entries between two IDs, newest first."),
    ReadRow<1>("xread [COUNT count] [BLOCK milliseconds] STREAMS streams(key... id...)", -4,
               kReadonly | kLargeReply, XRead, "O(N) in the entries returned.",
               "Reads the entries after a given ID from each stream, optionally blocking until one "
               "arrives.")
        .Blocks(&kReadsStreams),
    ReadRow<4>("xreadgroup GROUP group-block(group consumer) [COUNT count] [BLOCK milliseconds] "
               "[CLAIM min-idle-time:integer] [NOACK] STREAMS streams(key... id...)",
               -7, kWrite, XReadGroup, "O(N) in the entries returned.",
               "Delivers new entries to a group's consumer, or rereads its unacknowledged ones.")
        .With(Trait::kCountsLookups)
        .Blocks(&kReadsAsGroup)
        .Sends(StandbyForm::kElements),
    Row("xdel key id...", -3, kWrite | kFast, XDel, kDeletes, "5.0.0", "O(1) for each id.",
        "Deletes stream entries by ID.")
        .Sends(StandbyForm::kElements),
    Row("xtrim key trim(strategy(MAXLEN|MINID@6.2.0) [operator(=:equal|~:approximately)] threshold "
        "[LIMIT count@6.2.0] [condition(KEEPREF|DELREF|ACKED)])",
        -4, kWrite, XTrim, kDeletes, "5.0.0", "O(N) in the entries deleted.",
        "Deletes the oldest entries of a stream.")
        .Tips("nondeterministic_output")
        .Sends(StandbyForm::kElements),
    Row("xsetid key last-id [ENTRIESADDED entries-added@7.0.0] [MAXDELETEDID max-deleted-id@7.0.0]",
        -3, kWrite | kDenyOom | kFast, XSetId, kUpdates, "5.0.0", "O(1)",
        "Overwrites the ID that a stream records as its latest.")
        .Sends(StandbyForm::kUnchanged),
    Container("xinfo", "Inspects a stream, its groups or their consumers.", kInfoSubcommands),
    Container("xgroup", "Changes the groups of a stream or their consumers.", kGroupSubcommands),
    Row("xack key group id...", -4, kWrite | kFast, XAck, kUpdates, "5.0.0", "O(1) for each id.",
        "Acknowledges entries, removing them from a group's pending list.")
        .With(Trait::kCountsLookups)
        .Sends(StandbyForm::kElements),
    Row("xpending key group [filters([IDLE min-idle-time:integer@6.2.0] start:string end:string "
        "count [consumer])]",
        -3, kReadonly, XPending, kReads, "5.0.0",
        "O(N) in the entries returned, or in the consumers of the group.",
        "Returns the pending entries of a group, or a summary of them.")
        .Tips("nondeterministic_output"),
    Row("xclaim key group consumer min-idle-time id... [IDLE ms] [TIME unix-time-milliseconds] "
        "[RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]",
        -6, kWrite | kFast, XClaim, kUpdates, "5.0.0", "O(1) for each id.",
        "Reassigns the given pending entries to a consumer.")
        .With(Trait::kCountsLookups)
        .Tips("nondeterministic_output")
        .Sends(StandbyForm::kElements),
    Row("xautoclaim key group consumer min-idle-time start:string [COUNT count] [JUSTID]", -6,
        kWrite | kFast, XAutoClaim, kDeletes, "6.2.0", "O(COUNT)",
        "Scans a group's pending entries and reassigns those idle for long enough to a consumer.")
        .With(Trait::kCountsLookups, Trait::kTakesCount)
        .Tips("nondeterministic_output")
        .Sends(StandbyForm::kElements),
    Row("xdelex key [condition(KEEPREF|DELREF|ACKED)] IDS ids(numids:integer id...)", -5,
        kWrite | kFast, XDelEx, kDeletes, "8.2.0", kPerIdAndGroup,
        "Deletes entries, with a policy for those that groups reference.")
        .Since(engine::kCurrentRedis)
        .Sends(StandbyForm::kElements),
    Row("xackdel key group [condition(KEEPREF|DELREF|ACKED)] IDS ids(numids:integer id...)", -6,
        kWrite | kFast, XAckDel, {kFirst, KeyAccess::kRW, kKeyUpdate | kKeyDelete}, "8.2.0",
        kPerIdAndGroup, "Acknowledges entries and deletes them.")
        .With(Trait::kCountsLookups)
        .Since(engine::kCurrentRedis)
        .Sends(StandbyForm::kElements),
    Row("xnack key group mode(SILENT|FAIL|FATAL) IDS ids(numids:integer id...) [RETRYCOUNT count] "
        "[FORCE]",
        -7, kWrite | kFast, XNack, kUpdates, "8.8.0", "O(1) for each id.",
        "Releases pending entries, so that any consumer can claim them at once.")
        .Since(engine::kCurrentRedis)
        .Sends(StandbyForm::kRelease),
    Row("xcfgset key [IDMP-DURATION idmp-duration:integer] [IDMP-MAXSIZE idmp-maxsize:integer]", -2,
        kWrite | kFast, XCfgSet, kUpdates, "8.6.0", "O(1)",
        "Sets how many idempotent IDs a stream remembers, and for how long.")
        .Since(engine::kCurrentRedis)
        .Sends(StandbyForm::kProducers),
    Row("xidmprecord key pid iid stream-id", 5, kWrite | kDenyOom | kFast, XIdmpRecord, kUpdates,
        "8.6.2", "O(1)", "Records the idempotent ID of an existing entry.")
        .Since(engine::kCurrentRedis)
        .Sends(StandbyForm::kProducers),
};

}  // namespace

std::span<const CommandSpec> StreamCommands() { return kTable; }

}  // namespace metastore::commands
