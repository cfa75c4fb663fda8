// ONCE, revisions, conditions and locks. The handler of a prefix only tests its condition; the
// state machine runs the command after it (machine/prefixed_commands.cc).
#include "features/coordination/node/coordination_commands.h"

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/parse.h"
#include "commands/blocking.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "commands/core/keys.h"
#include "engine/core/slot_states.h"
#include "features/coordination/state/lock.h"
#include "features/coordination/state/raise_revision.h"
#include "machine/prefix.h"
#include "server/dispatch/local_spec.h"
#include "types/core/keyspace_rows.h"
#include "types/core/revision.h"
#include "types/hash.h"

namespace metastore::coordination {
namespace {

using commands::Args;
using commands::CommandSpec;
using commands::KeyAccess;
using commands::KeySpec;
using commands::KeyUse;
using commands::ReadContext;
using commands::WriteContext;
using commands::errors::Custom;
using resp::Writer;

// Leaves half of a double's exact integers for the writes after it.
constexpr int64_t kMaxRaisedRevision = int64_t{1} << 52;
constexpr size_t kMaxFieldsExpiredByCondition = 1000;

Result<int64_t> ParseBetween(std::string_view what, std::string_view text, int64_t min,
                             int64_t max) {
  int64_t number = 0;
  if (ParseInt64(text, &number) && number >= min && number <= max) return number;
  return Custom("ERR " + std::string(what) + " must be an integer from " + std::to_string(min) +
                " to " + std::to_string(max));
}

Status Once(WriteContext&, Args, Writer& reply) {
  reply.Ok();
  return Status::Ok();
}

Status Revision(ReadContext& ctx, Args args, Writer& reply) {
  reply.Integer(static_cast<int64_t>(types::RevisionOf(ctx.view(), ctx.db(), args[1])));
  return Status::Ok();
}

Status RaiseRevision(WriteContext& ctx, Args args, Writer& reply) {
  const Result<int64_t> minimum = ParseBetween("the revision", args[1], 0, kMaxRaisedRevision);
  if (!minimum.ok()) return minimum.status();
  // It would remove the locks of a slot that two shards must keep equal.
  const engine::SlotStates* const states = engine::SlotStatesOf(ctx.txn());
  if (*minimum > 0 && states != nullptr &&
      (states->Any(engine::SlotState::kImporting) || states->Any(engine::SlotState::kPrepared))) {
    return Custom("ERR slots are moving to this shard; retry when the move has ended");
  }
  const uint64_t raised = coordination::RaiseRevision(ctx.txn(), static_cast<uint64_t>(*minimum));
  reply.Integer(static_cast<int64_t>(raised));
  return Status::Ok();
}

// An expired field is hidden at once, but changes the revision only when it is deleted.
void DeleteHiddenFields(WriteContext& ctx, std::string_view key) {
  const std::optional<types::Record> record = types::Find(ctx.txn(), ctx.db(), key);
  if (!record || !ctx.txn().Expired(record->header().field_deadline_ms)) return;
  types::DeleteExpiredFields(ctx.txn(), types::MetaKey(types::PrefixOf(ctx.txn(), ctx.db()), key),
                             *record->header().field_deadline_ms, kMaxFieldsExpiredByCondition);
}

Status IfRevision(WriteContext& ctx, Args args, Writer& reply) {
  const Result<int64_t> expected = ParseBetween("the revision", args[2], 0, INT64_MAX);
  if (!expected.ok()) return expected.status();
  DeleteHiddenFields(ctx, args[1]);
  const uint64_t actual = types::RevisionOf(ctx.txn(), ctx.db(), args[1]);
  if (actual != static_cast<uint64_t>(*expected)) {
    return Custom("CONFLICT the key has revision " + std::to_string(actual) + ", not " +
                  std::to_string(*expected) + "; read it again");
  }
  reply.Ok();
  return Status::Ok();
}

Status IfLock(WriteContext& ctx, Args args, Writer& reply) {
  const Result<int64_t> token = ParseBetween("the fencing token", args[2], 0, INT64_MAX);
  if (!token.ok()) return token.status();
  const std::optional<Claim> holder = Lock(ctx.txn(), ctx.db(), args[1]).Holder();
  if (!holder || holder->number != static_cast<uint64_t>(*token)) {
    return Custom("NOTHELD the lock is not held with fencing token " + std::to_string(*token) +
                  "; acquire it again");
  }
  reply.Ok();
  return Status::Ok();
}

Result<int64_t> ParseTtl(std::string_view text) {
  return ParseBetween("the TTL in milliseconds", text, 1, kMaxLockTtlMs);
}

void WriteToken(uint64_t token, Writer& reply) {
  if (token == 0) {
    reply.Null();
  } else {
    reply.Integer(static_cast<int64_t>(token));
  }
}

// WAIT has no effect here. For a client that waits, the node adds QUEUE and repeats the command.
Status LockAcquire(WriteContext& ctx, Args args, Writer& reply) {
  if (args[2].size() > kMaxLockNameBytes) {
    return Custom("ERR a lock's name may have at most " + std::to_string(kMaxLockNameBytes) +
                  " bytes");
  }
  if (args[3].empty() || args[3].size() > kMaxOwnerBytes) {
    return Custom("ERR a lock's owner must have 1 to " + std::to_string(kMaxOwnerBytes) + " bytes");
  }
  const Result<int64_t> ttl_ms = ParseTtl(args[4]);
  if (!ttl_ms.ok()) return ttl_ms.status();
  Args options = args.subspan(5);
  if (options.size() >= 2 && EqualsIgnoreCase(options[0], "WAIT")) {
    RETURN_IF_ERROR(ParseBetween("the timeout in milliseconds", options[1], 0, INT64_MAX).status());
    options = options.subspan(2);
  }
  for (const std::string_view option : options) {
    if (!EqualsIgnoreCase(option, "QUEUE")) return Status(Code::kSyntax);
  }
  const Result<uint64_t> token = WritableLock(ctx.txn(), ctx.db(), args[2])
                                     .Acquire(args[3], *ttl_ms, /*queue=*/!options.empty());
  if (!token.ok()) return token.status();
  WriteToken(*token, reply);
  return Status::Ok();
}

Status LockRenew(WriteContext& ctx, Args args, Writer& reply) {
  const Result<int64_t> ttl_ms = ParseTtl(args[4]);
  if (!ttl_ms.ok()) return ttl_ms.status();
  WriteToken(WritableLock(ctx.txn(), ctx.db(), args[2]).Renew(args[3], *ttl_ms), reply);
  return Status::Ok();
}

Status LockRelease(WriteContext& ctx, Args args, Writer& reply) {
  reply.Integer(WritableLock(ctx.txn(), ctx.db(), args[2]).Release(args[3]) ? 1 : 0);
  return Status::Ok();
}

Status LockCancel(WriteContext& ctx, Args args, Writer& reply) {
  reply.Integer(WritableLock(ctx.txn(), ctx.db(), args[2]).Leave(args[3]) ? 1 : 0);
  return Status::Ok();
}

Status LockInfo(ReadContext& ctx, Args args, Writer& reply) {
  const Lock lock(ctx.view(), ctx.db(), args[2]);
  const std::optional<Claim> holder = lock.Holder();
  reply.Map(4);
  reply.Bulk("owner");
  if (holder) {
    reply.Bulk(holder->owner);
  } else {
    reply.Null();
  }
  reply.Bulk("token");
  WriteToken(holder ? holder->number : 0, reply);
  reply.Bulk("ttl");
  if (holder) {
    reply.Integer(std::max<int64_t>(0, holder->deadline_ms - ctx.now_ms()));
  } else {
    reply.Null();
  }
  server::WriteField("waiters", static_cast<int64_t>(lock.CountWaiters()), reply);
  return Status::Ok();
}

// The keys of the conditions and of the final command.
std::vector<KeyUse> KeysAfterPrefix(Args args) {
  const CommandSpec* spec = server::FindCommandSpec(args[0]);
  if (!replica::CheckPrefix(*spec, args, server::FindCommandSpec).ok()) return {};
  std::vector<KeyUse> keys;
  int offset = 0;
  while (replica::IsPrefix(*spec)) {
    if (!replica::IsOnce(*spec)) keys.push_back({offset + 1, KeyAccess::kRO, commands::kKeyAccess});
    offset += spec->inner_at;
    args = replica::InnerArgs(*spec, args);
    if (args.empty()) return keys;
    spec = commands::FindSubcommand(server::FindCommandSpec(args[0]), args);
  }
  for (const KeyUse& key : commands::FindKeys(*spec, args)) {
    keys.push_back({offset + key.position, key.access, key.effects});
  }
  return keys;
}

constexpr std::string_view kGroup = "coordination";
constexpr std::string_view kSince = "0.1.0";
constexpr uint32_t kFastRead = commands::kReadonly | commands::kFast;
constexpr uint32_t kFastWrite = commands::kWrite | commands::kFast;
constexpr uint8_t kReadAndUpdate = commands::kKeyAccess | commands::kKeyUpdate;
constexpr KeySpec kConditionKey = {{1, 1, 1}, KeyAccess::kRO, commands::kKeyAccess};
constexpr KeySpec kInnerKeys =
    commands::UnknownKeys(KeyAccess::kRW, kReadAndUpdate, "The keys of the command that follows");

std::string NextOwner(const engine::View& view, int db, std::string_view name) {
  const Lock lock(view, db, name);
  std::optional<Claim> claim = lock.Holder();
  if (!claim) claim = lock.FirstWaiter();
  return claim ? claim->owner : "";
}

// LOCK ACQUIRE name owner ttl WAIT timeout
constexpr size_t kOwnerAt = 3;
constexpr size_t kTimeoutAt = 6;

std::optional<int64_t> WaitMs(Args args) {
  int64_t ms = 0;
  const bool waits = kTimeoutAt < args.size() && EqualsIgnoreCase(args[kTimeoutAt - 1], "WAIT") &&
                     ParseInt64(args[kTimeoutAt], &ms);
  return waits && ms >= 0 ? std::optional(ms) : std::nullopt;
}

constexpr commands::LockWait kLockWait{kOwnerAt, "QUEUE", {"LOCK", "CANCEL"}, WaitMs, NextOwner};
constexpr commands::Blocking kWaitsForLock{
    .timeout_at = kTimeoutAt, .takes = false, .lock = &kLockWait};

constexpr CommandSpec Row(commands::Signature signature, int arity, uint32_t flags,
                          commands::KeyRange keys, commands::Handler handler,
                          std::string_view summary) {
  CommandSpec spec{signature, arity, flags, 0, keys, handler, kGroup, kSince, "O(1)", summary};
  return spec.Since(engine::kCoordination);
}

constexpr CommandSpec LockRow(commands::Signature signature, int arity, uint32_t flags,
                              commands::Handler handler, std::string_view summary) {
  CommandSpec spec = Row(signature, arity, flags, {2, 2, 1}, handler, summary);
  spec.complexity = "O(log N) in the holders and waiters of all locks.";
  return spec.With(commands::Trait::kNamesLock).Sends(commands::StandbyForm::kNothing);
}

constexpr CommandSpec PrefixRow(commands::Signature signature, uint8_t inner_at,
                                commands::Handler handler, std::string_view summary) {
  constexpr uint32_t kFlags =
      commands::kWrite | commands::kNoscript | commands::kMovableKeys | commands::kNoMandatoryKeys;
  CommandSpec spec = Row(signature, -inner_at, kFlags, {}, handler, summary);
  spec.complexity = "That of the command that follows.";
  spec.inner_at = inner_at;
  spec.key_specs[0] = kInnerKeys;
  spec.find_keys = KeysAfterPrefix;
  return spec;
}

constexpr CommandSpec ConditionRow(commands::Signature signature, commands::Handler handler,
                                   std::string_view summary) {
  CommandSpec spec = PrefixRow(signature, 3, handler, summary);
  spec.keys = kConditionKey.range;
  spec.key_specs[0] = kConditionKey;
  spec.key_specs[1] = kInnerKeys;
  return spec;
}

constexpr CommandSpec kLockSpecs[] = {
    LockRow("acquire name:key owner ttl-ms:integer [WAIT timeout-ms:integer] [QUEUE]", -5,
            kFastWrite | commands::kBlocking, LockAcquire,
            "Acquires a lock with a TTL and returns its fencing token, or null if the lock is "
            "taken. WAIT blocks (0 means no timeout); QUEUE keeps a place in the queue for 5 "
            "seconds without blocking.")
        .Blocks(&kWaitsForLock),
    LockRow("cancel name:key owner", 4, kFastWrite, LockCancel,
            "Removes the owner from a lock's wait queue."),
    Row("help", 2, server::kAnyTime, {}, server::WriteHelp,
        "Lists the subcommands with their syntax."),
    LockRow("info name:key", 3, kFastRead, LockInfo,
            "Returns a lock's owner, token, TTL and number of waiters."),
    LockRow("release name:key owner", 4, kFastWrite, LockRelease,
            "Releases a lock if the owner holds it."),
    LockRow("renew name:key owner ttl-ms:integer", 5, kFastWrite, LockRenew,
            "Extends the owner's lock and returns its token, or null if the lock was lost."),
};

constexpr CommandSpec kSpecs[] = {
    ConditionRow("iflock name:key token:integer [call(command [arg...])]", IfLock,
                 "Runs a write only while a lock is held with the given fencing token.")
        .With(commands::Trait::kNamesLock),
    ConditionRow("ifrev key revision:integer [call(command [arg...])]", IfRevision,
                 "Runs a write only if a key has the given revision.")
        .Sends(commands::StandbyForm::kElements),
    server::ContainerSpec("lock", kGroup, kSince, "Fair locks with fencing tokens.", kLockSpecs)
        .Since(engine::kCoordination)
        .With(commands::Trait::kBrief),
    PrefixRow("once token [call(command [arg...])]", 2, Once,
              "Runs a write at most once; a retry returns the first reply.")
        .With(commands::Trait::kStoresReply),
    Row("raiserev revision:integer", 2, commands::kWrite | commands::kAdmin | commands::kNoscript,
        {}, RaiseRevision,
        "Invalidates all revisions and locks; later revisions are greater than the given number.")
        .With(commands::Trait::kAudited)
        .With(commands::Trait::kBrief, commands::Trait::kChangesAllSlots),
    Row("revision key", 2, kFastRead, {1, 1, 1}, Revision,
        "Returns a key's revision, which increases with every change to the key."),
};

}  // namespace

std::span<const CommandSpec> CoordinationCommands() { return kSpecs; }

}  // namespace metastore::coordination
