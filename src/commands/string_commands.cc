// The string group. Options are checked in Redis's order, because a client sees only the first of
// several mistakes.
#include <optional>
#include <string>
#include <vector>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/expire_time.h"
#include "commands/core/notify.h"
#include "commands/core/rows.h"
#include "commands/string_handlers.h"
#include "types/core/expiry_counts.h"
#include "types/core/lookups.h"
#include "types/string.h"

namespace metastore::commands {
namespace {

static_assert(types::kMaxStringBytes == kMaxStringBytes);

using types::SetCondition;
using types::String;
using types::WritableKey;

// The value or null; an error for another type.
Status ReplyBulkOrNull(Result<String> found, resp::Writer& reply) {
  if (found.code() == Code::kNotFound) {
    reply.Null();
    return Status::Ok();
  }
  if (!found.ok()) return found.status();
  reply.Bulk(found->Read());
  return Status::Ok();
}

struct TimeOption {
  ExpireUnit unit;
  std::string_view text;
};

// EX, PX, EXAT or PXAT. The same one may come again, and the last counts; two different ones are a
// syntax error.
class TimeOptionParser {
 public:
  // True: args[*i] is one of them; *i moves to its number.
  bool Take(Args args, size_t* i) {
    const std::optional<ExpireUnit> unit = ExpireUnitOf(args[*i]);
    if (!unit || *i + 1 >= args.size() || (taken_ && taken_->unit != *unit)) return false;
    taken_ = TimeOption{*unit, args[++*i]};
    return true;
  }
  const std::optional<TimeOption>& taken() const { return taken_; }

 private:
  std::optional<TimeOption> taken_;
};

void NotifySet(WriteContext& ctx, std::string_view key, std::optional<int64_t> deadline_ms) {
  Notify(ctx, engine::kNotifyString, "set", key);
  if (deadline_ms) Notify(ctx, engine::kNotifyGeneric, "expire", key);
}

struct SetRequest : types::SetOptions {
  std::optional<Comparison> comparison;
  std::string_view operand;
};

// `args` are the options of SET or MSETEX. Only SET takes GET and comparisons.
Status ParseSetOptions(WriteContext& ctx, Args args, std::string_view command,
                       SetRequest* options) {
  const bool single = command == "set";
  TimeOptionParser time;
  for (size_t i = 0; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "NX") && options->condition != SetCondition::kIfPresent) {
      options->condition = SetCondition::kIfAbsent;
    } else if (EqualsIgnoreCase(args[i], "XX") && options->condition != SetCondition::kIfAbsent) {
      options->condition = SetCondition::kIfPresent;
    } else if (single && EqualsIgnoreCase(args[i], "GET")) {
      options->want_old = true;
    } else if (EqualsIgnoreCase(args[i], "KEEPTTL") && !time.taken()) {
      options->keep_deadline = true;
    } else if (options->keep_deadline || !time.Take(args, &i)) {
      const std::optional<Comparison> comparison = Comparison::Of(args[i]);
      const bool conflicts = options->condition != SetCondition::kAlways ||
                             (options->comparison && options->comparison != comparison);
      if (!comparison || conflicts || !single || i + 1 == args.size() ||
          !ctx.Has(engine::kCurrentRedis)) {
        return Status(Code::kSyntax);
      }
      options->comparison = comparison;
      options->operand = args[++i];
    }
  }
  if (time.taken()) {
    Result<int64_t> deadline =
        PositiveDeadline(time.taken()->text, time.taken()->unit, ctx.txn(), command);
    if (!deadline.ok()) return deadline.status();
    options->deadline_ms = *deadline;
  }
  return Status::Ok();
}

// A missing key differs from every value.
Result<bool> ComparisonHolds(WriteContext& ctx, std::string_view key, const SetRequest& options) {
  Result<String> old = String::Find(ctx.txn(), ctx.db(), key);
  if (old.code() == Code::kNotFound) return options.comparison->negated;
  if (options.condition == SetCondition::kIfAbsent) return false;
  if (!old.ok()) return old.status();
  return options.comparison->Holds(&*old, options.operand);
}

