// TokenStore: the tokens of ONCE and their replies. Apply role.
//
// Tokens expire in the order of their arrival and are rarely read, so they are stored as a queue of
// chunks. A new token costs an append and a probe of an index in memory, which Load rebuilds.
//
// In state machine 11 an aborted transaction rolls back the stored chunks but not the queue. A
// chunk may then be missing, which counts as empty, and the counts may be too high or too low. The
// first entry of state machine 12 corrects them.
//
//   'o'             value := first:varint next:varint tokens:varint bytes:varint oldest_ms:varint
//                            [slotted:varint slotless_ms:varint]
//   'o' chunk:be64  value := time_ms:be64 record+
//   record := user:bytes token:bytes fingerprint:be64 protocol:u8 [slot:varint] [time_ms:varint]
//             reply:bytes          the two highest bits of `protocol` announce the optional fields
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/algorithms/crc16.h"
#include "base/status.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/txn.h"
#include "engine/core/view.h"
#include "features/coordination/state/shared_values.h"
#include "features/coordination/state/token_index.h"
#include "machine/prefix.h"

namespace metastore::coordination {

using replica::kMaxStoredReplyBytes;
using replica::kMaxTokenBytes;

// Constants of the state machine.
// Counted for each token in addition to its record. It covers the token's share of the index.
inline constexpr uint64_t kTokenOverheadBytes = 32;
// The Txn holds an entry's records in memory, outside the budget of its commands.
inline constexpr uint64_t kMaxEntryTokenBytes = 32 << 20;

struct TokenLimits {
  int64_t retention_ms = 0;
  uint64_t max_bytes = 0;

  static TokenLimits Of(const engine::ClusterSettings& settings) {
    const auto& own = settings.Shared<SharedValues>();
    return {std::min(own.retention_seconds, INT64_MAX / 1000) * 1000,
            static_cast<uint64_t>(own.max_bytes)};
  }
};

// The slot of a token whose command names only the change stream, which never leaves its shard.
inline constexpr int kUnmovingSlot = kSlots;

struct OnceRequest {
  std::string_view user;
  std::string_view token;
  uint64_t fingerprint = 0;  // of the command
  uint8_t protocol = 2;
  std::optional<int> slot = {};  // with `cluster-strict`: the command's, or else the token's
};

struct StoredToken {
  // Allows for the difference between the clocks of two shards.
  bool HasExpiredEverywhere(int64_t now_ms, const TokenLimits& limits) const;
  bool may_move() const { return request.slot && request.slot != kUnmovingSlot; }

  OnceRequest request;
  std::string_view reply;  // empty: it exceeded kMaxStoredReplyBytes
  int64_t time_ms = 0;     // when the command ran
  bool has_moved = false;  // it ran on another shard, so its chunk is younger
  uint64_t counted_bytes = 0;
};

struct TokenQueue {
  uint64_t first = 0;  // the chunks are [first, next)
  uint64_t next = 0;
  uint64_t tokens = 0;
  uint64_t bytes = 0;
  uint64_t oldest_ms = 0;   // no chunk is older
  uint64_t slotted = 0;     // tokens that have a slot
  int64_t slotless_ms = 0;  // the time of the last other token, while some have a slot

  static TokenQueue Read(const engine::View& view);
  // Some token must be without a slot, and no chunk may be open.
  int64_t LastSlotlessMs(const engine::View& view) const;
  bool operator==(const TokenQueue&) const = default;
  bool MayHaveExpired(int64_t now_ms, const TokenLimits& limits) const {
    return first < next && now_ms - static_cast<int64_t>(oldest_ms) > limits.retention_ms;
  }
};

class TokenStore {
 public:
  void Load(const engine::View& view);

  // Returns the first reply to a known token, which is valid until the next call. Returns an empty
  // reply if the command is to run, and an error for the client if it must not.
  Result<std::string_view> Admit(engine::Txn& txn, const TokenLimits& limits,
                                 const OnceRequest& request);
  // Records the reply to a request that Admit has just let run.
  void Add(engine::Txn& txn, const OnceRequest& request, std::string_view reply);
  // Stores a token of another shard, unless it is here already. False: the store is full.
  bool Adopt(engine::Txn& txn, const TokenLimits& limits, const StoredToken& token);

  // Corrects what state machine 11 has left, once an entry of a later one begins.
  void BeginEntry(engine::Txn& txn);
  // Removes a bounded number of expired tokens.
  void Sweep(engine::Txn& txn, const TokenLimits& limits);
  // Writes what is still buffered.
  void EndEntry(engine::Txn& txn);

 private:
  std::string_view ReadChunk(const engine::View& view, uint64_t number);
  // The stored token that decides on the request. It is valid until the next call.
  std::optional<StoredToken> Find(const engine::View& view, const TokenLimits& limits,
                                  const OnceRequest& request);
  // Returns the counted bytes.
  uint64_t Append(engine::Txn& txn, const StoredToken& token);
  void CloseChunk(engine::Txn& txn);
  // Call it before each change. A rollback restores the queue and then calls `undo`.
  template <class Undo>
  void Change(engine::Txn& txn, Undo undo);
  void DropOldestIfExpired(engine::Txn& txn, const TokenLimits& limits);

  TokenQueue queue_;
  bool queue_changed_ = false;
  bool may_be_miscounted_ = false;
  TokenIndex index_;
  std::string open_chunk_;  // its number is queue_.next
  std::string read_chunk_;
  std::string found_reply_;
  uint64_t entry_bytes_ = 0;
};

// An estimate of the tokens that expired over a second ago. The delay lets one entry remove many.
uint64_t CountTokensToSweep(const engine::View& view);

// For the offline check.
Status CheckTokens(const engine::View& view);

}  // namespace metastore::coordination
