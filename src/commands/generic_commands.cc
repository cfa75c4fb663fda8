// The generic group, and those of the server group that are about the keyspace. Options are
// checked in Redis's order, because a client sees only the first of several mistakes.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/expire_time.h"
#include "commands/core/glob_meter.h"
#include "commands/core/help.h"
#include "commands/core/integers.h"
#include "commands/core/key_scan.h"
#include "commands/core/notify.h"
#include "commands/core/rows.h"
#include "commands/core/scan_options.h"
#include "commands/slots/strict_rules.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/eviction_policy.h"
#include "types/core/key_uses.h"
#include "types/core/keyspace.h"
#include "types/core/keyspace_rows.h"
#include "types/inspect.h"
#include "types/string.h"

namespace metastore::commands {
namespace {

using types::Header;
using types::Record;
using types::WritableKey;

Status SameObject() { return errors::Custom("ERR source and destination objects are the same"); }
Status DatabaseOutOfRange() { return errors::Custom("ERR DB index is out of range"); }

bool IsDatabase(int number) { return number >= 0 && number < engine::kDatabases; }

Status Del(WriteContext& ctx, Args args, resp::Writer& reply) {
  int64_t deleted = 0;
  for (std::string_view name : args.subspan(1)) {
    WritableKey key(ctx.txn(), ctx.db(), name);
    if (key.found() == nullptr) continue;
    key.Delete();
    Notify(ctx, engine::kNotifyGeneric, "del", name);
    ++deleted;
  }
  reply.Integer(deleted);
  return Status::Ok();
}

// EXISTS and TOUCH: a key that is named twice counts twice. Nothing is kept about when a key was
// used last, so there is nothing to touch.
Status Touch(ReadContext& ctx, Args args, resp::Writer& reply) {
  reply.Integer(std::count_if(args.begin() + 1, args.end(), [&](std::string_view key) {
    return types::Find(ctx.view(), ctx.db(), key).has_value();
  }));
  return Status::Ok();
}

Status Exists(ReadContext& ctx, Args args, resp::Writer& reply) {
  reply.Integer(std::count_if(args.begin() + 1, args.end(), [&](std::string_view key) {
    return types::Exists(ctx.view(), ctx.db(), key);
  }));
  return Status::Ok();
}

Status Type(ReadContext& ctx, Args args, resp::Writer& reply) {
  std::optional<Record> record = types::Peek(ctx.view(), ctx.db(), args[1]);
  reply.SimpleString(record ? types::TypeName(record->header().type) : "none");
  return Status::Ok();
}

Status RenameUnless(WriteContext& ctx, Args args, bool keep_existing, resp::Writer& reply) {
  if (WritableKey(ctx.txn(), ctx.db(), args[1]).found() == nullptr) {
    return Status(Code::kNoSuchKey);
  }
  bool rename = args[1] != args[2];
  if (keep_existing && WritableKey(ctx.txn(), ctx.db(), args[2]).found() != nullptr) {
    rename = false;
  }
  if (rename) {
    types::Rename(ctx.txn(), ctx.db(), args[1], ctx.db(), args[2]);
    Notify(ctx, engine::kNotifyGeneric, "rename_from", args[1]);
    Notify(ctx, engine::kNotifyGeneric, "rename_to", args[2]);
  }
  keep_existing ? reply.Integer(rename ? 1 : 0) : reply.Ok();
  return Status::Ok();
}

Status Copy(WriteContext& ctx, Args args, resp::Writer& reply) {
  int to_db = ctx.db();
  bool replace = false;
  for (size_t i = 3; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "REPLACE")) {
      replace = true;
    } else if (EqualsIgnoreCase(args[i], "DB") && i + 1 < args.size()) {
      Result<int> number = ParseInt(args[++i]);
      if (!number.ok()) return number.status();
      if (!IsDatabase(*number)) return DatabaseOutOfRange();
      to_db = *number;
    } else {
      return Status(Code::kSyntax);
    }
  }
  if (to_db == ctx.db() && args[1] == args[2]) return SameObject();
  bool copy = WritableKey(ctx.txn(), ctx.db(), args[1]).found() != nullptr;
  if (!replace && WritableKey(ctx.txn(), to_db, args[2]).found() != nullptr) copy = false;
  if (copy) {
    types::Copy(ctx.txn(), ctx.db(), args[1], to_db, args[2]);
    ctx.events().Notify(engine::kNotifyGeneric, "copy_to", to_db, args[2]);
  }
  reply.Integer(copy ? 1 : 0);
  return Status::Ok();
}