Status Set(WriteContext& ctx, Args args, resp::Writer& reply) {
  SetRequest options;
  if (args.size() > 3) RETURN_IF_ERROR(ParseSetOptions(ctx, args.subspan(3), "set", &options));
  const types::Lookups::Only counted(
      args.subspan(1, options.want_old || options.comparison ? 1 : 0));
  if (options.comparison) {
    const Result<bool> holds = ComparisonHolds(ctx, args[1], options);
    if (!holds.ok()) return holds.status();
    if (!*holds) {
      if (options.want_old) {
        return ReplyBulkOrNull(String::Find(ctx.txn(), ctx.db(), args[1]), reply);
      }
      reply.Null();
      return Status::Ok();
    }
  }
  const bool expired = ctx.txn().Expired(options.deadline_ms);
  const bool deletes = expired && ExistsForNotice(ctx, args[1]);
  Result<types::SetOutcome> outcome =
      types::SetString(ctx.txn(), ctx.db(), args[1], args[2], options);
  if (!outcome.ok()) return outcome.status();
  if (outcome->stored && !expired) NotifySet(ctx, args[1], options.deadline_ms);
  if (outcome->stored && expired) types::CountExpired(ctx.txn(), {.keys = 1});
  if (outcome->stored && deletes) Notify(ctx, engine::kNotifyGeneric, "del", args[1]);
  if (options.want_old ? outcome->old.has_value() : outcome->stored) {
    options.want_old ? reply.Bulk(*outcome->old) : reply.Ok();
  } else {
    reply.Null();
  }
  return Status::Ok();
}

Status SetNx(WriteContext& ctx, Args args, resp::Writer& reply) {
  types::SetOptions options;
  options.condition = SetCondition::kIfAbsent;
  Result<types::SetOutcome> outcome =
      types::SetString(ctx.txn(), ctx.db(), args[1], args[2], options);
  if (!outcome.ok()) return outcome.status();
  if (outcome->stored) NotifySet(ctx, args[1], std::nullopt);
  reply.Integer(outcome->stored ? 1 : 0);
  return Status::Ok();
}

Status SetWithTime(WriteContext& ctx, Args args, ExpireUnit unit, std::string_view command,
                   resp::Writer& reply) {
  Result<int64_t> deadline = PositiveDeadline(args[2], unit, ctx.txn(), command);
  if (!deadline.ok()) return deadline.status();
  types::PutString(ctx.txn(), ctx.db(), args[1], args[3], *deadline);
  NotifySet(ctx, args[1], *deadline);
  reply.Ok();
  return Status::Ok();
}

Status Get(ReadContext& ctx, Args args, resp::Writer& reply) {
  return ReplyBulkOrNull(String::Find(ctx.view(), ctx.db(), args[1]), reply);
}

Status GetEx(WriteContext& ctx, Args args, resp::Writer& reply) {
  bool persist = false;
  TimeOptionParser time;
  for (size_t i = 2; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "PERSIST") && !time.taken()) {
      persist = true;
    } else if (persist || !time.Take(args, &i)) {
      return Status(Code::kSyntax);
    }
  }
  WritableKey key(ctx.txn(), ctx.db(), args[1]);
  if (key.found() == nullptr) {
    reply.Null();
    return Status::Ok();
  }
  const types::Header header = key.found()->header();
  if (header.type != types::Type::kString) return Status(Code::kWrongType);
  std::optional<int64_t> deadline_ms = header.deadline_ms;
  if (persist) deadline_ms.reset();
  if (time.taken()) {
    Result<int64_t> deadline =
        PositiveDeadline(time.taken()->text, time.taken()->unit, ctx.txn(), "getex");
    if (!deadline.ok()) return deadline.status();
    deadline_ms = *deadline;
  }
  reply.Bulk(String(ctx.txn(), *key.found()).Read());
  if (time.taken() || deadline_ms != header.deadline_ms) {
    types::ChangeDeadline(&key, deadline_ms);
    const bool passed = ctx.txn().Expired(deadline_ms);
    Notify(ctx, engine::kNotifyGeneric,
           !deadline_ms ? "persist"
           : passed     ? "del"
                        : "expire",
           args[1]);
  }
  return Status::Ok();
}

