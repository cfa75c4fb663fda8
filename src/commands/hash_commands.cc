// The hash group. Arguments and the key are looked at in Redis's order, because a client sees only
// the first of several mistakes.
#include <optional>
#include <string>
#include <vector>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/core/collections.h"
#include "commands/core/errors.h"
#include "commands/core/expire_time.h"
#include "commands/core/integers.h"
#include "commands/core/notify.h"
#include "commands/core/rows.h"
#include "commands/hash_arguments.h"
#include "types/core/expiry_counts.h"
#include "types/core/numbers.h"
#include "types/hash.h"

namespace metastore::commands {
namespace {

using types::Hash;
using types::WritableHash;

// The hash, nothing where the key is absent, or the error.
Result<std::optional<Hash>> Find(ReadContext& ctx, std::string_view key) {
  return IfPresent(Hash::Find(ctx.view(), ctx.db(), key, ctx.encoding_limits()));
}

// The fields that a command has changed. Their names are kept only for subkey notifications.
class ChangedFields {
 public:
  explicit ChangedFields(WriteContext& ctx)
      : ctx_(ctx), keeps_names_(ctx.events().Notifies(engine::kNotifySubkeys)) {}

  void Add(std::string_view field) {
    ++count_;
    if (keeps_names_) [[unlikely]]
      names_.push_back(field);
  }
  uint64_t count() const { return count_; }

  // Also sends "del" if the key was deleted with its last field.
  void Notify(std::string_view event, std::string_view key) {
    ctx_.events().NotifyFields(event, ctx_.db(), key, names_);
    NotifyIfDeleted(ctx_, key);
  }

