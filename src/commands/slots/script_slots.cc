#include "commands/slots/script_slots.h"

#include <utility>

#include "commands/core/errors.h"
#include "commands/slots/strict_rules.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/slot_states.h"

namespace metastore::commands {

ScriptSlots::ScriptSlots(const engine::View& view, const engine::Txn* txn,
                         const engine::Interest* node)
    : view_(view), txn_(txn), strict_(engine::SlotStatesOf(view) != nullptr) {
  if (node == nullptr) return;
  auto& violations = node->Shared<StrictViolations>();
  if (violations.wanted.load(std::memory_order_relaxed)) counters_ = &violations;
  counts_violation_ = counters_ != nullptr && !strict_;
}

Status ScriptSlots::Begin(bool no_cluster, bool one_slot, Args keys) {
  if (!strict_ && counters_ == nullptr) return Status::Ok();
  if (no_cluster) {
    return Enforce(errors::Custom("ERR Can not run script on cluster, 'no-cluster' flag is set."));
  }
  if (txn_ != nullptr) {
    stream_key_ = engine::SettingsOf(*txn_).change_stream;
  } else if (strict_) {
    stream_key_ = engine::ReadClusterSettings(view_).change_stream;
  }
  one_slot_ = one_slot;
  for (const std::string_view key : keys) slot_ = JoinSlots(slot_, SlotOfKey(key, stream_key_));
  if (slot_ == kCrossSlot) counts_violation_ = false;  // the dispatcher has counted the command
  return Status::Ok();
}

Status ScriptSlots::CheckCall(const NamedCommand& command, Args args) {
  const int slot = SlotOfKeys(*command.spec, args, stream_key_);
  if (counters_ != nullptr && slot >= 0 && slot != slot_ &&
      std::exchange(counts_undeclared_, false)) {
    counters_->undeclared_slots.fetch_add(1, std::memory_order_relaxed);
  }
  if (Status rules = CheckRules(command, args, slot); !rules.ok()) return Enforce(std::move(rules));
  return strict_ ? CheckStates(*command.spec, slot) : Status::Ok();
}

Status ScriptSlots::CheckRules(const NamedCommand& command, Args args, int slot) {
  if (slot == kCrossSlot) {
    return errors::Custom("ERR Command '" + std::string(command.spec->name) +
                          "' in script attempted to access keys that don't hash to the same slot");
  }
  if (one_slot_) {
    const int joined = JoinSlots(slot_, slot);
    if (joined == kCrossSlot) {
      return errors::Custom(
          "ERR Script attempted to access keys that do not hash to the same slot");
    }
    slot_ = joined;
  }
  return CheckStrictRules(*command.spec, args);
}

// Scripts that may write are held while any slot is frozen, so no call fails for that reason.
Status ScriptSlots::CheckStates(const CommandSpec& spec, int slot) const {
  const engine::SlotStates& states = *engine::SlotStatesOf(view_);
  if (spec.Has(Trait::kChangesAllSlots) && states.Any(engine::SlotState::kPrepared)) {
    return errors::Custom("ERR a script cannot run '" + std::string(spec.name) +
                          "' while this shard takes over slots; send it as a command, which waits");
  }
  if (spec.Has(Trait::kChangesAllSlots) && states.Any(engine::SlotState::kUnverified)) {
    return errors::Custom("ERR this shard was restored; run 'metaStore shard attach' first");
  }
  const auto permits = spec.handler.write != nullptr ? engine::IsWritable : engine::IsReadable;
  if (slot < 0 || permits(states.Of(slot))) return Status::Ok();
  return errors::Custom("ERR Script attempted to access a non local key in a cluster node");
}

Status ScriptSlots::Enforce(Status broken_rule) {
  if (strict_) return broken_rule;
  if (std::exchange(counts_violation_, false))
    counters_->count.fetch_add(1, std::memory_order_relaxed);
  return Status::Ok();
}

}  // namespace metastore::commands