Status GetDel(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<std::string> value = types::TakeString(ctx.txn(), ctx.db(), args[1]);
  if (value.code() == Code::kNotFound) {
    reply.Null();
    return Status::Ok();
  }
  if (!value.ok()) return value.status();
  Notify(ctx, engine::kNotifyGeneric, "del", args[1]);
  reply.Bulk(*value);
  return Status::Ok();
}

Status GetSet(WriteContext& ctx, Args args, resp::Writer& reply) {
  types::SetOptions options;
  options.want_old = true;
  Result<types::SetOutcome> outcome =
      types::SetString(ctx.txn(), ctx.db(), args[1], args[2], options);
  if (!outcome.ok()) return outcome.status();
  NotifySet(ctx, args[1], std::nullopt);
  outcome->old ? reply.Bulk(*outcome->old) : reply.Null();
  return Status::Ok();
}

Status MGet(ReadContext& ctx, Args args, resp::Writer& reply) {
  reply.Array(args.size() - 1);
  for (std::string_view key : args.subspan(1)) {
    Result<String> found = String::Find(ctx.view(), ctx.db(), key);
    found.ok() ? reply.Bulk(found->Read()) : reply.Null();
  }
  return Status::Ok();
}

// In order: of a key that comes twice the last value stays.
void SetPairs(WriteContext& ctx, Args args) {
  for (size_t i = 1; i < args.size(); i += 2) {
    types::PutString(ctx.txn(), ctx.db(), args[i], args[i + 1]);
    NotifySet(ctx, args[i], std::nullopt);
  }
}

Status MSet(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() % 2 == 0) return errors::WrongArity("mset");
  SetPairs(ctx, args);
  reply.Ok();
  return Status::Ok();
}

Status MSetNx(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() % 2 == 0) return errors::WrongArity("msetnx");
  bool absent = true;
  for (size_t i = 1; i < args.size() && absent; i += 2) {
    absent = WritableKey(ctx.txn(), ctx.db(), args[i]).found() == nullptr;
  }
  if (absent) SetPairs(ctx, args);
  reply.Integer(absent ? 1 : 0);
  return Status::Ok();
}

Status MSetEx(WriteContext& ctx, Args args, resp::Writer& reply) {
  int64_t count = 0;
  if (!ParseInt64(args[1], &count) || count < 1 || count > INT32_MAX) {
    return errors::Custom("ERR invalid numkeys value");
  }
  const size_t end = 2 + 2 * static_cast<size_t>(count);
  if (end > args.size()) return errors::Custom("ERR wrong number of key-value pairs");
  SetRequest options;
  RETURN_IF_ERROR(ParseSetOptions(ctx, args.subspan(end), "msetex", &options));
  const SetCondition condition = std::exchange(options.condition, SetCondition::kAlways);
  for (size_t i = 2; i < end && condition != SetCondition::kAlways; i += 2) {
    if (types::Exists(ctx.txn(), ctx.db(), args[i]) != (condition == SetCondition::kIfPresent)) {
      reply.Integer(0);
      return Status::Ok();
    }
  }
  for (size_t i = 2; i < end; i += 2) {
    CHECK(types::SetString(ctx.txn(), ctx.db(), args[i], args[i + 1], options).ok());
    if (options.deadline_ms) Notify(ctx, engine::kNotifyGeneric, "expire", args[i]);
    Notify(ctx, engine::kNotifyString, "set", args[i]);
    if (ctx.txn().Expired(options.deadline_ms)) {
      types::CountExpired(ctx.txn(), {.keys = 1});
      Notify(ctx, engine::kNotifyExpired, "expired", args[i]);
    }
  }
  reply.Integer(1);
  return Status::Ok();
}

