// ScriptSlots: the rules of `cluster-strict` for one run of a script. A script may call commands
// for keys that it has not declared, so each call is checked on the script's own View.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "acl/selector.h"
#include "base/status.h"
#include "commands/slots/key_slots.h"
#include "engine/core/events.h"
#include "engine/core/txn.h"

namespace metastore::commands {

// What `cluster-strict` would have refused. It is shared through engine::Interest. Any thread.
struct StrictViolations {
  std::atomic<bool> wanted{false};  // the node has `cluster-enabled`
  std::atomic<uint64_t> count{0};
  // Scripts that used a key outside the slot of their declared keys. `cluster-strict` allows that,
  // but such a script stops halfway once another shard has the key.
  std::atomic<uint64_t> undeclared_slots{0};
};

class ScriptSlots {
 public:
  // `txn` is the View of a script that may write, or null. `node` is null unless the script's
  // client is this node's; without `cluster-strict` it then counts the first broken rule.
  ScriptSlots(const engine::View& view, const engine::Txn* txn, const engine::Interest* node);

  // `one_slot`: all its keys must share a slot, the declared ones included.
  Status Begin(bool no_cluster, bool one_slot, Args keys);
  Status Check(const NamedCommand& command, Args args) {
    return strict_ || counters_ != nullptr ? CheckCall(command, args) : Status::Ok();
  }

 private:
  Status CheckCall(const NamedCommand& command, Args args);
  Status CheckRules(const NamedCommand& command, Args args, int slot);
  Status CheckStates(const CommandSpec& spec, int slot) const;
  Status Enforce(Status broken_rule);

  const engine::View& view_;
  const engine::Txn* const txn_;
  const bool strict_;
  StrictViolations* counters_ = nullptr;
  bool counts_violation_ = false;  // each is counted once per run
  bool counts_undeclared_ = true;
  std::string stream_key_;
  bool one_slot_ = false;
  int slot_ = kNoSlot;
};

}  // namespace metastore::commands