Status Move(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<int> to_db = ParseInt(args[2]);
  if (!to_db.ok()) return to_db.status();
  if (!IsDatabase(*to_db)) return DatabaseOutOfRange();
  if (*to_db == ctx.db()) return SameObject();
  bool move = WritableKey(ctx.txn(), ctx.db(), args[1]).found() != nullptr &&
              WritableKey(ctx.txn(), *to_db, args[1]).found() == nullptr;
  if (move) {
    types::Rename(ctx.txn(), ctx.db(), args[1], *to_db, args[1]);
    Notify(ctx, engine::kNotifyGeneric, "move_from", args[1]);
    ctx.events().Notify(engine::kNotifyGeneric, "move_to", *to_db, args[1]);
  }
  reply.Integer(move ? 1 : 0);
  return Status::Ok();
}

struct ExpireConditions {
  bool nx = false, xx = false, gt = false, lt = false;

  // A key without a deadline lives forever, which is later than any deadline.
  bool Hold(std::optional<int64_t> current_ms, int64_t deadline_ms) const {
    if (nx && current_ms) return false;
    if (xx && !current_ms) return false;
    if (gt && (!current_ms || deadline_ms <= *current_ms)) return false;
    if (lt && current_ms && deadline_ms >= *current_ms) return false;
    return true;
  }
};

Status ParseExpireConditions(Args args, ExpireConditions* conditions) {
  for (std::string_view option : args.subspan(3)) {
    if (EqualsIgnoreCase(option, "NX")) {
      conditions->nx = true;
    } else if (EqualsIgnoreCase(option, "XX")) {
      conditions->xx = true;
    } else if (EqualsIgnoreCase(option, "GT")) {
      conditions->gt = true;
    } else if (EqualsIgnoreCase(option, "LT")) {
      conditions->lt = true;
    } else {
      return errors::Custom("ERR Unsupported option " + std::string(option));
    }
  }
  if (conditions->nx && (conditions->xx || conditions->gt || conditions->lt)) {
    return errors::Custom("ERR NX and XX, GT or LT options at the same time are not compatible");
  }
  if (conditions->gt && conditions->lt) {
    return errors::Custom("ERR GT and LT options at the same time are not compatible");
  }
  return Status::Ok();
}

Status SetExpiry(WriteContext& ctx, Args args, ExpireUnit unit, std::string_view command,
                 resp::Writer& reply) {
  ExpireConditions conditions;
  RETURN_IF_ERROR(ParseExpireConditions(args, &conditions));
  Result<int64_t> deadline_ms = AnyDeadline(args[2], unit, ctx.txn(), command);
  if (!deadline_ms.ok()) return deadline_ms.status();
  WritableKey key(ctx.txn(), ctx.db(), args[1]);
  bool set =
      key.found() != nullptr && conditions.Hold(key.found()->header().deadline_ms, *deadline_ms);
  if (set) {
    types::ChangeDeadline(&key, *deadline_ms);
    Notify(ctx, engine::kNotifyGeneric, ctx.txn().Expired(*deadline_ms) ? "del" : "expire",
           args[1]);
  }
  reply.Integer(set ? 1 : 0);
  return Status::Ok();
}

Status Persist(WriteContext& ctx, Args args, resp::Writer& reply) {
  WritableKey key(ctx.txn(), ctx.db(), args[1]);
  bool had_deadline = key.found() != nullptr && key.found()->header().deadline_ms.has_value();
  if (had_deadline) {
    types::ChangeDeadline(&key, std::nullopt);
    Notify(ctx, engine::kNotifyGeneric, "persist", args[1]);
  }
  reply.Integer(had_deadline ? 1 : 0);
  return Status::Ok();
}

Status ShowExpiry(ReadContext& ctx, Args args, ExpireUnit unit, resp::Writer& reply) {
  std::optional<Record> record = types::Peek(ctx.view(), ctx.db(), args[1]);
  if (!record || !record->header().deadline_ms) {
    reply.Integer(record ? -1 : -2);
    return Status::Ok();
  }
  int64_t time = ShownExpiryMs(*record->header().deadline_ms, unit, ctx.view());
  // Rounded to the nearest second.
  if (unit.seconds) time = time / 1000 + (time % 1000 >= 500 ? 1 : 0);
  reply.Integer(time);
  return Status::Ok();
}

