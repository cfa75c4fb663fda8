#include "server/polling/idle_writes.h"

#include <xxhash.h>

#include <algorithm>

#include "machine/trial_txn.h"
#include "server/session/transaction.h"

namespace metastore::server {

IdleWrites::Signature IdleWrites::SignatureOf(const Command& command, int db, commands::Args args) {
  constexpr size_t kHashedBytes = 1024;
  const commands::CommandSpec& spec = *command.spec;
  if (!replica::TrialTxn::MayRun(spec)) return kNeverIdle;
  if (replica::TrialTxn::Publishes(spec)) return kMessages;
  // Where the first key has no fixed place, as in EVAL and LMPOP, it is among three arguments.
  const auto first = static_cast<size_t>(std::max(spec.keys.first, 1));
  const size_t end = std::min(args.size(), first + (spec.keys.first > 0 ? 1 : 3));
  uint64_t hash = uint64_t{command.index} * engine::kDatabases + static_cast<uint64_t>(db);
  for (size_t i = first; i < end; ++i) {
    hash = XXH3_64bits_withSeed(args[i].data(), std::min(args[i].size(), kHashedBytes), hash);
  }
  return FromHash(hash);
}

IdleWrites::Signature IdleWrites::SignatureOf(const Transaction& transaction) {
  if (transaction.writes() == 0 || transaction.locals() > 0 || !transaction.watched().empty())
    return kNeverIdle;
  Signature all = kMessages;
  for (size_t i = 0; i < transaction.size(); ++i) {
    const commands::CommandSpec& spec = *transaction.command(i).spec;
    if (!replica::TrialTxn::MayRun(spec)) return kNeverIdle;
    if (spec.handler.write == nullptr || replica::TrialTxn::Publishes(spec)) continue;
    const Transaction::Queued queued = transaction.at(i);
    const Signature own = SignatureOf(*queued.command, queued.db, queued.args);
    all = FromHash(XXH3_64bits_withSeed(&own, sizeof own, all));
  }
  return all;
}

void IdleWrites::Record(Signature signature, bool was_idle) {
  if (signature == kNeverIdle || signature == kMessages) return;
  std::atomic<uint32_t>& slot = SlotOf(signature);
  const uint32_t held = slot.load(std::memory_order_relaxed);
  if ((held & ~kTrialScore) != signature) {
    if (was_idle) slot.store(signature | kFirstScore, std::memory_order_relaxed);
  } else {
    slot.store(was_idle ? std::min(held + 1, signature | kTrialScore) : 0,
               std::memory_order_relaxed);
  }
}

}  // namespace metastore::server
