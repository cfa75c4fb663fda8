#include "features/migration/state/slot_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "commands/core/errors.h"
#include "commands/core/keys.h"
#include "commands/slots/strict_rules.h"
#include "engine/core/slot_states.h"
#include "engine/core/system_keys.h"
#include "features/migration/state/records.h"
#include "machine/shards/items.h"
#include "rdb/chunk.h"
#include "types/core/loads.h"

namespace metastore::migration {
namespace {

using commands::Args;
using commands::CommandSpec;
using commands::errors::Custom;
using engine::SlotState;

constexpr size_t kShownKeyBytes = 64;

Status CheckKey(const engine::SlotStates& states, int db, std::string_view key) {
  if (db != 0) {
    return Custom(
        fmt::format("ERR the key '{}' is in database {}, and cluster-strict allows only 0",
                    Printable(key, kShownKeyBytes), db));
  }
  if (states.OfKey(key) == SlotState::kOwned) return Status::Ok();
  return Custom(fmt::format(
      "ERR the key '{}' is in slot {}, which this shard does not own; an importer needs SHARD MAP "
      "to find the other shards",
      Printable(key, kShownKeyBytes), KeySlot(key)));
}

bool HasClientLoad(const engine::View& view) {
  const std::string prefix = std::string(types::kLoadPrefix).append(kClientLoadPrefix);
  const auto it = view.NewIterator(engine::Family::kSystem, prefix, engine::PrefixEnd(prefix));
  it->Seek(prefix);
  return it->Valid();
}

}  // namespace

Status CheckImportMayBegin(const engine::View& view) {
  const engine::SlotStates* states = engine::SlotStatesOf(view);
  if (states == nullptr) return Status::Ok();
  if (states->Any(SlotState::kUnverified)) {
    return Custom("ERR this shard was restored, and cannot import until it is attached again");
  }
  for (const SlotState state :
       {SlotState::kCopying, SlotState::kFrozen, SlotState::kImporting, SlotState::kPrepared}) {
    if (!states->Any(state)) continue;
    return Custom(
        "ERR slots are being moved to or from this shard, which excludes an import; wait for that, "
        "or run SHARD CANCEL");
  }
  return Status::Ok();
}

Status CheckChunk(const engine::View& view, std::string_view chunk) {
  const engine::SlotStates* states = engine::SlotStatesOf(view);
  std::vector<rdb::ChunkRecord> records;
  if (states == nullptr || !rdb::SplitChunk(chunk, &records)) return Status::Ok();
  for (const rdb::ChunkRecord& record : records) {
    if (record.kind == rdb::ChunkRecord::kLibrary) continue;
    RETURN_IF_ERROR(CheckKey(*states, record.key.db, record.key.name));
  }
  return Status::Ok();
}

Status CheckSourceCommand(const engine::View& view, const CommandSpec& spec, int db, Args args) {
  const engine::SlotStates* states = engine::SlotStatesOf(view);
  if (states == nullptr) return Status::Ok();
  if (!commands::CheckOneGroup(spec, args).ok()) {
    return Custom("ERR it involves another database, and cluster-strict allows only 0");
  }
  for (const commands::KeyUse& use : commands::FindKeys(spec, args)) {
    RETURN_IF_ERROR(CheckKey(*states, db, args[static_cast<size_t>(use.position)]));
  }
  return Status::Ok();
}

Status CheckNoImport(const engine::View& view) {
  if (IsFollowing(view)) {
    return shards::Refusal("a live import is running; end it with REPLICAOF NO ONE");
  }
  if (!HasClientLoad(view)) return Status::Ok();
  return shards::Refusal("metaStore import is running; if it was killed, it ends in 10 minutes");
}

std::optional<SlotSet> KeptSlots(const engine::View& view) {
  const engine::SlotStates* states = engine::SlotStatesOf(view);
  if (states == nullptr || states->Readable() == SlotSet::All()) return std::nullopt;
  return states->Readable();
}

Reach ReachOf(const CommandSpec& spec, Args args, const SlotSet& slots) {
  // One shard publishes a message, and relays it to the others.
  if ((spec.flags & commands::kPubsub) != 0 && args.size() > 1) {
    return slots.ContainsKey(args[1]) ? Reach::kInside : Reach::kOutside;
  }
  bool inside = false;
  bool outside = false;
  for (const commands::KeyUse& use : commands::FindKeys(spec, args)) {
    (slots.ContainsKey(args[static_cast<size_t>(use.position)]) ? inside : outside) = true;
  }
  if (!inside) return outside ? Reach::kOutside : Reach::kNoKeys;
  if (spec.Has(commands::Trait::kReadsByPattern)) {
    outside |= !commands::CheckStrictRules(spec, args).ok();
  }
  return outside ? Reach::kBoth : Reach::kInside;
}

}  // namespace metastore::migration