// A script's result and steps must not change for older entries of the log.
types::KeyQuery QueryOf(ReadContext& ctx, std::string_view pattern) {
  types::KeyQuery query;
  if (pattern == "*") return query;
  query.matches = [&ctx, pattern](auto key) { return MatchScanned(ctx.view(), pattern, key); };
  if (const int slot = ctx.Has(engine::kLiveConversion) ? SlotOfPattern(pattern) : -1; slot >= 0) {
    query.first_slot = slot;
    query.end_slot = slot + 1;
  }
  return query;
}

Status Keys(ReadContext& ctx, Args args, resp::Writer& reply) {
  types::KeyQuery query = QueryOf(ctx, args[1]);
  const std::string prefix = LiteralPrefix(ctx, args[1]);
  if (!prefix.empty()) query.prefixes = {&prefix, 1};
  query.on_step = [&reply] { reply.Step(); };
  WriteCounted(reply, resp::Aggregate::kArray, [&] {
    size_t count = 0;
    types::QueryKeys(ctx.view(), ctx.db(), query, [&](std::string_view key, const Header&) {
      reply.Bulk(key);
      ++count;
      return true;
    });
    return count;
  });
  return Status::Ok();
}

Status Scan(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<uint64_t> cursor = ParseCursor(args[1]);
  if (!cursor.ok()) return cursor.status();
  Result<ScanOptions> options = ParseScanOptions(args.subspan(2), ScanExtra::kType);
  if (!options.ok()) return options.status();
  types::KeyQuery query = QueryOf(ctx, options->pattern.value_or("*"));
  query.cursors = types::ScanCursors::ForClients(ctx.view());
  query.cursor = *cursor;
  ScanPage page(ctx, &*options);
  page.Write(std::to_string(ScanKeyPage(ctx, *options, std::move(query), &page)), reply);
  return Status::Ok();
}

Status RandomKey(ReadContext& ctx, Args, resp::Writer& reply) {
  std::optional<std::string> key = types::RandomKey(ctx.view(), ctx.db(), ctx.random());
  key ? reply.Bulk(*key) : reply.Null();
  return Status::Ok();
}

Status DbSize(ReadContext& ctx, Args, resp::Writer& reply) {
  reply.Integer(types::DatabaseCounts(ctx.view(), ctx.db()).keys);
  return Status::Ok();
}

// ASYNC and SYNC mean the same here: the flush itself is O(1) and what is left goes in the
// background.
Status CheckFlushOptions(Args args) {
  if (args.size() == 1) return Status::Ok();
  if (args.size() == 2 &&
      (EqualsIgnoreCase(args[1], "ASYNC") || EqualsIgnoreCase(args[1], "SYNC"))) {
    return Status::Ok();
  }
  return Status(Code::kSyntax);
}

Status FlushDb(WriteContext& ctx, Args args, resp::Writer& reply) {
  RETURN_IF_ERROR(CheckFlushOptions(args));
  types::FlushDatabase(ctx.txn(), ctx.db());
  reply.Ok();
  return Status::Ok();
}

Status FlushAll(WriteContext& ctx, Args args, resp::Writer& reply) {
  RETURN_IF_ERROR(CheckFlushOptions(args));
  for (int db = 0; db < engine::kDatabases; ++db) types::FlushDatabase(ctx.txn(), db);
  reply.Ok();
  return Status::Ok();
}

Status SwapDb(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<int> a = ParseInt(args[1]);
  if (!a.ok()) return errors::Custom("ERR invalid first DB index");
  Result<int> b = ParseInt(args[2]);
  if (!b.ok()) return errors::Custom("ERR invalid second DB index");
  if (!IsDatabase(*a) || !IsDatabase(*b)) return DatabaseOutOfRange();
  // The change stream stays in database 0, where it would replace a key of the same name.
  const engine::KeyOwner* changes = ctx.txn().observers().owner();
  if (changes != nullptr && (*a == 0) != (*b == 0) &&
      types::Exists(ctx.txn(), std::max(*a, *b), changes->key())) {
    return errors::Custom(
        "ERR SWAPDB would lose a key that has the name of the change stream; rename it first");
  }
  if (*a != *b) types::SwapDatabases(ctx.txn(), *a, *b);
  reply.Ok();
  return Status::Ok();
}

