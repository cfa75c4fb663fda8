// Locks with a TTL, a fencing token and a queue of waiters.
//
// Locks are not keys, so no key command, eviction or import can release, copy or revive one. A lock
// is never handed over: the first waiter has to ask again once it is free. A waiter that has died
// therefore holds up the others only until its place expires, and not for a whole TTL.
//
// All locks share two trees, which leave no tombstones to scan however many locks come and go.
//
//   lock   := db:u8 name:bytes
//   claim  := number:varint deadline_ms:varint owner
//   kElements:   lock 'h'             -> claim          the holder; number: its fencing token
//                lock 'q' ticket:be64 -> claim          a waiter; number: its ticket
//                lock 'w' owner       -> ticket:be64
//   kDeadlines:  deadline_ms:be64 key -> empty          one row for each claim
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "engine/core/txn.h"
#include "engine/core/view.h"
#include "types/tree/tree.h"

namespace metastore::coordination {

// No collection has this id, since theirs begin with a log index.
inline constexpr uint64_t kLockTreesId = 'l';

// Constants of the state machine.
inline constexpr size_t kMaxLockNameBytes = 512;
inline constexpr size_t kMaxOwnerBytes = 256;
inline constexpr int64_t kMaxLockTtlMs = int64_t{365} * 24 * 3600 * 1000;
inline constexpr uint64_t kMaxClaims = 1'000'000;  // holders and waiters of all locks
// A waiter loses its place unless it asks again within this time.
inline constexpr int64_t kPlaceTtlMs = 5000;

struct Claim {
  uint64_t number = 0;
  int64_t deadline_ms = 0;
  std::string owner;
};

class Lock {
 public:
  // The view must outlive the object.
  Lock(const engine::View& view, int db, std::string_view name);

  // These two ignore expired claims.
  std::optional<Claim> Holder() const;
  std::optional<Claim> FirstWaiter() const;
  // Counts expired places until they are swept.
  uint64_t CountWaiters() const;

 protected:
  std::string Key(char tag, std::string_view rest = {}) const;
  std::optional<Claim> Stored(std::string_view key) const;

  const engine::View& view_;
  const types::Tree claims_;

 private:
  std::string prefix_;
};

class WritableLock : public Lock {
 public:
  // The name must outlive the object.
  WritableLock(engine::Txn& txn, int db, std::string_view name, uint64_t max_claims = kMaxClaims)
      : Lock(txn, db, name), txn_(txn), db_(db), name_(name), max_claims_(max_claims) {}

  // Returns the fencing token, or 0 if another owner holds the lock or is ahead in the queue. With
  // `queue`, the owner then takes or keeps a place. For the holder this is Renew.
  Result<uint64_t> Acquire(std::string_view owner, int64_t ttl_ms, bool queue);
  // Returns the unchanged token, or 0 if the owner does not hold the lock. Never moves the deadline
  // back, so a delayed request cannot cut short what a later one has promised.
  uint64_t Renew(std::string_view owner, int64_t ttl_ms);
  // False if the owner does not hold the lock.
  bool Release(std::string_view owner);
  // False if the owner has no place.
  bool Leave(std::string_view owner);

  // These two are for a lock that is arriving from another shard or cluster, and ignore expiry.
  Status Adopt(const Claim& claim, bool is_holder);
  void RemoveHolder();

 private:
  friend void EraseClaim(engine::Txn& txn, const std::string& key);

  uint64_t NewTicket();
  Status Enqueue(std::string_view owner);
  Status CheckCapacity() const;
  void Put(const std::string& key, const Claim& claim);
  void Erase(const std::string& key);

  engine::Txn& txn_;
  const int db_;
  const std::string_view name_;
  const uint64_t max_claims_;
};

uint64_t CountClaims(const engine::View& view);
// `key` is that of a stored holder or waiter.
void EraseClaim(engine::Txn& txn, const std::string& key);

// For the offline check.
Status CheckLocks(const engine::View& view);

}  // namespace metastore::coordination
