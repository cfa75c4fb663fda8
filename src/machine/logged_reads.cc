// The part of StateMachine that tries and defers reads.
#include "machine/logged_reads.h"

#include "base/memory_budget.h"
#include "base/unwind.h"
#include "commands/core/notify.h"
#include "commands/run/bounded_read.h"
#include "engine/txn_history.h"
#include "machine/state_machine.h"
#include "resp/refusal.h"

namespace metastore::replica {
namespace {

// Matching a pattern polls without adding weight.
constexpr int kMaxPolls = 32;

uint64_t MaxDeferredBytes() { return MemoryBudget::MostReadBytes() / 2; }

}  // namespace

bool DeferredReadsHoldMuch() { return engine::TxnHistory::TotalBytes() > MaxDeferredBytes() / 4; }

void BriefRead::OnPoll() {
  if (weight() >= kPollWeight || ++polls_ > kMaxPolls) throw unwind::ReplyLeft();
}

void StateMachine::RunOrDefer(const Item& item, const commands::CommandSpec& spec,
                              std::string* out) {
  engine::Events& events = engine_->txn().events();
  const size_t start = out->size();
  const bool is_placeholder = spec.Has(commands::Trait::kCallsScript);
  const int64_t began_ns = clock_->BootNs();
  const bool may_defer = engine::TxnHistory::TotalBytes() <= MaxDeferredBytes();
  const bool should_try =
      !is_placeholder && (!may_defer || (logged_reply_bytes_ < kMaxLoggedRepliesBytes &&
                                         read_time_.HasRoom(began_ns)));
  if (should_try && (spec.flags & commands::kLargeReply) == 0) {
    ApplyCommand(item, spec, /*own=*/true, /*earlier_bytes=*/0, out);
    logged_reply_bytes_ += out->size() - start;
    return read_time_.Ran(began_ns, clock_->BootNs());
  }
  if (is_placeholder && events.WantsReads()) {
    for (size_t i = kPlaceholderKeysAt; i < item.args.size(); ++i) events.Read(item.args[i]);
  }
  commands::NotifyReads(spec, item.args, &events);
  const bool has_run = should_try && RunIfBrief(item, spec, out);
  if (should_try) read_time_.Ran(began_ns, clock_->BootNs());
  if (has_run) {
    const size_t bytes = out->size() - start;
    logged_reply_bytes_ += bytes;
    return statistics_.timer.EndCommand(spec, item.args, static_cast<int64_t>(bytes), own_clients_);
  }
  out->resize(start);
  if (may_defer) deferred_ = engine_->NewTxnView();
  if (deferred_ == nullptr) {
    constexpr resp::Refusal kRefusal = {
        resp::Cause::kUnansweredReads,
        "pipelined reads that are not answered yet hold half of command-memory",
        "send the command again"};
    return Fail(kRefusal.ToStatus(), start, out);
  }
  BatchBuilder again;
  again.Add(item.kind, item.protocol, item.db, item.args);
  *out += again.Take();
}

bool StateMachine::RunIfBrief(const Item& item, const commands::CommandSpec& spec,
                              std::string* out) {
  {
    brief_read_.Begin(item.args.size());
    const WorkWatch::Scope watched(&brief_read_);
    if (!commands::RunIfShort(OwnReadRoute(/*user=*/nullptr), spec, item.db, item.args,
                              item.protocol, kMaxLoggedReplyBytes, out)) {
      logged_reply_bytes_ += kMaxLoggedReplyBytes;
      return false;
    }
  }
  const WorkWatch::Scope unwatched(nullptr);
  commands::NotifyMisses(engine_->txn(), item.db, spec, item.args, &engine_->txn().events());
  return true;
}

}  // namespace metastore::replica
