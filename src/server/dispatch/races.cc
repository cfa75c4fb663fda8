#include "server/dispatch/races.h"

#include <algorithm>
#include <span>
#include <vector>

#include "machine/prefix.h"
#include "machine/presence/status.h"
#include "server/offload/disk_task.h"

namespace metastore::server {
namespace {

std::span<const replica::WatchedKey> KeysOf(const Transaction& transaction) {
  const std::span keys(transaction.watched());
  return keys.first(std::min(keys.size(), replica::Contention::kMaxKeys));
}

}  // namespace

Races::Verdict Races::Judge(Session* session) {
  Transaction& transaction = *session->transaction;
  const int64_t now_ns = turn_->boot_ns();
  if (contention_.IsCalm(now_ns) && replica_->MayReadNow()) return Verdict::kSubmit;
  // A key never returns to an earlier version, so even a stale View can tell that it has changed.
  bool holds = true;
  FromMemory([&] { holds = transaction.Holds(*replica_->NewView()); });
  if (!holds) {
    // A guard decides before the watched keys do, and ONCE may have a stored reply.
    if (replica::IsPrefix(*transaction.command(0).spec)) return Verdict::kSubmit;
    ReportLoss(*session);
    return Verdict::kLost;
  }
  const int64_t attempt_ns = kRoundsPerAttempt * replica_->RoundNs() + kClientTimePerAttemptNs;
  const auto is_owed = [&](const replica::WatchedKey& key) {
    const raft::NodeId first = contention_.First(key.key, now_ns - attempt_ns);
    return first != raft::kNoNode && first != replica_->presence()->node();
  };
  if (std::ranges::none_of(KeysOf(transaction), is_owed)) return Verdict::kSubmit;
  Transaction::Yield& yield = transaction.yield;
  if (yield.until_ns == 0) deadlines_.insert(yield.until_ns = now_ns + attempt_ns);
  yield.changes = changes_;
  return now_ns < yield.until_ns ? Verdict::kYield : Verdict::kSubmit;
}

// The report is a transaction without commands, which fails.
void Races::ReportLoss(const Session& session) {
  if (contention_.IsCalm(turn_->boot_ns()) && replica_->MayReadNow()) return;
  std::vector<replica::WatchedKey> keys;
  for (const replica::WatchedKey& key : KeysOf(*session.transaction)) {
    keys.push_back({key.db, Transaction::kNoVersion, key.key});
  }
  replica::BatchBuilder nothing;
  replica::BatchBuilder report;
  report.AddTransaction(/*protocol=*/2, keys, &nothing);
  batches_->Report(&report, /*vouches=*/false, [](bool) {});
}

}  // namespace metastore::server
