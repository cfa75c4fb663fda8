// The part of StateMachine that runs the commands of blocked clients.
#include "commands/blocking.h"
#include "commands/core/bounded_read.h"
#include "engine/core/save_point.h"
#include "machine/presence/presence.h"
#include "machine/state_machine.h"

namespace metastore::replica {

const PresenceStatus& StateMachine::presence() const { return presence_->status(); }

void StateMachine::RunOrQueue(const Item& item, const commands::CommandSpec& spec, bool own,
                              std::string* out) {
  const WaitRequest request = *DecodeWaitRequest(item.args);
  const Item command = {.protocol = item.protocol,
                        .db = item.db,
                        .args = {request.command.begin(), request.command.end()}};
  const size_t start = out->size();
  RunCommand(command, spec, own, commands::kMaxWholeReplyBytes, out);
  if (!commands::FoundNothing(std::string_view(*out).substr(start))) return;
  if (presence_->AddWait(request, spec, item.db, item.protocol)) out->resize(start);
}

std::optional<std::string> StateMachine::RunQueued(
    const Wait& wait, const std::function<bool(std::string_view reply)>& keep) {
  engine::Txn& txn = engine_->txn();
  if (txn.weight().bytes() >= engine::kMaxEntryWeight / 2 || budget_.half_spent()) return {};
  const Item command = {.protocol = wait.protocol, .db = wait.db, .args = wait.Args()};
  txn.set_out_of_memory(false);  // it was admitted when it began to wait
  const commands::EntryBudget budget = budget_;
  const uint64_t changes = tally_.changes;
  engine::SavePoint save_point(&txn);
  std::string reply;
  RunCommand(command, *wait.spec, /*own=*/false, commands::kMaxWholeReplyBytes, &reply);
  if (keep(reply)) {
    save_point.Keep();
  } else {
    budget_ = budget;
    tally_.changes = changes;
  }
  return reply;
}

}  // namespace metastore::replica
