// DELPREFIX, which deletes all keys with a prefix in one step.
#include <string>
#include <vector>

#include "acl/user.h"
#include "base/memory_budget.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "commands/core/glob_meter.h"
#include "commands/core/notify.h"
#include "commands/core/rows.h"
#include "engine/core/released_versions.h"
#include "engine/core/slot_states.h"
#include "features/key_index/key_index.h"
#include "types/core/key_query.h"
#include "types/core/name_index.h"
#include "types/core/stored_keys.h"

namespace metastore::key_index {
namespace {

using commands::errors::Custom;

// All other writes wait for a walk. A constant of the state machine.
constexpr int64_t kMaxWalkedKeys = 1'000'000;

Status CheckScope(const engine::Txn& txn, int db) {
  const engine::SlotStates* const states = engine::SlotStatesOf(txn);
  if (states != nullptr && states->In(engine::SlotState::kOwned).size() != kSlots) {
    return Custom(
        "CROSSSLOT a prefix cannot be deleted in one step from a cluster with shards; list its "
        "keys and delete them");
  }
  if (types::DatabaseCounts(txn, db).keys <= kMaxWalkedKeys) return Status::Ok();
  const std::optional<types::NameIndex> index = types::NameIndex::Load(txn);
  if (index && index->ready()) return Status::Ok();
  const bool is_off = engine::SettingsOf(txn).Shared<SharedValues>().mode == "no";
  if (!index && !is_off) {
    types::AddAvoidableRecords((kWalksPerBuild + 1) * types::StoredKeysFrom(txn, ""));
  }
  return commands::errors::Limit(
      std::string("NOINDEX nothing was deleted, because a database of this size needs the key "
                  "index. Use SCAN and DEL, or ") +
      (is_off ? "set key-index to yes" : "wait until INFO shows key_index_state:ready"));
}

Status CheckAccess(commands::WriteContext& ctx, const std::vector<std::string>& keys) {
  if (ctx.user() == nullptr || ctx.user()->MayDoEverything()) return Status::Ok();
  static const commands::NamedCommand kDel = {server::CommandTable::All().Find("del")->spec};
  const commands::GlobMeter meter(&ctx.txn());
  for (const std::string& key : keys) {
    const std::string_view args[] = {"del", key};
    const commands::Verdict verdict = ctx.user()->Check(kDel, args);
    if (verdict.ok()) continue;
    if (ctx.own()) {
      ctx.events().Deny(ObjectOf(verdict, kDel, args), ReasonOf(verdict), ctx.in_script());
    }
    return Custom("NOPERM nothing was deleted, because the user " + ctx.user()->name() +
                  " may not run DEL on every key with this prefix");
  }
  return Status::Ok();
}

Status DeletePrefix(commands::WriteContext& ctx, commands::Args args, resp::Writer& reply) {
  if (args[1].empty()) return Custom("ERR the prefix is empty; FLUSHDB deletes all keys");
  RETURN_IF_ERROR(CheckScope(ctx.txn(), ctx.db()));
  MemoryBudget::HoldElement(args[1].size());
  const std::string prefix(args[1]);
  std::vector<std::string> keys;
  types::QueryKeys(ctx.txn(), ctx.db(), {.prefixes = {&prefix, 1}},
                   [&](std::string_view key, const types::Header& /*header*/) {
                     MemoryBudget::HoldElement(key.size());
                     keys.emplace_back(key);
                     return true;
                   });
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
