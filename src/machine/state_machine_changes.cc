// The part of StateMachine that decides when gathered changes enter the change stream. The points
// depend only on the log, also for reads that a single node runs.
#include "machine/changes/stream_writer.h"
#include "machine/coordination/prefix.h"
#include "machine/presence/presence.h"
#include "machine/state_machine.h"

namespace metastore::replica {

void StateMachine::AppendChangesBefore(const Item& item) {
  commands::Args args = item.args;
  const bool is_command = item.kind == ItemKind::kWrite || item.kind == ItemKind::kRead;
  if (is_command && !args.empty() && change_stream_->MayDefer(args)) {
    const commands::CommandSpec* spec = coordination::SkipPrefixes(&args, find_command_);
    if (spec != nullptr && (spec->categories & commands::kAclScripting) == 0) return;
  }
  AppendChanges();
}

// New entries may wake blocked clients, whose commands may make further changes.
void StateMachine::AppendChanges() {
  for (presence_->Serve(); change_stream_->has_pending(); presence_->Serve()) {
    engine_->txn().events().set_origin({});
    change_stream_->Append();
  }
}

}  // namespace metastore::replica
