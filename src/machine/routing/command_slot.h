// The slot of a command or transaction, and whether a shard may run it. Apply, the reads on Views
// and the dispatcher all decide by this one rule.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/status.h"
#include "commands/core/command_spec.h"
#include "commands/slots/key_slots.h"
#include "engine/core/slot_states.h"
#include "machine/proposal.h"

namespace metastore::routing {

using commands::kCrossSlot;
using commands::kNoSlot;

enum class Verdict : uint8_t {
  kRun,
  kHold,     // until a move is decided
  kMoved,    // another shard owns the slot
  kRefused,  // see Demand::Refusal
};

// What some commands that run together need of their shard.
class Demand {
 public:
  // `stream_key` is that of the change stream, or empty. It outlives the object.
  Demand(commands::CommandFinder find, std::string_view stream_key)
      : find_(find), stream_key_(stream_key) {}

  // Looks through prefixes. `spec` is a subcommand's own, and the arity must fit.
  void Add(const commands::CommandSpec& spec, commands::Args args);
  // The same for any arguments. An invalid command demands nothing.
  void Add(commands::Args args);
  // A kWrite, kRead or kTransaction.
  void Add(const replica::Item& item);
  void AddWatched(std::string_view key);

  // A slot number, kNoSlot or kCrossSlot. Without keys, a ONCE token decides, and then a watched
  // key. What names only the change stream's key has no slot, even under ONCE.
  int slot() const;
  bool writes() const { return writes_; }
  // Whether `cluster-strict` refuses it on every shard.
  bool breaks_rules() const { return slot_ == kCrossSlot || !broken_rule_.ok(); }

  Verdict Judge(const engine::SlotStates& states) const;
  // The error for kRefused.
  Status Refusal() const;

 private:
  void AddFinal(const commands::CommandSpec& spec, commands::Args args);

  commands::CommandFinder find_;
  std::string_view stream_key_;
  int slot_ = kNoSlot;
  int token_slot_ = kNoSlot;
  int watched_slot_ = kNoSlot;
  bool writes_ = false;
  bool runs_script_ = false;  // which may write keys that it has not declared
  bool changes_all_slots_ = false;
  Status broken_rule_;
};

// Whether the View shows all keys of a read. It may read the cluster's options from the View.
bool IsReadable(const engine::View& view, const commands::CommandSpec& spec, commands::Args args);

// Demand::slot of a kWrite, kRead or kTransaction.
int SlotOfItem(const replica::Item& item, commands::CommandFinder find,
               std::string_view stream_key = {});

}  // namespace metastore::routing