Status ObjectEncoding(ReadContext& ctx, Args args, resp::Writer& reply) {
  std::optional<Record> record = types::Peek(ctx.view(), ctx.db(), args[2]);
  record ? reply.Bulk(types::EncodingName(*record, ctx.encoding_limits())) : reply.Null();
  return Status::Ok();
}

Status ObjectUsage(ReadContext& ctx, Args args, bool frequency, resp::Writer& reply) {
  const std::string_view key = args[2];
  if (!types::Exists(ctx.view(), ctx.db(), key)) {
    reply.Null();
    return Status::Ok();
  }
  const bool lfu =
      ctx.Has(engine::kCurrentRedis) &&
      engine::EvictionPolicy::Named(engine::ReadClusterSettings(ctx.view()).maxmemory_policy)
              .order == engine::EvictionPolicy::kLfu;
  if (lfu != frequency) {
    return errors::Custom(
        std::string("ERR An LFU maxmemory policy is ") +
        (lfu ? "selected, idle time" : "not selected, access frequency") +
        " not tracked. Please note that when switching between policies at runtime LRU and LFU "
        "data will take some time to adjust.");
  }
  // Usage differs between nodes, and a script must compute the same on all of them.
  const std::string meta_key = types::MetaKey(types::PrefixOf(ctx.view(), ctx.db()), key);
  const types::Usage usage =
      ctx.in_script() ? types::Usage() : types::UseRecorder::UsageOf(meta_key);
  reply.Integer(frequency ? usage.frequency : usage.certain_idle_ms / 1000);
  return Status::Ok();
}

Status ObjectRefCount(ReadContext& ctx, Args args, resp::Writer& reply) {
  std::optional<Record> record = types::Peek(ctx.view(), ctx.db(), args[2]);
  if (!record) {
    reply.Null();
  } else if (record->header().type == types::Type::kString) {
    reply.Integer(types::StringReferenceCount(*record));
  } else {
    reply.Integer(1);
  }
  return Status::Ok();
}

constexpr std::string_view kPerKey = "O(N) in the number of keys.";
constexpr std::string_view kFlushComplexity = "O(1); the space is reclaimed in the background.";

constexpr KeySpec kObjectKey{kSecond, KeyAccess::kRO, 0};

constexpr CommandSpec Row(Signature signature, int arity, uint32_t flags, uint32_t categories,
                          Handler handler, std::string_view group, std::string_view since,
                          std::string_view complexity, std::string_view summary) {
  return {signature, arity, flags,      categories, {}, handler,
          group,     since, complexity, summary,    {}, {}};
}

constexpr RowMaker KeyRow{kAclKeyspace, "generic"};

constexpr CommandSpec Container(Signature signature, int arity, std::string_view group,
                                std::string_view since, std::string_view complexity,
                                std::string_view summary,
                                std::span<const CommandSpec> subcommands) {
  return {signature, arity, 0, 0, {}, {}, group, since, complexity, summary, subcommands, {}};
}

constexpr CommandSpec kObjectSubcommands[] = {
    KeyRow("encoding key", 3, kReadonly, ObjectEncoding, kObjectKey, "2.2.3", "O(1)",
           "Returns the encoding that Redis would use for the value.")
        .With(Trait::kNoKeyMiss)
        .Tips("nondeterministic_output"),
    KeyRow("freq key", 3, kReadonly, Bind<ObjectUsage, /*frequency=*/true>(), kObjectKey, "4.0.0",
           "O(1)", "Returns a key's logarithmic access counter, under an LFU policy.")
        .With(Trait::kNoKeyMiss)
        .Tips("nondeterministic_output"),
    Row("help", 2, kLoading | kStale, kAclKeyspace, WriteHelp, "generic", "6.2.0", "O(1)",
        "Lists the subcommands with their syntax."),
    KeyRow("idletime key", 3, kReadonly, Bind<ObjectUsage, /*frequency=*/false>(), kObjectKey,
           "2.2.3", "O(1)", "Returns the seconds since a key was last used on any node.")
        .With(Trait::kNoKeyMiss)
        .Tips("nondeterministic_output"),
    KeyRow("refcount key", 3, kReadonly, ObjectRefCount, kObjectKey, "2.2.3", "O(1)",
           "Returns the reference count that Redis would show.")
        .With(Trait::kNoKeyMiss)
        .Tips("nondeterministic_output")};

