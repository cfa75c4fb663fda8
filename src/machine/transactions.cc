// The part of StateMachine that applies transactions.
//
// From state machine 12, a command that reaches one of our limits undoes its whole transaction.
// Replicas can agree on that only if all of them run the reads too, although only the client's node
// keeps their replies.
#include <bit>
#include <string>

#include "base/memory_budget.h"
#include "commands/core/errors.h"
#include "commands/core/in_transaction.h"
#include "commands/core/named_databases.h"
#include "commands/core/notify.h"
#include "commands/core/write_rules.h"
#include "commands/run/run_command.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/save_point.h"
#include "engine/core/uncharged.h"
#include "machine/prefix.h"
#include "machine/state_machine.h"
#include "resp/refusal.h"
#include "types/core/watch.h"

namespace metastore::replica {
namespace {

using commands::Trait;

// Replies are charged in whole units, so that a short one that describes a node costs nothing.
constexpr size_t kReplyUnitBytes = 64;
constexpr std::string_view kDiscarded = "EXECABORT Transaction discarded because of: ";

// The command that runs the script of EVAL_RO, EVALSHA_RO or FCALL_RO on all replicas.
std::string_view ReplicatedFormOf(const commands::CommandSpec& spec) {
  if (spec.Has(Trait::kScriptByName)) return "fcall";
  return spec.Has(Trait::kScriptBySha) ? "evalsha" : "eval";
}

}  // namespace

uint32_t StateMachine::DatabasesOfCommandsWith(uint32_t flag, const Item& transaction) const {
  uint32_t databases = 0;
  std::string_view items = transaction.args[1];
  for (Item item; TakeItem(&items, &item).ok();) {
    commands::Args args = item.args;
    const commands::CommandSpec* spec = SkipPrefixes(&args, find_command_);
    spec = commands::FindSubcommand(spec, args);
    if (spec == nullptr || (spec->flags & flag) == 0) continue;
    const std::vector<commands::NamedDatabase> named = commands::NamedDatabases(*spec, args);
    databases |= 1U << (named.empty() ? item.db : named.back().db);
  }
  return databases;
}

void StateMachine::RunTransaction(const Item& transaction, bool own, std::string* out) {
  engine::Txn& txn = engine_->txn();
  resp::Writer reply(out, transaction.protocol);
  // Older versions cannot undo a transaction at a limit, so they leave it half of the entry.
  if (txn.machine_version() < engine::kBacklogs &&
      (txn.weight().bytes() >= engine::kMaxEntryWeight / 2 || totals_.budget.half_spent())) {
    refusal_ = resp::Cause::kEntryTooLarge;
    return commands::WriteError(commands::errors::EntryTooLarge(), reply);
  }
  const commands::WriteRules& rules = commands::RulesOf(txn);
  if (rules.follows_source && DatabasesOfCommandsWith(commands::kWrite, transaction) != 0) {
    refusal_ = resp::Cause::kReadOnlyAtExec;
    return reply.Error(std::string(kDiscarded) + commands::errors::ReadOnly().message());
  }
  if (const uint32_t full = rules.out_of_memory ? UINT32_MAX : rules.full_databases; full != 0) {
    const uint32_t refused = full & DatabasesOfCommandsWith(commands::kDenyOom, transaction);
    if (refused != 0)
      return reply.Error(std::string(kDiscarded) +
                         rules.CheckRoom(std::countr_zero(refused)).message());
  }
  if (!WatchesHold(transaction.args[0])) return reply.NullArray();
  const CommandTotals before = totals_;
  shares_reads_ = txn.machine_version() >= engine::kBacklogs;
  const Status status = gate_.Run(RunKind::kTransaction, "exec", 0, [&] {
    return RunQueuedCommands(transaction.args[1], own, reply);
  });
  shares_reads_ = false;
  if (status.ok()) return totals_.budget.ReleaseReplies();
  totals_ = before;
  scripting_.ForgetCompiled();
  reply.Error(std::string(kDiscarded) + status.message());
}

bool StateMachine::WatchesHold(std::string_view keys) {
  if (keys.empty()) return true;
  engine::Txn& txn = engine_->txn();
  std::vector<types::Watched> watched;
  for (WatchedKeyView key; TakeWatchedKey(&keys, &key).ok();) {
    watched.push_back({key.db, key.version, key.key});
  }
  types::JournalRemovals(txn);
  const bool holds = types::AreUnchanged(txn, watched);
  if (contention_ == nullptr || membership_.membership.peers.size() <= 1) return holds;
  bool is_contended = false;
  for (size_t i = 0; i < std::min(watched.size(), Contention::kMaxKeys); ++i) {
    is_contended |= contention_->OnRace(watched[i].key, batch_node_, holds, clock_->BootNs());
  }
  if (is_contended) txn.events().Progress();
  return holds;
}

Status StateMachine::RunQueuedCommands(std::string_view items, bool own, resp::Writer& reply) {
  std::optional<engine::SavePoint> save_point;
  if (engine_->txn().machine_version() >= engine::kStoppableCommands) {
    save_point.emplace(&engine_->txn());
  }
  WorkWatch::Weigh(items.size() / WorkWatch::kBytesPerWeight);
  std::string replies;
  size_t reply_bytes = 0;  // including those that are not in `replies` any more
  size_t count = 0;
  const MemoryBudget::WholePages whole_pages(true);
  const commands::InTransaction in_transaction(engine_->txn());
  reached_limit_ = Status::Ok();
  for (Item item; reached_limit_.ok() && TakeItem(&items, &item).ok(); ++count) {
    WorkWatch::Add(WorkWatch::kRowWeight);
    const bool is_for_others = item.kind == ItemKind::kRead && !own && !storing_reply_;
    if (is_for_others && !shares_reads_) continue;
    Result<const commands::CommandSpec*> spec = CheckItem(item, find_command_);
    CHECK_OK(spec.status());
    if (is_for_others && !IsSharedRead(**spec)) continue;
    const size_t start = replies.size();
    UnlessMissed(
        [&] { ApplyCommand(item, **spec, own, shares_reads_ ? 0 : reply_bytes, &replies); });
    reply_bytes += replies.size() - start;
    reply_keeper_.KeepElement(start, &replies);
  }
  gate_.Settle();
  if (!reached_limit_.ok()) return reached_limit_;
  if (save_point) save_point->Keep();
  reply.Array(count);
  reply.Raw(replies);
  return Status::Ok();
}

// The other reads that scripts may not call describe a node, and differ between replicas.
bool StateMachine::IsSharedRead(const commands::CommandSpec& spec) const {
  if (!shares_reads_) return false;
  if ((spec.categories & commands::kAclScripting) != 0) return !storing_reply_;
  return (spec.flags & commands::kNoscript) == 0;
}

void StateMachine::RunSharedRead(const Item& item, const commands::CommandSpec& spec, bool own,
                                 const commands::User* user, std::string* out) {
  engine::Txn& txn = engine_->txn();
  // A read leaves the entry's random numbers to the writes after it.
  Random random = txn.random();
  ++totals_.shared_reads;
  if (spec.Has(Trait::kCallsScript)) {
    txn.random() = Random(Random(random).Next() + totals_.shared_reads);
    RunWrite(item, *find_command_(ReplicatedFormOf(spec)), own, user, out);
    txn.random() = random;
    return;
  }
  commands::Route route = RouteOf(commands::Route::kLog, own, user);
  route.seed = random.Next() + totals_.shared_reads;
  const size_t start = out->size();
  const Status status = gate_.Run(RunKind::kCommand, spec.name, item.args.size(), [&] {
    const uint64_t long_replies = reply_keeper_.long_replies();
    ReplyKeeper::Stream stream(&reply_keeper_, out, item.protocol, spec);
    RETURN_IF_ERROR(commands::RunCommand(route, spec, item.db, item.args, stream.writer()).status);
    stream.Finish();
    const size_t bytes = out->size() - start;
    const bool may_spill =
        reply_keeper_.long_replies() != long_replies || bytes >= ReplyKeeper::kMinSpilledBytes;
    return may_spill ? Status::Ok()
                     : totals_.budget.HoldReply(spec, item.args,
                                                bytes / kReplyUnitBytes * kReplyUnitBytes);
  });
  if (!status.ok()) Fail(status, start, out);
  if (!own || storing_reply_) return;
  const engine::NodeLocalWork uncharged;
  commands::NotifyMisses(txn, item.db, spec, item.args, &txn.events());
  if (!status.ok() || own_clients_.encoding_limits == types::kDefaultEncodingLimits) return;
  // All replicas had to use the default limits. Those of this node change how a value is shown.
  out->resize(start);
  route = {.kind = commands::Route::kUnmetered,
           .view = &txn,
           .sender = route.sender,
           .seed = route.seed};
  route.sender.encoding = &own_clients_.encoding_limits;
  ReplyKeeper::Stream stream(&reply_keeper_, out, item.protocol, spec);
  const Status again =
      commands::RunCommand(route, spec, item.db, item.args, stream.writer()).status;
  if (again.ok()) return stream.Finish();
  out->resize(start);
  resp::Writer reply(out, item.protocol);
  commands::WriteError(again, reply);
}

}  // namespace metastore::replica
