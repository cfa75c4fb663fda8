#include "features/coordination/state/lock.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "commands/core/errors.h"
#include "engine/core/system_keys.h"
#include "engine/core/uncharged.h"
#include "features/coordination/state/lock_rows.h"
#include "resp/refusal.h"
#include "types/tree/whole_trees.h"
#include "types/tree/writable_tree.h"

namespace metastore::coordination {
namespace {

using types::Tree;
using types::TreeCursor;
using types::TreeKind;
using types::WritableTree;

std::string Big64(uint64_t number) {
  std::string bytes;
  PutBig64(&bytes, number);
  return bytes;
}

std::string DeadlineKey(const Claim& claim, std::string_view key) {
  return Big64(static_cast<uint64_t>(claim.deadline_ms)).append(key);
}

}  // namespace

Lock::Lock(const engine::View& view, int db, std::string_view name)
    : view_(view),
      claims_(view, kLockTreesId, TreeKind::kElements),
      prefix_(1, static_cast<char>(db)) {
  PutBytes(&prefix_, name);
}

std::string Lock::Key(char tag, std::string_view rest) const {
  std::string key = prefix_ + tag;
  key.append(rest);
  return key;
}

std::optional<Claim> Lock::Stored(std::string_view key) const {
  std::string value;
  if (!claims_.Get(key, &value)) return std::nullopt;
  return DecodeClaim(value);
}

std::optional<Claim> Lock::Holder() const {
  std::optional<Claim> holder = Stored(Key(kHolderRow));
  if (holder && view_.Expired(holder->deadline_ms)) return std::nullopt;
  return holder;
}

std::optional<Claim> Lock::FirstWaiter() const {
  const std::string queue = Key(kQueueRow);
  for (TreeCursor row = claims_.LowerBound(queue); row.Valid() && row.key().starts_with(queue);
       row.Next()) {
    Claim waiter = DecodeClaim(row.value());
    if (!view_.Expired(waiter.deadline_ms)) return waiter;
  }
  return std::nullopt;
}

uint64_t Lock::CountWaiters() const {
  const std::string queue = Key(kQueueRow);
  return claims_.Rank(engine::PrefixEnd(queue)) - claims_.Rank(queue);
}

Result<uint64_t> WritableLock::Acquire(std::string_view owner, int64_t ttl_ms, bool queue) {
  const std::optional<Claim> holder = Holder();
  if (holder && holder->owner == owner) return Renew(owner, ttl_ms);
  const std::optional<Claim> ahead = holder ? holder : FirstWaiter();
  if (ahead && ahead->owner != owner) {
    if (queue) RETURN_IF_ERROR(Enqueue(owner));
    return uint64_t{0};
  }
  if (!ahead || !Leave(owner)) RETURN_IF_ERROR(CheckCapacity());
  const uint64_t token = txn_.NewRevision();
  Put(Key(kHolderRow), {token, txn_.now_ms() + ttl_ms, std::string(owner)});
  txn_.events().Touch(db_, name_);
  return token;
}

uint64_t WritableLock::Renew(std::string_view owner, int64_t ttl_ms) {
  std::optional<Claim> holder = Holder();
  if (!holder || holder->owner != owner) return 0;
  holder->deadline_ms = std::max(holder->deadline_ms, txn_.now_ms() + ttl_ms);
  Put(Key(kHolderRow), *holder);
  return holder->number;
}

bool WritableLock::Release(std::string_view owner) {
  const std::optional<Claim> holder = Holder();
  if (!holder || holder->owner != owner) return false;
  Erase(Key(kHolderRow));
  return true;
}

bool WritableLock::Leave(std::string_view owner) {
  std::string ticket;
  if (!claims_.Get(Key(kTicketRow, owner), &ticket)) return false;
  Erase(Key(kQueueRow, ticket));
  return true;
}

void WritableLock::RemoveHolder() {
  if (Stored(Key(kHolderRow))) Erase(Key(kHolderRow));
}

Status WritableLock::Adopt(const Claim& claim, bool is_holder) {
  RETURN_IF_ERROR(CheckCapacity());
  if (is_holder) {
    Put(Key(kHolderRow), claim);
    return Status::Ok();
  }
  const std::string ticket = Big64(claim.number);
  if (Stored(Key(kQueueRow, ticket)) || claims_.Get(Key(kTicketRow, claim.owner), nullptr)) {
    return commands::errors::Custom("a waiter for a lock has arrived twice");
  }
  WritableTree(txn_, kLockTreesId, TreeKind::kElements).Put(Key(kTicketRow, claim.owner), ticket);
  Put(Key(kQueueRow, ticket), claim);
  return Status::Ok();
}

// Waiters that came from another shard have tickets of that shard's log, which may be longer.
uint64_t WritableLock::NewTicket() {
  const uint64_t version = txn_.NewVersion();
  if (txn_.machine_version() < engine::kSharding) return version;
  const engine::UnpaidWork unpaid(txn_);
  const std::string queue = Key(kQueueRow);
  const uint64_t end = claims_.Rank(engine::PrefixEnd(queue));
  if (end == 0) return version;
  const TreeCursor last = claims_.At(end - 1);
  if (!last.key().starts_with(queue)) return version;
  return std::max(version, ReadBig64(last.key().data() + queue.size()) + 1);
}

Status WritableLock::Enqueue(std::string_view owner) {
  std::string ticket;
  if (!claims_.Get(Key(kTicketRow, owner), &ticket)) {
    RETURN_IF_ERROR(CheckCapacity());
    ticket = Big64(NewTicket());
    WritableTree(txn_, kLockTreesId, TreeKind::kElements).Put(Key(kTicketRow, owner), ticket);
  }
  Put(Key(kQueueRow, ticket),
      {ReadBig64(ticket.data()), txn_.now_ms() + kPlaceTtlMs, std::string(owner)});
  return Status::Ok();
}

Status WritableLock::CheckCapacity() const {
  if (CountClaims(txn_) < max_claims_) return Status::Ok();
  const std::string reason = "the cluster has reached its limit of " + std::to_string(max_claims_) +
                             " lock holders and waiters";
  return resp::Refusal{resp::Cause::kOtherMemory, reason, "release locks or let them expire"}
      .ToStatus(Code::kLimit);
}

void WritableLock::Put(const std::string& key, const Claim& claim) {
  WritableTree deadlines(txn_, kLockTreesId, TreeKind::kDeadlines);
  if (const std::optional<Claim> old = Stored(key)) CHECK(deadlines.Erase(DeadlineKey(*old, key)));
  deadlines.Put(DeadlineKey(claim, key), "");
  std::string value;
  PutVarint(&value, claim.number);
  PutVarint(&value, static_cast<uint64_t>(claim.deadline_ms));
  WritableTree(txn_, kLockTreesId, TreeKind::kElements).Put(key, value.append(claim.owner));
}

void WritableLock::Erase(const std::string& key) {
  const std::optional<Claim> claim = Stored(key);
  CHECK(claim.has_value());
  CHECK(WritableTree(txn_, kLockTreesId, TreeKind::kDeadlines).Erase(DeadlineKey(*claim, key)));
  WritableTree claims(txn_, kLockTreesId, TreeKind::kElements);
  claims.Erase(key);
  if (key != Key(kHolderRow)) CHECK(claims.Erase(Key(kTicketRow, claim->owner)));
  txn_.events().Touch(db_, name_);
}

uint64_t CountClaims(const engine::View& view) { return Deadlines(view).size(); }

void EraseClaim(engine::Txn& txn, const std::string& key) {
  const RowKey row = RowKey::Of(key);
  WritableLock(txn, row.db, row.name).Erase(key);
}

Status CheckLocks(const engine::View& view) {
  constexpr TreeKind kKinds[] = {TreeKind::kElements, TreeKind::kDeadlines};
  RETURN_IF_ERROR(types::CheckTrees(view, kLockTreesId, kKinds, /*ordered=*/true));
  const Tree claims(view, kLockTreesId, TreeKind::kElements);
  const uint64_t last_revision = engine::ReadRevision(view, engine::kRevisionKey);
  uint64_t holders = 0, waiters = 0;
  for (TreeCursor row = claims.At(0); row.Valid(); row.Next()) {
    RowKey key;
    if (!key.Parse(row.key())) return Status::Corruption("a name that does not decode");
    if (key.tag == kTicketRow) continue;
    const std::optional<Claim> claim = ParseClaim(row.value());
    if (!claim || !Deadlines(view).Get(DeadlineKey(*claim, row.key()), nullptr)) {
      return Status::Corruption("a holder or waiter without a deadline");
    }
    if (key.tag == kHolderRow) {
      ++holders;
      if (claim->number > last_revision) return Status::Corruption("a future fencing token");
      continue;
    }
    ++waiters;
    const std::string lock(row.key().substr(0, row.key().size() - key.rest.size() - 1));
    std::string ticket;
    if (key.tag != kQueueRow || !claims.Get(lock + kTicketRow + claim->owner, &ticket) ||
        ticket != key.rest) {
      return Status::Corruption("a waiter without a ticket");
    }
  }
  const bool exact =
      claims.size() == holders + 2 * waiters && CountClaims(view) == holders + waiters;
  return exact ? Status::Ok() : Status::Corruption("rows that belong to no holder or waiter");
}

}  // namespace metastore::coordination