Status Append(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<uint64_t> length = types::AppendString(ctx.txn(), ctx.db(), args[1], args[2]);
  if (!length.ok()) return length.status();
  Notify(ctx, engine::kNotifyString, "append", args[1]);
  reply.Integer(static_cast<int64_t>(*length));
  return Status::Ok();
}

Status StrLen(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<String> found = String::Find(ctx.view(), ctx.db(), args[1]);
  if (!found.ok() && found.code() != Code::kNotFound) return found.status();
  reply.Integer(found.ok() ? static_cast<int64_t>(found->size()) : 0);
  return Status::Ok();
}

Status SetRange(WriteContext& ctx, Args args, resp::Writer& reply) {
  int64_t offset;
  if (!ParseInt64(args[2], &offset)) return Status(Code::kNotInteger);
  if (offset < 0) return Status(Code::kOffsetRange);
  Result<uint64_t> length =
      types::OverwriteString(ctx.txn(), ctx.db(), args[1], static_cast<uint64_t>(offset), args[3]);
  if (!length.ok()) return length.status();
  if (!args[3].empty()) Notify(ctx, engine::kNotifyString, "setrange", args[1]);
  reply.Integer(static_cast<int64_t>(*length));
  return Status::Ok();
}

Status GetRange(ReadContext& ctx, Args args, resp::Writer& reply) {
  int64_t start;
  int64_t end;
  if (!ParseInt64(args[2], &start) || !ParseInt64(args[3], &end)) {
    return Status(Code::kNotInteger);
  }
  Result<String> found = String::Find(ctx.view(), ctx.db(), args[1]);
  if (!found.ok() && found.code() != Code::kNotFound) return found.status();
  reply.Bulk(found.ok() ? types::Substring(&*found, start, end) : "");
  return Status::Ok();
}

Status Increment(WriteContext& ctx, Args args, int64_t delta, resp::Writer& reply) {
  Result<int64_t> value = types::IncrementString(ctx.txn(), ctx.db(), args[1], delta);
  if (!value.ok()) return value.status();
  Notify(ctx, engine::kNotifyString, "incrby", args[1]);
  reply.Integer(*value);
  return Status::Ok();
}

Status IncrBy(WriteContext& ctx, Args args, resp::Writer& reply) {
  int64_t delta;
  if (!ParseInt64(args[2], &delta)) return Status(Code::kNotInteger);
  return Increment(ctx, args, delta, reply);
}

Status DecrBy(WriteContext& ctx, Args args, resp::Writer& reply) {
  int64_t delta;
  if (!ParseInt64(args[2], &delta)) return Status(Code::kNotInteger);
  if (delta == INT64_MIN) return errors::Custom("ERR decrement would overflow");
  return Increment(ctx, args, -delta, reply);
}

Status IncrByFloat(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<std::string> value = types::IncrementStringByFloat(ctx.txn(), ctx.db(), args[1], args[2]);
  if (!value.ok()) return value.status();
  Notify(ctx, engine::kNotifyString, "incrbyfloat", args[1]);
  reply.Bulk(*value);
  return Status::Ok();
}

struct LcsOptions {
  bool length = false;
  bool positions = false;
  bool with_match_length = false;
  int64_t min_match_length = 0;
};

Status ParseLcsOptions(Args args, LcsOptions* options) {
  for (size_t i = 3; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "IDX")) {
      options->positions = true;
    } else if (EqualsIgnoreCase(args[i], "LEN")) {
      options->length = true;
    } else if (EqualsIgnoreCase(args[i], "WITHMATCHLEN")) {
      options->with_match_length = true;
    } else if (EqualsIgnoreCase(args[i], "MINMATCHLEN") && i + 1 < args.size()) {
      if (!ParseInt64(args[++i], &options->min_match_length)) return Status(Code::kNotInteger);
    } else {
      return Status(Code::kSyntax);
    }
  }
  if (options->positions && options->length) {
    return errors::Custom("ERR If you want both the length and indexes, please just use IDX.");
  }
  return Status::Ok();
}

