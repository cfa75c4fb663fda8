// DUMP and RESTORE: values in Redis's serialized form.
#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/notify.h"
#include "commands/core/rows.h"
#include "rdb/rdb.h"
#include "rdb/rdb_format.h"
#include "types/core/expiry_counts.h"
#include "types/core/key_uses.h"
#include "types/core/keyspace.h"
#include "types/core/keyspace_rows.h"

namespace metastore::commands {
namespace {

Status Error(std::string_view line) { return errors::Custom(line); }

Status Dump(ReadContext& ctx, Args args, resp::Writer& reply) {
  const std::optional<types::Record> record = types::Find(ctx.view(), ctx.db(), args[1]);
  if (!record) {
    reply.Null();
    return Status::Ok();
  }
  Result<std::string> payload =
      types::DumpValue(ctx.view(), ctx.db(), args[1], *record, ctx.encoding_limits());
  if (!payload.ok())
    return errors::Limit("ERR the value is too large to be dumped: more than 512 MB");
  reply.Bulk(*payload);
  return Status::Ok();
}

struct RestoreOptions {
  bool replace = false;
  bool absolute = false;
  std::optional<types::Use> use;  // IDLETIME or FREQ
};

Status ParseRestoreOptions(Args args, RestoreOptions* options) {
  bool idle_given = false, frequency_given = false;
  for (size_t i = 4; i < args.size(); ++i) {
    const bool has_value = i + 1 < args.size();
    int64_t number;
    if (EqualsIgnoreCase(args[i], "REPLACE")) {
      options->replace = true;
    } else if (EqualsIgnoreCase(args[i], "ABSTTL")) {
      options->absolute = true;
    } else if (EqualsIgnoreCase(args[i], "IDLETIME") && has_value && !frequency_given) {
      if (!ParseInt64(args[++i], &number)) return Status(Code::kNotInteger);
      if (number < 0) return Error("ERR Invalid IDLETIME value, must be >= 0");
      idle_given = true;
      options->use = {0, types::Use::kSetIdleSeconds,
                      static_cast<uint32_t>(std::min<int64_t>(number, UINT32_MAX))};
    } else if (EqualsIgnoreCase(args[i], "FREQ") && has_value && !idle_given) {
      if (!ParseInt64(args[++i], &number)) return Status(Code::kNotInteger);
      if (number < 0 || number > 255) {
        return Error("ERR Invalid FREQ value, must be >= 0 and <= 255");
      }
      frequency_given = true;
      options->use = {0, types::Use::kSetFrequency, static_cast<uint32_t>(number)};
    } else {
      return Status(Code::kSyntax);
    }
  }
  return Status::Ok();
}

Status Restore(WriteContext& ctx, Args args, resp::Writer& reply) {
  RestoreOptions options;
  RETURN_IF_ERROR(ParseRestoreOptions(args, &options));
  const std::string_view key = args[1];
  if (!options.replace && types::Exists(ctx.txn(), ctx.db(), key)) {
    return Error("BUSYKEY Target key name already exists.");
  }
  int64_t ttl;
  if (!ParseInt64(args[2], &ttl)) return Status(Code::kNotInteger);
  if (ttl < 0) return Error("ERR Invalid TTL value, must be >= 0");
  const uint8_t machine_version = ctx.txn().machine_version();
  if (!types::HasValidFooter(args[3], machine_version)) {
    return Error("ERR DUMP payload version or checksum are wrong");
  }
  Result<types::DumpedValue> value =
      types::DumpedValue::Parse(args[3], types::kMaxRestoredBytes, machine_version);
  if (value.code() == Code::kStringTooLong) {
    return errors::Limit(
        "ERR the value is too large to be restored: more than 1 GB with its elements");
  }
  if (value.code() == Code::kInvalidArgument) {
    return Error("ERR key " + rdb::QuoteName(key) +
                 " has an unsupported type: " + value.status().message());
  }
  if (!value.ok()) return Error("ERR Bad data format");

  std::optional<int64_t> deadline_ms;
  if (ttl != 0) {
    // One beyond the end of time is negative, as in Redis, and has passed.
    const auto start = static_cast<uint64_t>(options.absolute ? 0 : ctx.wall_ms());
    deadline_ms = ctx.txn().ToExpiryClock(static_cast<int64_t>(start + static_cast<uint64_t>(ttl)));
  }
  if (ctx.txn().Expired(deadline_ms)) {
    types::WritableKey old(ctx.txn(), ctx.db(), key);
    const bool existed = old.found() != nullptr;
    old.Delete();
    types::CountExpired(ctx.txn(), {.keys = 1});
    if (existed) Notify(ctx, engine::kNotifyGeneric, "del", key);
  } else {
    if (!value->Store(ctx.txn(), ctx.db(), key, deadline_ms)) return Error("ERR Bad data format");
    if (options.use) {
      types::UseRecorder::Note(types::MetaKey(types::PrefixOf(ctx.txn(), ctx.db()), key),
                               options.use->kind, options.use->value);
    }
    Notify(ctx, engine::kNotifyGeneric, "restore", key);
  }
  reply.Ok();
  return Status::Ok();
}

constexpr CommandSpec Row(Signature signature, int arity, uint32_t flags, uint32_t categories,
                          Handler handler, KeySpec key, std::string_view since,
                          std::string_view complexity, std::string_view summary) {
  return RowMaker{categories, "generic"}(signature, arity, flags, handler, key, since, complexity,
                                         summary);
}

constexpr std::string_view kRestoreComplexity = "O(N) in the size of the value.";

constexpr CommandSpec RestoreAsking() {
  CommandSpec spec =
      Row("restore-asking key ttl serialized-value [REPLACE@3.0.0] [ABSTTL@5.0.0] [IDLETIME "
          "seconds@5.0.0] [FREQ frequency@5.0.0]",
          -4, kWrite | kDenyOom | kAsking, kAclKeyspace | kAclDangerous, Restore, kStores, "3.0.0",
          kRestoreComplexity, "Works like RESTORE; Redis Cluster tools send it.");
  spec.group = "server";
  return spec;
}

constexpr CommandSpec kTable[] = {
    Row("dump key", 2, kReadonly, kAclKeyspace, Dump, kReads, "2.6.0",
        "O(N) in the size of the value.",
        "Serializes a key's value in the format that RESTORE accepts.")
        .Tips("nondeterministic_output"),
    Row("restore key ttl serialized-value [REPLACE@3.0.0] [ABSTTL@5.0.0] [IDLETIME seconds@5.0.0] "
        "[FREQ frequency@5.0.0]",
        -4, kWrite | kDenyOom, kAclKeyspace | kAclDangerous, Restore, kStores, "2.6.0",
        kRestoreComplexity, "Stores a value that DUMP serialized."),
    RestoreAsking(),
};

}  // namespace

std::span<const CommandSpec> DumpCommands() { return kTable; }

}  // namespace metastore::commands