 private:
  WriteContext& ctx_;
  const bool keeps_names_;
  uint64_t count_ = 0;
  std::vector<std::string_view> names_;
};

Status SetFields(WriteContext& ctx, Args args, std::string_view command, int64_t* added) {
  if (args.size() % 2 != 0) return errors::WrongArity(command);
  Result<WritableHash> hash = WritableHash::Open(ctx.txn(), ctx.db(), args[1]);
  if (!hash.ok()) return hash.status();
  for (size_t i = 2; i < args.size(); i += 2) *added += hash->Set(args[i], args[i + 1]) ? 1 : 0;
  hash->Save();
  ctx.events().NotifyFields("hset", ctx.db(), args[1], args.subspan(2), /*width=*/2);
  return Status::Ok();
}

Status HSet(WriteContext& ctx, Args args, resp::Writer& reply) {
  int64_t added = 0;
  RETURN_IF_ERROR(SetFields(ctx, args, "hset", &added));
  reply.Integer(added);
  return Status::Ok();
}

Status HMSet(WriteContext& ctx, Args args, resp::Writer& reply) {
  int64_t added = 0;
  RETURN_IF_ERROR(SetFields(ctx, args, "hmset", &added));
  reply.Ok();
  return Status::Ok();
}

Status HSetNx(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableHash> hash = WritableHash::Open(ctx.txn(), ctx.db(), args[1]);
  if (!hash.ok()) return hash.status();
  const bool set = !hash->Contains(args[2]);
  if (set) {
    hash->Set(args[2], args[3]);
    hash->Save();
    ctx.events().NotifyFields("hset", ctx.db(), args[1], args.subspan(2, 1));
  }
  reply.Integer(set ? 1 : 0);
  return Status::Ok();
}

Status HGet(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<std::optional<Hash>> hash = Find(ctx, args[1]);
  if (!hash.ok()) return hash.status();
  std::string value;
  if (*hash && (*hash)->Get(args[2], &value)) {
    reply.Bulk(value);
  } else {
    reply.Null();
  }
  return Status::Ok();
}

Status HMGet(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<std::optional<Hash>> hash = Find(ctx, args[1]);
  if (!hash.ok()) return hash.status();
  reply.Array(args.size() - 2);
  std::string value;
  for (std::string_view field : args.subspan(2)) {
    if (*hash && (*hash)->Get(field, &value)) {
      reply.Bulk(value);
    } else {
      reply.Null();
    }
  }
  return Status::Ok();
}

// How many fields a walk over the hash shows, where that is known without it.
std::optional<size_t> ShownFields(const std::optional<Hash>& hash) {
  if (!hash) return 0;
  if (hash->HasExpiredFields()) return std::nullopt;
  return hash->size();
}

types::NeedsValue NeedsValues(bool values) {
  return values ? types::NeedsValue() : types::NoValues;
}

// HGETALL, HKEYS and HVALS.
Status ReplyAll(ReadContext& ctx, Args args, bool fields, bool values, resp::Writer& reply) {
  Result<std::optional<Hash>> hash = Find(ctx, args[1]);
  if (!hash.ok()) return hash.status();
  const auto aggregate = fields && values ? resp::Aggregate::kMap : resp::Aggregate::kArray;
  WriteCounted(reply, aggregate, ShownFields(*hash), [&] {
    size_t count = 0;
    if (!*hash) return count;
    const auto show = [&](std::string_view field, std::string_view value) {
      if (fields) reply.Bulk(field);
      if (values) reply.Bulk(value);
      return ++count > 0;
    };
    (*hash)->ForEach(show, NeedsValues(values));
    return count;
  });
  return Status::Ok();
}

Status HLen(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<std::optional<Hash>> hash = Find(ctx, args[1]);
  if (!hash.ok()) return hash.status();
  reply.Integer(*hash ? static_cast<int64_t>((*hash)->size()) : 0);
  return Status::Ok();
}

Status HStrLen(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<std::optional<Hash>> hash = Find(ctx, args[1]);
  if (!hash.ok()) return hash.status();
  reply.Integer(*hash ? static_cast<int64_t>((*hash)->ValueSize(args[2]).value_or(0)) : 0);
  return Status::Ok();
}

Status HExists(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<std::optional<Hash>> hash = Find(ctx, args[1]);
  if (!hash.ok()) return hash.status();
  reply.Integer(*hash && (*hash)->ValueSize(args[2]).has_value() ? 1 : 0);
  return Status::Ok();
}

// Returns whether the field exists.
bool ReplyField(const WritableHash& hash, std::string_view field, resp::Writer& reply) {
  std::string value;
  const bool exists = hash.Get(field, &value);
  exists ? reply.Bulk(value) : reply.Null();
  return exists;
}

// Deletes the expired ones among the fields that a command names, each followed by `width` - 1
// other arguments, so that the key goes with its last field. True: the hash was saved, and the
// command must start again.
bool DeleteNamedExpired(WriteContext& ctx, std::string_view key, WritableHash& hash, Args fields,
                        size_t width = 1) {
  if (!ctx.Has(engine::kBoundedWork) || !ctx.txn().Expired(hash.field_deadline_ms())) return false;
  ChangedFields expired(ctx);
  for (size_t i = 0; i < fields.size(); i += width) {
    std::optional<int64_t> deadline_ms;
    if (hash.GetDeadline(fields[i], &deadline_ms) || !deadline_ms) continue;
    hash.Erase(fields[i]);
    expired.Add(fields[i]);
  }
  if (expired.count() == 0) return false;
  types::CountExpired(ctx.txn(), {.fields = expired.count()});
  hash.Save();
  expired.Notify("hexpired", key);
  return true;
}

Status HGetDel(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableHash> hash = WritableHash::Open(ctx.txn(), ctx.db(), args[1]);
  if (!hash.ok()) return hash.status();
  const Result<Args> fields = ParseFields(args);
  if (!fields.ok()) return fields.status();
  if (DeleteNamedExpired(ctx, args[1], *hash, *fields)) return HGetDel(ctx, args, reply);
  ChangedFields changed(ctx);
  reply.Array(fields->size());
  for (std::string_view field : *fields) {
    if (ReplyField(*hash, field, reply) && hash->Erase(field)) changed.Add(field);
  }
  if (changed.count() > 0) {
    hash->Save();
    changed.Notify("hdel", args[1]);
  }
  return Status::Ok();
}

Status HDel(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableHash> hash = WritableHash::Open(ctx.txn(), ctx.db(), args[1]);
  if (!hash.ok()) return hash.status();
  const uint64_t size = hash->size();
  int64_t erased = 0;
  ChangedFields removed(ctx);
  for (std::string_view field : args.subspan(2)) {
    erased += hash->Erase(field) ? 1 : 0;
    if (hash->size() + removed.count() != size) removed.Add(field);
  }
  // Fields that had expired are gone without being counted.
  if (removed.count() > 0) {
    const uint64_t expired = removed.count() - static_cast<uint64_t>(erased);
    if (expired > 0) types::CountExpired(ctx.txn(), {.fields = expired});
    hash->Save();
    removed.Notify(erased > 0 ? "hdel" : "hexpired", args[1]);
  }
  reply.Integer(erased);
  return Status::Ok();
}

Status HIncrBy(WriteContext& ctx, Args args, resp::Writer& reply) {
  int64_t delta;
  if (!ParseInt64(args[3], &delta)) return Status(Code::kNotInteger);
  Result<int64_t> value = types::IncrementField(ctx.txn(), ctx.db(), args[1], args[2], delta);
  if (value.code() == Code::kNotInteger) return errors::Custom("ERR hash value is not an integer");
  if (!value.ok()) return value.status();
  ctx.events().NotifyFields("hincrby", ctx.db(), args[1], args.subspan(2, 1));
  reply.Integer(*value);
  return Status::Ok();
}

Status HIncrByFloat(WriteContext& ctx, Args args, resp::Writer& reply) {
  const std::optional<Float80> delta = types::ParseFloat(args[3], ctx.txn().machine_version());
  if (!delta) return Status(Code::kNotFloat);
  if (!delta->IsFinite()) return errors::Custom("ERR value is NaN or Infinity");
  Result<std::string> value =
      types::IncrementFieldByFloat(ctx.txn(), ctx.db(), args[1], args[2], *delta);
  if (value.code() == Code::kNotFloat) return errors::Custom("ERR hash value is not a float");
  if (!value.ok()) return value.status();
  ctx.events().NotifyFields("hincrbyfloat", ctx.db(), args[1], args.subspan(2, 1));
  reply.Bulk(*value);
  return Status::Ok();
}

Status OneRandomField(ReadContext& ctx, std::string_view key, resp::Writer& reply) {
  Result<std::optional<Hash>> hash = Find(ctx, key);
  if (!hash.ok()) return hash.status();
  bool drawn = false;
  if (*hash) {
    (*hash)->PickAny(1, false, ctx.random(), [&](std::string_view field, std::string_view) {
      reply.Bulk(field);
      return drawn = true;
    });
  }
  if (!drawn) reply.Null();
  return Status::Ok();
}

Status HRandField(ReadContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() == 2) return OneRandomField(ctx, args[1], reply);
  const Result<RandomDraw> draw = ParseRandomDraw(args, "WITHVALUES");
  if (!draw.ok()) return draw.status();
  Result<std::optional<Hash>> hash = Find(ctx, args[1]);
  if (!hash.ok()) return hash.status();
  const auto pick = [&](uint64_t count, bool distinct, const auto& show) {
    distinct ? (*hash)->PickDistinct(count, ctx.random(), show, NeedsValues(draw->with_values))
             : (*hash)->PickAny(count, draw->with_values, ctx.random(), show);
  };
  return ReplyRandomDraw<std::string_view>(ctx, *draw, hash->has_value(), "fields", reply, pick);
}

Status HScan(ReadContext& ctx, Args args, resp::Writer& reply) {
  const auto scan = [&](const Hash& hash, uint64_t cursor, ScanOptions& options, ScanPage& page) {
    const bool whole =
        IsScannedWhole(ctx, types::HashEncoding(hash.header(), ctx.encoding_limits()));
    const auto hold = [&](std::string_view field, std::string_view value) {
      if (!options.Match(ctx.view(), field)) return true;
      page.Hold(field);
      if (!options.novalues) page.Hold(value);
      return true;
    };
    const auto needs = [&](std::string_view field) {
      return !options.novalues && options.Match(ctx.view(), field);
    };
    return whole ? hash.Scan(0, UINT64_MAX, hold, needs)
                 : hash.Scan(cursor, options.count, hold, needs);
  };
  return ScanCollection(ctx, args, ScanExtra::kNovalues, Find, scan, reply);
}

constexpr int64_t kNoField = static_cast<int64_t>(types::FieldExpiry::kNoField);
constexpr int64_t kNoDeadline = -1;

void ReplyNoFields(size_t count, resp::Writer& reply) {
  reply.Array(count);
  for (; count > 0; --count) reply.Integer(kNoField);
}

std::string_view ExpiryEvent(WriteContext& ctx, std::optional<int64_t> deadline_ms) {
  if (!deadline_ms) return "hpersist";
  return ctx.txn().Expired(deadline_ms) ? "hdel" : "hexpire";
}

Status ExpireFields(WriteContext& ctx, Args args, ExpireUnit unit, std::string_view command,
                    resp::Writer& reply) {
  Result<WritableHash> hash = WritableHash::Open(ctx.txn(), ctx.db(), args[1]);
  if (!hash.ok()) return hash.status();
  const Result<ExpireFieldsOptions> options = ParseExpireFields(args, unit, ctx.txn(), command);
  if (!options.ok()) return options.status();
  if (DeleteNamedExpired(ctx, args[1], *hash, options->fields)) {
    return ExpireFields(ctx, args, unit, command, reply);
  }
  if (hash->size() == 0) {
    ReplyNoFields(options->fields.size(), reply);
    return Status::Ok();
  }
  ChangedFields changed(ctx);
  reply.Array(options->fields.size());
  for (std::string_view field : options->fields) {
    const types::FieldExpiry outcome =
        hash->Expire(field, options->deadline_ms, options->condition);
    if (outcome == types::FieldExpiry::kSet || outcome == types::FieldExpiry::kDeleted) {
      changed.Add(field);
    }
    reply.Integer(static_cast<int64_t>(outcome));
  }
  if (changed.count() > 0) {
    hash->Save();
    changed.Notify(ExpiryEvent(ctx, options->deadline_ms), args[1]);
  }
  return Status::Ok();
}

Status ShowDeadlines(ReadContext& ctx, Args args, ExpireUnit unit, resp::Writer& reply) {
  Result<std::optional<Hash>> hash = Find(ctx, args[1]);
  if (!hash.ok()) return hash.status();
  Result<Args> fields = ParseFields(args);
  if (!fields.ok()) return fields.status();
  if (!*hash) {
    ReplyNoFields(fields->size(), reply);
    return Status::Ok();
  }
  reply.Array(fields->size());
  for (std::string_view field : *fields) {
    std::optional<int64_t> deadline_ms;
    if (!(*hash)->GetDeadline(field, &deadline_ms)) {
      reply.Integer(kNoField);
    } else if (!deadline_ms) {
      reply.Integer(kNoDeadline);
    } else {
      // Seconds are rounded up.
      const int64_t time_ms = ShownExpiryMs(*deadline_ms, unit, ctx.view());
      reply.Integer(unit.seconds ? (time_ms + 999) / 1000 : time_ms);
    }
  }
  return Status::Ok();
}

Status HPersist(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableHash> hash = WritableHash::Open(ctx.txn(), ctx.db(), args[1]);
  if (!hash.ok()) return hash.status();
  Result<Args> fields = ParseFields(args);
  if (!fields.ok()) return fields.status();
  if (DeleteNamedExpired(ctx, args[1], *hash, *fields)) return HPersist(ctx, args, reply);
  ChangedFields changed(ctx);
  reply.Array(fields->size());
  for (std::string_view field : *fields) {
    std::optional<int64_t> deadline_ms;
    if (!hash->GetDeadline(field, &deadline_ms)) {
      reply.Integer(kNoField);
    } else if (!deadline_ms) {
      reply.Integer(kNoDeadline);
    } else {
      hash->Persist(field);
      changed.Add(field);
      reply.Integer(1);
    }
  }
  if (changed.count() > 0) {
    hash->Save();
    changed.Notify("hpersist", args[1]);
  }
  return Status::Ok();
}

Status HGetEx(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableHash> hash = WritableHash::Open(ctx.txn(), ctx.db(), args[1]);
  if (!hash.ok()) return hash.status();
  const Result<FieldOptions> options = ParseGetFields(args, ctx.txn());
  if (!options.ok()) return options.status();
  if (DeleteNamedExpired(ctx, args[1], *hash, options->fields)) return HGetEx(ctx, args, reply);
  ChangedFields changed(ctx);
  reply.Array(options->fields.size());
  for (std::string_view field : options->fields) {
    if (!ReplyField(*hash, field, reply) || options->keep_deadline) continue;
    if (options->deadline_ms) {
      hash->Expire(field, *options->deadline_ms, types::FieldExpiryCondition::kAlways);
      changed.Add(field);
    } else if (std::optional<int64_t> old; hash->GetDeadline(field, &old) && old) {
      hash->Persist(field);
      changed.Add(field);
    }
  }
  if (changed.count() > 0) {
    hash->Save();
    changed.Notify(ExpiryEvent(ctx, options->deadline_ms), args[1]);
  }
  return Status::Ok();
}

bool ConditionsHold(const WritableHash& hash, const FieldOptions& options) {
  if (options.key_must_exist && *options.key_must_exist != (hash.size() > 0)) return false;
  if (!options.fields_must_exist) return true;
  for (size_t i = 0; i < options.fields.size(); i += 2) {
    if (hash.Contains(options.fields[i]) != *options.fields_must_exist) return false;
  }
  return true;
}

Status HSetEx(WriteContext& ctx, Args args, resp::Writer& reply) {
  const Result<FieldOptions> options = ParseSetFields(args, ctx.txn());
  if (!options.ok()) return options.status();
  Result<WritableHash> hash = WritableHash::Open(ctx.txn(), ctx.db(), args[1]);
  if (!hash.ok()) return hash.status();
  if (DeleteNamedExpired(ctx, args[1], *hash, options->fields, /*width=*/2)) {
    return HSetEx(ctx, args, reply);
  }
  const bool sets = ConditionsHold(*hash, *options);
  reply.Integer(sets);
  if (!sets) return Status::Ok();
  const bool existed = hash->size() > 0;
  const bool expired = ctx.txn().Expired(options->deadline_ms);
  for (size_t i = 0; i < options->fields.size(); i += 2) {
    const std::string_view field = options->fields[i], value = options->fields[i + 1];
    if (options->keep_deadline) {
      hash->SetValue(field, value);
    } else if (expired) {
      hash->Erase(field);
    } else {
      hash->Set(field, value, options->deadline_ms);
    }
  }
  hash->Save();
  if (expired) types::CountExpired(ctx.txn(), {.fields = options->fields.size() / 2});
  if (expired && !existed) ctx.events().NotifyNew(ctx.db(), args[1]);
  ctx.events().NotifyFields("hset", ctx.db(), args[1], options->fields, /*width=*/2);
  if (options->deadline_ms) {
    ctx.events().NotifyFields(ExpiryEvent(ctx, options->deadline_ms), ctx.db(), args[1],
                              options->fields, /*width=*/2);
    NotifyIfDeleted(ctx, args[1]);
  }
  return Status::Ok();
}

constexpr std::string_view kPerField = "O(N) in the number of fields given.";
constexpr std::string_view kWhole = "O(N) in the size of the hash.";

constexpr RowMaker Row{kAclHash, "hash"};

constexpr CommandSpec kTable[] = {
    Row("hset key data(field value)...", -4, kWrite | kDenyOom | kFast, HSet, kUpdates, "2.0.0",
        kPerField, "Sets fields of a hash and returns how many are new.")
        .Sends(StandbyForm::kUnchanged),
    Row("hsetnx key field value", 4, kWrite | kDenyOom | kFast, HSetNx, kInserts, "2.0.0", "O(1)",
        "Sets a hash field unless it already exists.")
        .Sends(StandbyForm::kElements),
    Row("hmset key data(field value)...", -4, kWrite | kDenyOom | kFast, HMSet, kUpdates, "2.0.0",
        kPerField, "Works like HSET, but replies OK.")
        .Sends(StandbyForm::kUnchanged),
    Row("hget key field", 3, kReadonly | kFast, HGet, kReads, "2.0.0", "O(1)",
        "Reads one hash field."),
    Row("hmget key field...", -3, kReadonly | kLargeReply | kFast, HMGet, kReads, "2.0.0",
        kPerField, "Reads several hash fields; a missing field gives null."),
    Row("hgetall key", 2, kReadonly | kLargeReply, Bind<ReplyAll, true, true>(), kReads, "2.0.0",
        kWhole, "Reads a whole hash as pairs of field and value.")
        .Tips("nondeterministic_output_order"),
    Row("hkeys key", 2, kReadonly | kLargeReply, Bind<ReplyAll, true, /*values=*/false>(), kReads,
        "2.0.0", kWhole, "Lists a hash's field names.")
        .Tips("nondeterministic_output_order"),
    Row("hvals key", 2, kReadonly | kLargeReply, Bind<ReplyAll, /*fields=*/false, true>(), kReads,
        "2.0.0", kWhole, "Lists a hash's values without their field names.")
        .Tips("nondeterministic_output_order"),
    Row("hlen key", 2, kReadonly | kFast, HLen, kLooks, "2.0.0", "O(1)", "Counts a hash's fields."),
    Row("hstrlen key field", 3, kReadonly | kFast, HStrLen, kLooks, "3.2.0", "O(1)",
        "Returns the size in bytes of a hash field's value."),
    Row("hexists key field", 3, kReadonly | kFast, HExists, kLooks, "2.0.0", "O(1)",
        "Returns 1 if a hash has the given field, otherwise 0."),
    Row("hdel key field...", -3, kWrite | kFast, HDel, kDeletes, "2.0.0", kPerField,
        "Deletes hash fields; deleting the last field deletes the key.")
        .Sends(StandbyForm::kUnchanged),
    Row("hgetdel key FIELDS fields(numfields field...)", -5, kWrite | kFast, HGetDel, kPops,
        "8.0.0", kPerField, "Reads hash fields and deletes them in the same step.")
        .Since(engine::kCurrentRedis)
        .Sends(StandbyForm::kElements),
    Row("hgetex key [expiration(EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT "
        "unix-time-milliseconds|PERSIST)] FIELDS fields(numfields field...)",
        -5, kWrite | kFast, HGetEx,
        {kFirst, KeyAccess::kRW, kKeyAccess | kKeyUpdate,
         "Counts as a write, since the options can set or remove an expiry time"},
        "8.0.0", kPerField, "Reads hash fields and sets or removes their TTL.")
        .Since(engine::kCurrentRedis)
        .Sends(StandbyForm::kElements),
    Row("hsetex key [key-condition(NX|XX)] [condition(FNX|FXX)] [expiration(EX seconds|PX "
        "milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL)] FIELDS "
        "fields(numfields data(field value)...)",
        -6, kWrite | kDenyOom | kFast, HSetEx, kUpdates, "8.0.0", kPerField,
        "Sets hash fields, with optional conditions and a TTL.")
        .Since(engine::kCurrentRedis)
        .Sends(StandbyForm::kElements),
    Row("hincrby key field increment", 4, kWrite | kDenyOom | kFast, HIncrBy, kChanges, "2.0.0",
        "O(1)", "Adds an integer to a hash field; a missing field counts as 0.")
        .Sends(StandbyForm::kElements),
    Row("hincrbyfloat key field increment:double", 4, kWrite | kDenyOom | kFast, HIncrByFloat,
        kChanges, "2.6.0", "O(1)",
        "Adds a floating-point number to a hash field; a missing field counts as 0.")
        .Sends(StandbyForm::kElements),
    Row("hrandfield key [options(count [WITHVALUES])]", -2, kReadonly | kLargeReply, HRandField,
        kReads, "6.2.0", "O(N) in the number of fields returned.",
        "Picks hash fields at random, optionally with their values.")
        .Tips("nondeterministic_output"),
    Row("hscan key cursor [MATCH pattern] [COUNT count] [NOVALUES]", -3, kReadonly, HScan, kReads,
        "2.8.0", "O(1) for every call, O(N) for a whole iteration.",
        "Reads a hash in batches, using a cursor.")
        .Tips("nondeterministic_output"),
    Row("hexpire key seconds [condition(NX|XX|GT|LT)] FIELDS fields(numfields field...)", -6,
        kWrite | kFast, Bind<ExpireFields, kSeconds, Name("hexpire")>(), kUpdates, "7.4.0",
        kPerField, "Sets the TTL of hash fields in seconds.")
        .Sends(StandbyForm::kElements),
    Row("hpexpire key milliseconds [condition(NX|XX|GT|LT)] FIELDS fields(numfields field...)", -6,
        kWrite | kFast, Bind<ExpireFields, kMilliseconds, Name("hpexpire")>(), kUpdates, "7.4.0",
        kPerField, "Sets the TTL of hash fields in milliseconds.")
        .Sends(StandbyForm::kElements),
    Row("hexpireat key unix-time-seconds [condition(NX|XX|GT|LT)] FIELDS fields(numfields "
        "field...)",
        -6, kWrite | kFast, Bind<ExpireFields, kUnixSeconds, Name("hexpireat")>(), kUpdates,
        "7.4.0", kPerField, "Makes hash fields expire at a Unix time in seconds.")
        .Sends(StandbyForm::kElements),
    Row("hpexpireat key unix-time-milliseconds [condition(NX|XX|GT|LT)] FIELDS fields(numfields "
        "field...)",
        -6, kWrite | kFast, Bind<ExpireFields, kUnixMilliseconds, Name("hpexpireat")>(), kUpdates,
        "7.4.0", kPerField, "Makes hash fields expire at a Unix time in milliseconds.")
        .Sends(StandbyForm::kElements),
    Row("httl key FIELDS fields(numfields field...)", -5, kReadonly | kFast,
        Bind<ShowDeadlines, kSeconds>(), kReads, "7.4.0", kPerField,
        "Returns the seconds until hash fields expire.")
        .Tips("nondeterministic_output"),
    Row("hpttl key FIELDS fields(numfields field...)", -5, kReadonly | kFast,
        Bind<ShowDeadlines, kMilliseconds>(), kReads, "7.4.0", kPerField,
        "Returns the milliseconds until hash fields expire.")
        .Tips("nondeterministic_output"),
    Row("hexpiretime key FIELDS fields(numfields field...)", -5, kReadonly | kFast,
        Bind<ShowDeadlines, kUnixSeconds>(), kReads, "7.4.0", kPerField,
        "Returns the Unix time in seconds at which hash fields expire."),
    Row("hpexpiretime key FIELDS fields(numfields field...)", -5, kReadonly | kFast,
        Bind<ShowDeadlines, kUnixMilliseconds>(), kReads, "7.4.0", kPerField,
        "Returns the Unix time in milliseconds at which fields expire."),
    Row("hpersist key FIELDS fields(numfields field...)", -5, kWrite | kFast, HPersist, kUpdates,
        "7.4.0", kPerField, "Removes the TTL of hash fields.")
        .Sends(StandbyForm::kElements)};

}  // namespace

std::span<const CommandSpec> HashCommands() { return kTable; }

}  // namespace metastore::commands