void ReplyCommonRuns(const types::CommonSubsequence& common, const LcsOptions& options,
                     resp::Writer& reply) {
  reply.Map(2);
  reply.Bulk("matches");
  const size_t position = reply.Position();
  size_t shown = 0;
  for (const types::CommonRun& run : common.runs) {
    if (int64_t{run.length()} < options.min_match_length) continue;
    ++shown;
    reply.Array(options.with_match_length ? 3 : 2);
    reply.Array(2);
    reply.Integer(run.a_start);
    reply.Integer(run.a_end);
    reply.Array(2);
    reply.Integer(run.b_start);
    reply.Integer(run.b_end);
    if (options.with_match_length) reply.Integer(run.length());
  }
  reply.ArrayAt(position, shown);
  reply.Bulk("len");
  reply.Integer(common.length);
}

Status Lcs(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<String> a = String::Find(ctx.view(), ctx.db(), args[1]);
  Result<String> b = String::Find(ctx.view(), ctx.db(), args[2]);
  if (a.code() == Code::kWrongType || b.code() == Code::kWrongType) {
    return errors::Custom("ERR The specified keys must contain string values");
  }
  LcsOptions options;
  RETURN_IF_ERROR(ParseLcsOptions(args, &options));
  Result<types::CommonSubsequence> common = types::LongestCommonSubsequence(
      a.ok() ? a->Read() : "", b.ok() ? b->Read() : "", options.length);
  if (!common.ok()) {
    return errors::Custom(
        "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len");
  }
  if (options.positions) {
    ReplyCommonRuns(*common, options, reply);
  } else if (options.length) {
    reply.Integer(common->length);
  } else {
    reply.Bulk(common->text);
  }
  return Status::Ok();
}

constexpr KeyRange kPairs{1, -1, 2};

constexpr std::string_view kRangeComplexity = "O(N) in the bytes returned.";
constexpr std::string_view kCompareComplexity = "O(N) in the length of the value.";
constexpr std::string_view kRewriteComplexity = "O(N) in the length of the new value.";

constexpr RowMaker Row{kAclString, "string"};

// SET reads the key where GET asks for the old value.
std::vector<KeyUse> FindSetKeys(Args args) {
  KeyAccess access = KeyAccess::kOW;
  for (std::string_view option : args.subspan(3)) {
    if (Comparison::Of(option)) access = KeyAccess::kRW;
    if (EqualsIgnoreCase(option, "GET")) return {{1, KeyAccess::kRW, kKeyAccess | kKeyUpdate}};
  }
  return {{1, access, kKeyUpdate}};
}

constexpr CommandSpec SetRow() {
  CommandSpec row =
      Row("set key value [condition(NX|XX|IFEQ ifeq-value@8.4.0|IFNE ifne-value@8.4.0|IFDEQ "
          "ifdeq-digest:integer@8.4.0|IFDNE ifdne-digest:integer@8.4.0)@2.6.12] [GET@6.2.0] "
          "[expiration(EX seconds@2.6.12|PX milliseconds@2.6.12|EXAT unix-time-seconds@6.2.0|PXAT "
          "unix-time-milliseconds@6.2.0|KEEPTTL@6.0.0)]",
          -3, kWrite | kDenyOom, Set,
          {kFirst, KeyAccess::kRW, kKeyAccess | kKeyUpdate | kKeyVariableFlags,
           "SET reads the old value only if GET is given"},
          "1.0.0", "O(1)",
          "Stores a string, replacing a value of any type, with optional conditions and a TTL.")
          .Sends(StandbyForm::kSet);
  row.find_keys = FindSetKeys;
  return row;
}

std::vector<KeyUse> FindDelExKeys(Args args) {
  for (std::string_view option : args.subspan(2)) {
    if (Comparison::Of(option)) return {{1, KeyAccess::kRW, kKeyDelete}};
  }
  return {{1, KeyAccess::kRM, kKeyDelete}};
}

