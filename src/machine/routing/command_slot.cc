#include "machine/routing/command_slot.h"

#include "commands/core/errors.h"
#include "commands/core/keys.h"
#include "commands/slots/strict_rules.h"
#include "engine/core/cluster_settings.h"
#include "machine/prefix.h"
#include "resp/refusal.h"

namespace metastore::routing {
namespace {

using commands::Args;
using commands::CommandSpec;
using commands::JoinSlots;
using commands::Trait;
using engine::SlotState;

// Null unless the arguments are a command of the right arity.
const CommandSpec* FindValid(Args args, commands::CommandFinder find) {
  const CommandSpec* spec = args.empty() ? nullptr : commands::FindSubcommand(find(args[0]), args);
  return spec != nullptr && commands::ArityFits(*spec, args) ? spec : nullptr;
}

}  // namespace

void Demand::Add(const CommandSpec& spec, Args args) {
  writes_ |= spec.handler.write != nullptr || (spec.flags & commands::kWrite) != 0;
  const CommandSpec* next = &spec;
  while (next != nullptr && replica::IsPrefix(*next)) {
    if (replica::IsOnce(*next)) {
      token_slot_ = KeySlot(args[1]);
    } else if (commands::NamesLock(*next)) {
      slot_ = JoinSlots(slot_, KeySlot(args[1]));
    } else {
      slot_ = JoinSlots(slot_, commands::SlotOfKey(args[1], stream_key_));
    }
    args = replica::InnerArgs(*next, args);
    next = FindValid(args, find_);
  }
  if (next != nullptr) AddFinal(*next, args);
}

void Demand::AddFinal(const CommandSpec& spec, Args args) {
  const int slot = commands::SlotOfKeys(spec, args, stream_key_);
  slot_ = JoinSlots(slot_, slot);
  runs_script_ |= (spec.flags & commands::kRunsScript) != 0 && spec.handler.write != nullptr;
  // The traits of a container apply to its subcommands.
  const CommandSpec& outer = slot == kNoSlot ? *find_(args[0]) : spec;
  changes_all_slots_ |= spec.handler.write != nullptr &&
                        (spec.Has(Trait::kChangesAllSlots) || outer.Has(Trait::kChangesAllSlots));
  if (commands::HasStrictRules(outer) && broken_rule_.ok()) {
    broken_rule_ = commands::CheckStrictRules(outer, args);
  }
}

void Demand::Add(Args args) {
  if (const CommandSpec* spec = FindValid(args, find_)) Add(*spec, args);
}

void Demand::Add(const replica::Item& item) {
  if (item.db != 0) broken_rule_ = commands::errors::Custom("ERR DB index is out of range");
  if (item.kind != replica::ItemKind::kTransaction) return Add(Args(item.args));
  if (item.args.size() != 2) return;
  std::string_view keys = item.args[0];
  for (replica::WatchedKeyView watched; TakeWatchedKey(&keys, &watched).ok();) {
    AddWatched(watched.key);
  }
  std::string_view items = item.args[1];
  for (replica::Item inner; TakeItem(&items, &inner).ok();) {
    if (inner.kind != replica::ItemKind::kTransaction) Add(inner);
  }
}

// Other watched keys need no slot here: a watch fails once its slot has left (types/core/watch.h).
void Demand::AddWatched(std::string_view key) {
  if (watched_slot_ < 0) watched_slot_ = commands::SlotOfKey(key, stream_key_);
}

int Demand::slot() const {
  int slot = slot_;
  if (slot == kNoSlot) slot = token_slot_ != kNoSlot ? token_slot_ : watched_slot_;
  return slot == commands::kEveryShard ? kNoSlot : slot;
}

Verdict Demand::Judge(const engine::SlotStates& states) const {
  if (breaks_rules()) return Verdict::kRefused;
  const int own = slot();
  switch (own == kNoSlot ? SlotState::kOwned : states.Of(own)) {
    case SlotState::kOwned:
    case SlotState::kCopying:
      break;
    case SlotState::kFrozen:
      return writes_ ? Verdict::kHold : Verdict::kRun;
    case SlotState::kPrepared:
      return Verdict::kHold;
    case SlotState::kUnverified:
      return Verdict::kRefused;
    case SlotState::kElsewhere:
    case SlotState::kImporting:
    case SlotState::kDropping:
      return Verdict::kMoved;
  }
  if (changes_all_slots_ && states.Any(SlotState::kUnverified)) return Verdict::kRefused;
  const bool may_disturb = (runs_script_ && states.Any(SlotState::kFrozen)) ||
                           (changes_all_slots_ && states.Any(SlotState::kPrepared));
  return may_disturb ? Verdict::kHold : Verdict::kRun;
}

Status Demand::Refusal() const {
  using commands::errors::Custom;
  if (slot_ == kCrossSlot)
    return commands::errors::Refused(resp::Cause::kCrossSlot,
                                     "Keys in request don't hash to the same slot");
  if (!broken_rule_.ok()) return broken_rule_;
  return resp::Refusal{resp::Cause::kClusterDown,
                       "this shard was restored, and the slot may have moved since",
                       "run 'metaStore shard attach'"}
      .ToStatus();
}

bool IsReadable(const engine::View& view, const CommandSpec& spec, Args args) {
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  const auto shows_keys = [&](std::string_view stream_key) {
    const int slot = commands::SlotOfKeys(spec, args, stream_key);
    return slot < 0 ? slot != kCrossSlot : engine::IsReadable(states->Of(slot));
  };
  return states == nullptr || shows_keys({}) ||
         shows_keys(engine::ReadClusterSettings(view).change_stream);
}

int SlotOfItem(const replica::Item& item, commands::CommandFinder find,
               std::string_view stream_key) {
  Demand demand(find, stream_key);
  demand.Add(item);
  return demand.slot();
}

}  // namespace metastore::routing