constexpr CommandSpec kTable[] = {
    KeyRow("del key...", -2, kWrite, Del, {kAll, KeyAccess::kRM, kKeyDelete}, "1.0.0", kPerKey,
           "Deletes the given keys, of any type, and returns how many existed.")
        .Tips("request_policy:multi_shard response_policy:agg_sum")
        .Sends(StandbyForm::kUnchanged),
    KeyRow("unlink key...", -2, kWrite | kFast, Del, {kAll, KeyAccess::kRM, kKeyDelete}, "4.0.0",
           kPerKey, "Works like DEL; neither takes longer for a large value.")
        .Tips("request_policy:multi_shard response_policy:agg_sum")
        .Sends(StandbyForm::kUnchanged),
    KeyRow("exists key...", -2, kReadonly | kFast, Exists, {kAll, KeyAccess::kRO, 0}, "1.0.0",
           kPerKey, "Counts how many of the given keys exist.")
        .Tips("request_policy:multi_shard response_policy:agg_sum"),
    KeyRow("touch key...", -2, kReadonly | kFast, Touch, {kAll, KeyAccess::kRO, 0}, "3.2.1",
           kPerKey, "Marks keys as used, and returns how many exist.")
        .With(Trait::kTouches)
        .Tips("request_policy:multi_shard response_policy:agg_sum"),
    KeyRow("type key", 2, kReadonly | kFast, Type, kLooks, "1.0.0", "O(1)",
           "Returns a key's data type, or none if the key does not exist."),
    KeyRow("expire key seconds [condition(NX|XX|GT|LT)@7.0.0]", -3, kWrite | kFast,
           Bind<SetExpiry, kSeconds, Name("expire")>(), kUpdates, "1.0.0", "O(1)",
           "Sets a key's TTL in seconds.")
        .Sends(StandbyForm::kDeadlines),
    KeyRow("pexpire key milliseconds [condition(NX|XX|GT|LT)@7.0.0]", -3, kWrite | kFast,
           Bind<SetExpiry, kMilliseconds, Name("pexpire")>(), kUpdates, "2.6.0", "O(1)",
           "Sets a key's TTL in milliseconds.")
        .Sends(StandbyForm::kDeadlines),
    KeyRow("expireat key unix-time-seconds [condition(NX|XX|GT|LT)@7.0.0]", -3, kWrite | kFast,
           Bind<SetExpiry, kUnixSeconds, Name("expireat")>(), kUpdates, "1.2.0", "O(1)",
           "Sets a key to expire at a Unix time in seconds.")
        .Sends(StandbyForm::kDeadlines),
    KeyRow("pexpireat key unix-time-milliseconds [condition(NX|XX|GT|LT)@7.0.0]", -3,
           kWrite | kFast, Bind<SetExpiry, kUnixMilliseconds, Name("pexpireat")>(), kUpdates,
           "2.6.0", "O(1)", "Sets a key to expire at a Unix time in milliseconds.")
        .Sends(StandbyForm::kDeadlines),
    KeyRow("ttl key", 2, kReadonly | kFast, Bind<ShowExpiry, kSeconds>(), kReads, "1.0.0", "O(1)",
           "Returns the seconds until a key expires.")
        .Tips("nondeterministic_output"),
    KeyRow("pttl key", 2, kReadonly | kFast, Bind<ShowExpiry, kMilliseconds>(), kReads, "2.6.0",
           "O(1)", "Returns the milliseconds until a key expires.")
        .Tips("nondeterministic_output"),
    KeyRow("expiretime key", 2, kReadonly | kFast, Bind<ShowExpiry, kUnixSeconds>(), kReads,
           "7.0.0", "O(1)", "Returns the Unix time in seconds at which a key expires."),
    KeyRow("pexpiretime key", 2, kReadonly | kFast, Bind<ShowExpiry, kUnixMilliseconds>(), kReads,
           "7.0.0", "O(1)", "Returns the Unix time in milliseconds at which a key expires."),
    KeyRow("persist key", 2, kWrite | kFast, Persist, kUpdates, "2.2.0", "O(1)",
           "Removes a key's TTL.")
        .Sends(StandbyForm::kDeadlines),
    KeyRow("rename key newkey#1", 3, kWrite, Bind<RenameUnless, /*keep_existing=*/false>(), kPops,
           {kSecond, KeyAccess::kOW, kKeyUpdate}, "1.0.0", "O(1)",
           "Changes a key's name, replacing any key that has the new name.")
        .With(Trait::kBrief)
        .Sends(StandbyForm::kUnchanged),
    KeyRow("renamenx key newkey#1", 3, kWrite | kFast, Bind<RenameUnless, /*keep_existing=*/true>(),
           kPops, {kSecond, KeyAccess::kOW, kKeyInsert}, "1.0.0", "O(1)",
           "Changes a key's name, unless a key with the new name exists.")
        .Sends(StandbyForm::kUnchanged),
    KeyRow("copy source destination#1 [DB destination-db] [REPLACE]", -3, kWrite | kDenyOom, Copy,
           kReads, {kSecond, KeyAccess::kOW, kKeyUpdate}, "6.2.0", "O(N) in the size of the value.",
           "Copies a key and its TTL to another name or database.")
        .With(Trait::kNeedsOneGroup),
    KeyRow("move key db", 3, kWrite | kFast, Move, kChanges, "1.0.0", "O(1)",
           "Moves a key to another database unless it exists there.")
        .With(Trait::kNeedsOneGroup)
        .Sends(StandbyForm::kUnchanged),
    Row("keys pattern", 2, kReadonly | kLargeReply, kAclKeyspace | kAclDangerous, Keys, "generic",
        "1.0.0", "O(N) in the keys with the literal prefix, or in all keys without the key index.",
        "Lists every key that matches a glob pattern, in a single reply.")
        .Tips("request_policy:all_shards nondeterministic_output_order"),
    Row("scan cursor [MATCH pattern] [COUNT count] [TYPE type@6.0.0]", -2, kReadonly, kAclKeyspace,
        Scan, "generic", "2.8.0", "O(N) in COUNT for a call.",
        "Iterates over keys in batches; a cursor is valid on every node.")
        .Tips("nondeterministic_output request_policy:special response_policy:special"),
    Row("randomkey", 1, kReadonly, kAclKeyspace, RandomKey, "generic", "1.0.0", "O(1)",
        "Picks a key of the current database at random.")
        .With(Trait::kBrief)
        .Tips("request_policy:all_shards response_policy:special nondeterministic_output"),
    Container("object", -2, "generic", "2.2.3", "Depends on the subcommand.",
              "Reports a key's encoding and usage.", kObjectSubcommands),
    Row("dbsize", 1, kReadonly | kFast, kAclKeyspace, DbSize, "server", "1.0.0", "O(1)",
        "Counts the current database's keys.")
        .Tips("request_policy:all_shards response_policy:agg_sum"),
    Row("flushdb [flush-type(ASYNC@4.0.0|SYNC@6.2.0)]", -1, kWrite, kAclKeyspace | kAclDangerous,
        FlushDb, "server", "1.0.0", kFlushComplexity, "Empties the current database.")
        .With(Trait::kAudited)
        .With(Trait::kReplacesDatabase, Trait::kChangesAllSlots)
        .Tips("request_policy:all_shards response_policy:all_succeeded")
        .Sends(StandbyForm::kUnchanged),
    Row("flushall [flush-type(ASYNC@4.0.0|SYNC@6.2.0)]", -1, kWrite, kAclKeyspace | kAclDangerous,
        FlushAll, "server", "1.0.0", kFlushComplexity, "Empties every database.")
        .With(Trait::kAudited, Trait::kSpansDatabases)
        .With(Trait::kReplacesDatabase, Trait::kChangesAllSlots)
        .Tips("request_policy:all_shards response_policy:all_succeeded")
        .Sends(StandbyForm::kUnchanged),
    Row("swapdb index1 index2", 3, kWrite | kFast, kAclKeyspace | kAclDangerous, SwapDb, "server",
        "4.0.0", "O(1)", "Exchanges the contents of two databases.")
        .With(Trait::kAudited)
        .With(Trait::kReplacesDatabase, Trait::kNeedsOneGroup)
        .Sends(StandbyForm::kUnchanged)};

}  // namespace

std::span<const CommandSpec> GenericCommands() { return kTable; }

}  // namespace metastore::commands
