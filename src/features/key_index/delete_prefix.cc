// DELPREFIX, which deletes all keys with a prefix in one step.
#include <string>
#include <utility>
#include <vector>

#include "acl/user.h"
#include "base/memory_budget.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "commands/core/glob_meter.h"
#include "commands/core/in_transaction.h"
#include "commands/core/notify.h"
#include "commands/core/rows.h"
#include "engine/core/released_versions.h"
#include "engine/core/slot_states.h"
#include "engine/core/uncharged.h"
#include "features/key_index/balance.h"
#include "features/key_index/key_index.h"
#include "resp/refusal.h"
#include "types/core/index_ledger.h"
#include "types/core/key_query.h"
#include "types/core/keyspace_rows.h"
#include "types/core/name_index.h"
#include "types/core/stored_keys.h"

namespace metastore::key_index {
namespace {

using commands::errors::Custom;

// All other writes wait for a walk. Constants of the state machine.
constexpr int64_t kMaxWalkedKeys = 1'000'000;
constexpr uint64_t kMaxWalkedBytes = 128 << 20;

const commands::NamedCommand& Del() {
  static const commands::NamedCommand kDel = {server::CommandTable::All().Find("del")->spec};
  return kDel;
}

bool IsForbidden(const engine::Txn& txn) {
  return engine::SettingsOf(txn).Shared<SharedValues>().mode == "no";
}

// The size of the data is an upper bound, because a walk leaves the elements of collections unread.
// It does not count if the operator has forbidden the index, because no retry could succeed.
bool MayWalk(const engine::Txn& txn, const engine::KeyCounts& counts) {
  return counts.keys <= kMaxWalkedKeys &&
         (txn.machine_version() < engine::kIndexBalance || std::cmp_less(counts.keys, kMinKeys) ||
          IsForbidden(txn) || std::cmp_less_equal(counts.bytes, kMaxWalkedBytes));
}

bool HasSmallRecords(const engine::Txn& txn, int db, int64_t keys) {
  const engine::UnpaidWork unpaid(txn);
  const types::KeySample sample = types::SampleKeys(txn, types::PrefixOf(txn, db));
  return static_cast<uint64_t>(keys) * (sample.name_bytes + sample.record_bytes) <= kMaxWalkedBytes;
}

// Only a user who may delete keys with the prefix can ask for the index.
void DemandIndex(const commands::WriteContext& ctx, std::string_view prefix) {
  const engine::NodeLocalWork local;
  const std::string_view args[] = {"del", prefix};
  if (ctx.user() == nullptr || ctx.user()->Check(Del(), args, {ctx.db()}).ok()) {
    types::IndexLedger::Add(&types::index_ledger.demands, 1);
  }
}

Status NeedsIndex(commands::WriteContext& ctx, std::string_view prefix) {
  if (ctx.own()) DemandIndex(ctx, prefix);
  // The refusal undoes the transaction, and so the drop. Waiting for the index would not help.
  if (ctx.Has(engine::kNamedCauses) && types::HasOutgrownNameIndex(ctx.txn()) &&
      (ctx.in_script() || commands::InTransaction::Holds(ctx.txn()))) {
    return resp::Refusal{resp::Cause::kOtherMemory,
                         "nothing was deleted, because the earlier writes of this transaction or "
                         "script were too large for the key index. Send each DELPREFIX separately"}
        .ToStatus(Code::kLimit);
  }
  const bool is_off = IsForbidden(ctx.txn());
  std::string text =
      "nothing was deleted, because a database of this size needs the key index. Use SCAN "
      "and DEL, or ";
  text += is_off ? "set key-index to yes" : "wait until INFO shows key_index_state:ready";
  if (!is_off && ctx.txn().machine_version() >= engine::kIndexBalance) {
    text += ". If it stays off, see the log or set key-index to yes";
  }
  return resp::Refusal{resp::Cause::kNoIndex, text}.ToStatus(Code::kLimit);
}

// Returns how many bytes of records the search may walk over.
Result<uint64_t> CheckScope(commands::WriteContext& ctx, std::string_view prefix) {
  const engine::Txn& txn = ctx.txn();
  const engine::SlotStates* const states = engine::SlotStatesOf(txn);
  if (states != nullptr && states->In(engine::SlotState::kOwned).size() != kSlots) {
    return commands::errors::Refused(
        resp::Cause::kCrossSlot,
        "a prefix cannot be deleted in one step from a cluster with shards; list its "
        "keys and delete them");
  }
  const engine::KeyCounts counts = types::DatabaseCounts(txn, ctx.db());
  if (MayWalk(txn, counts)) return UINT64_MAX;
  const bool has_many = counts.keys > kMaxWalkedKeys;
  if (const auto index = types::NameIndex::Load(txn); index && index->ready()) {
    // Without large collections, the size of the data is that of the records.
    if (ctx.own() && (has_many || counts.spread == 0)) DemandIndex(ctx, prefix);
    return UINT64_MAX;
  }
  if (has_many || !HasSmallRecords(txn, ctx.db(), counts.keys)) return NeedsIndex(ctx, prefix);
  return kMaxWalkedBytes;  // The sample can miss a crowded slot.
}

Status CheckAccess(commands::WriteContext& ctx, const std::vector<std::string>& keys) {
  if (ctx.user() == nullptr || ctx.user()->MayDoEverything()) return Status::Ok();
  const commands::GlobMeter meter(&ctx.txn());
  for (const std::string& key : keys) {
    const std::string_view args[] = {"del", key};
    const commands::Verdict verdict = ctx.user()->Check(Del(), args, {ctx.db()});
    if (verdict.ok()) continue;
    if (ctx.own()) {
      ctx.events().Deny(ObjectOf(verdict, Del(), args), ReasonOf(verdict), ctx.in_script());
    }
    return commands::errors::Refused(resp::Cause::kNoPermission,
                                     "nothing was deleted, because the user " + ctx.user()->name() +
                                         " may not run DEL on every key with this prefix");
  }
  return Status::Ok();
}

Status DeletePrefix(commands::WriteContext& ctx, commands::Args args, resp::Writer& reply) {
  if (args[1].empty()) return Custom("ERR the prefix is empty; FLUSHDB deletes all keys");
  const Result<uint64_t> max_bytes = CheckScope(ctx, args[1]);
  RETURN_IF_ERROR(max_bytes.status());
  MemoryBudget::HoldElement(args[1].size());
  const std::string prefix(args[1]);
  std::vector<std::string> keys;
  const uint64_t cursor = types::QueryKeys(
      ctx.txn(), ctx.db(), {.prefixes = {&prefix, 1}, .max_walked_bytes = *max_bytes},
      [&](std::string_view key, const types::Header& /*header*/) {
        MemoryBudget::HoldElement(key.size());
        keys.emplace_back(key);
        return true;
      });
  if (cursor != 0) return NeedsIndex(ctx, prefix);
  RETURN_IF_ERROR(CheckAccess(ctx, keys));
  for (const std::string& key : keys) {
    types::WritableKey(ctx.txn(), ctx.db(), key).Delete();
    commands::Notify(ctx, engine::kNotifyGeneric, "del", key);
  }
  reply.Integer(std::ssize(keys));
  return Status::Ok();
}

constexpr commands::RowMaker Row{commands::kAclKeyspace | commands::kAclDangerous, "generic"};
constexpr commands::CommandSpec kTable[] = {
    Row("delprefix prefix", 2, commands::kWrite, DeletePrefix, {}, "0.7.0",
        "O(N) in the keys with the prefix, or in all keys until the key index is ready.",
        "Deletes all keys that begin with a prefix, or none, and returns their number.")
        .With(commands::Trait::kAudited)
        .With(commands::Trait::kReadsByIndex, commands::Trait::kChangesAllSlots)
        .Since(engine::kNameIndex)};

}  // namespace

std::span<const commands::CommandSpec> Commands() { return kTable; }

}  // namespace metastore::key_index