constexpr CommandSpec DelExRow() {
  CommandSpec row =
      Row("delex key [condition(IFEQ ifeq-value|IFNE ifne-value|IFDEQ ifdeq-digest:integer|IFDNE "
          "ifdne-digest:integer)]",
          -2, kWrite | kFast, DelEx, {kFirst, KeyAccess::kRW, kKeyDelete | kKeyVariableFlags},
          "8.4.0", kCompareComplexity,
          "Deletes a key, optionally only if its value or digest meets a condition.");
  row.find_keys = FindDelExKeys;
  return row;
}

constexpr CommandSpec MSetExRow() {
  KeySpec keys = CountedKeys(1, KeyAccess::kOW, kKeyUpdate);
  keys.range.step = 2;
  return Row(
      "msetex numkeys data(key value)... [condition(NX|XX)] [expiration(EX seconds|PX "
      "milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL)]",
      -4, kWrite | kDenyOom | kMovableKeys, MSetEx, keys, "8.4.0", "O(N) in the number of keys.",
      "Stores several strings atomically, with an optional condition and TTL.");
}

constexpr CommandSpec kTable[] = {
    SetRow().With(Trait::kBrief),
    Row("get key", 2, kReadonly | kFast, Get, kReads, "1.0.0", "O(1)",
        "Reads a string; a missing key gives null."),
    Row("getex key [expiration(EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT "
        "unix-time-milliseconds|PERSIST)]",
        -2, kWrite | kFast, GetEx,
        {kFirst, KeyAccess::kRW, kKeyAccess | kKeyUpdate,
         "Counts as a write, since the options can set or remove an expiry time"},
        "6.2.0", "O(1)", "Reads a string and sets or removes its TTL.")
        .With(Trait::kCountsLookups)
        .Sends(StandbyForm::kDeadlines),
    Row("getdel key", 2, kWrite | kFast, GetDel, kPops, "6.2.0", "O(1)",
        "Reads a string and deletes its key in the same step.")
        .With(Trait::kCountsLookups),
    Row("getset key value", 3, kWrite | kDenyOom | kFast, GetSet, kChanges, "1.0.0", "O(1)",
        "Replaces a string and returns its previous value.")
        .With(Trait::kCountsLookups),
    Row("mget key...", -2, kReadonly | kLargeReply | kFast, MGet,
        {kAll, KeyAccess::kRO, kKeyAccess}, "1.0.0", "O(N) in the number of keys.",
        "Reads several strings from one consistent view.")
        .Tips("request_policy:multi_shard"),
    Row("mset data(key value)...", -3, kWrite | kDenyOom, MSet,
        {kPairs, KeyAccess::kOW, kKeyUpdate}, "1.0.1", "O(N) in the number of keys.",
        "Stores several strings atomically.")
        .Tips("request_policy:multi_shard response_policy:all_succeeded")
        .Sends(StandbyForm::kUnchanged),
    Row("msetnx data(key value)...", -3, kWrite | kDenyOom, MSetNx,
        {kPairs, KeyAccess::kOW, kKeyInsert}, "1.0.1", "O(N) in the number of keys.",
        "Stores several strings atomically, unless any of the keys exists."),
    Row("setnx key value", 3, kWrite | kDenyOom | kFast, SetNx,
        {kFirst, KeyAccess::kOW, kKeyInsert}, "1.0.0", "O(1)",
        "Stores a string unless the key exists."),
    Row("setex key seconds value", 4, kWrite | kDenyOom,
        Bind<SetWithTime, kSeconds, Name("setex")>(), kStores, "2.0.0", "O(1)",
        "Stores a string with a TTL in seconds.")
        .With(Trait::kBrief),
    Row("psetex key milliseconds value", 4, kWrite | kDenyOom,
        Bind<SetWithTime, kMilliseconds, Name("psetex")>(), kStores, "2.6.0", "O(1)",
        "Stores a string with a TTL in milliseconds.")
        .With(Trait::kBrief),
    Row("append key value", 3, kWrite | kDenyOom | kFast, Append, kInserts, "2.0.0",
        kRewriteComplexity, "Adds bytes to the end of a string and returns the new length.")
        .Sends(StandbyForm::kUnchanged),
    Row("strlen key", 2, kReadonly | kFast, StrLen, kLooks, "2.2.0", "O(1)",
        "Returns a string's size in bytes."),
    Row("setrange key offset value", 4, kWrite | kDenyOom, SetRange, kUpdates, "2.2.0",
        kRewriteComplexity,
        "Overwrites a string starting at an offset, padding any gap with zero bytes.")
        .Sends(StandbyForm::kUnchanged),
    Row("getrange key start end", 4, kReadonly, GetRange, kReads, "2.4.0", kRangeComplexity,
        "Reads the bytes of a string between two offsets."),
    Row("substr key start end", 4, kReadonly, GetRange, kReads, "1.0.0", kRangeComplexity,
        "Works like GETRANGE, of which it is the former name."),
    Row("incr key", 2, kWrite | kDenyOom | kFast, Bind<Increment, 1>(), kChanges, "1.0.0", "O(1)",
        "Adds 1 to an integer; a missing key counts as 0.")
        .Sends(StandbyForm::kUnchanged),
    Row("decr key", 2, kWrite | kDenyOom | kFast, Bind<Increment, -1>(), kChanges, "1.0.0", "O(1)",
        "Subtracts 1 from an integer; a missing key counts as 0.")
        .Sends(StandbyForm::kUnchanged),
    Row("incrby key increment", 3, kWrite | kDenyOom | kFast, IncrBy, kChanges, "1.0.0", "O(1)",
        "Adds a number to an integer; a missing key counts as 0.")
        .Sends(StandbyForm::kUnchanged),
    Row("decrby key decrement", 3, kWrite | kDenyOom | kFast, DecrBy, kChanges, "1.0.0", "O(1)",
        "Subtracts a number from an integer; a missing key counts as 0.")
        .Sends(StandbyForm::kUnchanged),
    Row("incrbyfloat key increment:double", 3, kWrite | kDenyOom | kFast, IncrByFloat, kChanges,
        "2.6.0", "O(1)",
        "Adds a floating-point number to a stored number; a missing key counts as 0."),
    MSetExRow()
        .Since(engine::kCurrentRedis)
        .Tips("request_policy:multi_shard response_policy:all_succeeded"),
    DelExRow().Since(engine::kCurrentRedis),
    Row("delifeq key value", 3, kWrite | kFast, DelIfEq, {kFirst, KeyAccess::kRM, kKeyDelete},
        "9.0.0", kCompareComplexity, "Deletes a string if it has the given value.")
        .Since(engine::kCurrentRedis),
    Row("digest key", 2, kReadonly | kFast, Digest, kReads, "8.4.0", kCompareComplexity,
        "Computes a string's XXH3 digest, for use with IFDEQ and IFDNE.")
        .Since(engine::kCurrentRedis),
    Row("increx key [increment(BYFLOAT float:double|BYINT integer:integer)] [SATURATE] [LBOUND "
        "lowerbound] [UBOUND upperbound] [expiration(EX seconds|PX milliseconds|EXAT "
        "unix-time-seconds|PXAT unix-time-milliseconds|PERSIST)] [ENX]",
        -2, kWrite | kDenyOom | kFast, IncrEx, kChanges, "8.8.0", "O(1)",
        "Adds to a stored number, with optional bounds and a TTL.")
        .Since(engine::kCurrentRedis),
    Row("lcs key1 key2 [LEN] [IDX] [MINMATCHLEN min-match-len] [WITHMATCHLEN]", -3, kReadonly, Lcs,
        {kFirstTwo, KeyAccess::kRO, kKeyAccess}, "7.0.0", "O(N*M) for strings of N and M bytes.",
        "Compares two strings and returns their longest common subsequence, or its length or "
        "positions.")
        .With(Trait::kComparesStrings)};

}  // namespace

std::span<const CommandSpec> StringCommands() { return kTable; }

}  // namespace metastore::commands
