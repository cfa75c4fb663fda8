// Batches: how commands reach the state machine, and how its replies return to an I/O thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "commands/core/call_stats.h"
#include "commands/core/context.h"
#include "commands/core/slow_command.h"
#include "engine/core/events.h"
#include "resp/refusal.h"
#include "types/core/lookups.h"

namespace metastore {
class SpillFile;  // disk/spill_file.h
class SpilledBytes;
}  // namespace metastore

namespace metastore::replica {

// What one item of a batch is. The state machine itself runs the kinds for which IsCommandKind
// holds, and features register the others. A new feature declares a free number in its own folder.
enum class ItemKind : uint8_t {
  kWrite = 0,  // runs on every replica
  kRead = 1,   // a read behind unanswered writes of its connection: runs on the accepting node only
  kExpire = 2,        // the leader's expirer: delete these keys if they are still due
  kReclaim = 3,       // remove the remains of flushed databases
  kExpireFields = 4,  // the same as kExpire for fields of hashes
  // A transaction: the keys that its client watched, and items of kWrite and kRead. They run one
  // behind the other, none of them if a watched key is another version by then.
  kTransaction = 5,
  kTopology = 6,   // where a node serves clients, or who leads and who is there (topology.h)
  kConvert = 7,    // a step of types/legacy/conversion.h; from state machine 9
  kFollow = 9,     // a step of a live import; from state machine 9
  kEvict = 10,     // victims that the leader chose; from state machine 9
  kSettings = 11,  // cluster-wide options (settings_item.h); from state machine 9
  kWait = 12,      // a blocking write that may join a wait queue; from state machine 9
  kPresence = 13,  // a report on a node's clients, without a reply; from state machine 9
  kSweep = 14,     // removes expired ONCE tokens, locks and lock waiters; from state machine 9
  kVerdict = 15,   // decides a long script (machine/verdicts/verdict.h); from state machine 10
  kLowDisk = 27,   // sets WriteRules::low_disk for its batch; from state machine 14
};
inline constexpr size_t kItemKinds = 128;

inline bool IsCommandKind(ItemKind kind) {
  return kind == ItemKind::kWrite || kind == ItemKind::kRead || kind == ItemKind::kTransaction;
}

// A key that a transaction depends on.
struct WatchedKey {
  int db = 0;
  uint64_t version = 0;  // types::WatchToken
  std::string key;
};

// Gathers the commands of one loop turn. io role.
class BatchBuilder {
 public:
  // Item describes the last two.
  void Add(ItemKind kind, int protocol, int db, commands::Args args,
           std::optional<std::string_view> user = {}, bool is_over_http = false);
  // `commands` are the items of another builder, which is empty then.
  void AddTransaction(int protocol, const std::vector<WatchedKey>& watched, BatchBuilder* commands);
  uint32_t count() const { return count_; }
  size_t bytes() const { return body_.size(); }
  // The encoded items; the builder is empty again.
  std::string Take();

 private:
  std::string body_;
  uint32_t count_ = 0;
  size_t expected_bytes_ = 0;  // a batch is usually about as large as the previous one
};

// Why a batch has no replies.
enum class BatchOutcome : uint8_t {
  kApplied,
  kNotApplied,  // CLUSTERDOWN: certainly not applied, and will not be
  kUnknown,     // UNKNOWNOUTCOME: may have been applied, or may still be
};

// Whether a command ran. With kMoved and kHeld, its slot was not served here (machine/routing).
// With kDeferred it is a read that the I/O thread must run (machine/logged_reads.h).
enum class Routed : uint8_t { kRan, kMoved, kHeld, kDeferred };

struct BatchReply {
  // Of each command of the batch.
  struct End {
    size_t at = 0;         // where its reply ends in `bytes`
    int64_t ns = 0;        // that it ran
    bool wakes = false;    // it left something for a blocked client that is not served yet
    bool changed = false;  // it had an effect on the state, beyond commands::IdlePolls
    Routed routed = Routed::kRan;
    uint16_t slot = 0;  // unless it ran
    types::LookupCounts lookups = {};
    resp::Cause refusal = resp::Cause::kNone;  // if its reply is one
  };
  // One that ran for OwnClientSettings::slow_ns, alone or in a transaction.
  struct Slow {
    uint32_t item;
    commands::SlowCommand command;
  };

  uint64_t ticket = 0;
  BatchOutcome outcome = BatchOutcome::kApplied;
  std::string bytes;  // the replies one after the other
  std::vector<End> ends;
  std::vector<Slow> slow;
  std::vector<commands::CallStats> script_calls;
  // Replies on disk, for which `bytes` has placeholders (reply_keeper.h).
  std::vector<std::shared_ptr<const SpilledBytes>> spilled;
  // For each deferred read, the state at its place. `bytes` has its item instead of a reply.
  std::vector<std::shared_ptr<const engine::View>> views;
};

// What concerns the commands of this node's clients alone: no replica's state depends on it.
struct OwnClientSettings {
  types::EncodingLimits encoding_limits;  // for reads ordered through Raft
  int64_t slow_ns = INT64_MAX;
  int64_t large_reply_bytes = INT64_MAX;  // such a command is reported like a slow one
};

class BusyKeys;

struct ReadPermission {
  uint64_t ticket = 0;
  bool granted = false;    // false: no quorum within the request timeout
  bool logs_time = false;  // answers LogTime, whose tickets are separate, and permits no read
  // If set, this is only for the reads that it permits (apply_backlog.h), and the answer follows.
  std::shared_ptr<const BusyKeys> busy = nullptr;
};

// Where answers for one io loop go. The calls come from the raft and apply threads and must only
// hand the value over.
class LaneSink {
 public:
  virtual ~LaneSink() = default;
  virtual void Deliver(BatchReply reply) = 0;
  virtual void Deliver(ReadPermission permission) = 0;
  // Of a commit, before the replies of that commit: a client's own reply does not overtake what its
  // command has caused.
  virtual void Deliver(std::shared_ptr<const engine::CommitEvents> events) { (void)events; }
  // Apply role: called after a commit; returns when the loop has room for the events of another.
  // What it makes of them may be much more than they are, so it must be able to hold apply back.
  virtual void AwaitRoomForEvents() {}
  // Any thread: whether that would return at once.
  virtual bool HasRoomForEvents() const { return true; }
  // Where replies go if that many more bytes of them are too many for memory; otherwise null.
  virtual SpillFile* SpillFileFor(size_t /*bytes*/) const { return nullptr; }
  // Whether memory takes that many more bytes of replies that the disk has not taken. If not, the
  // client gets an error in place of its reply.
  virtual bool HasRoomForReplies(size_t bytes) const {
    (void)bytes;
    return true;
  }
};

using Lane = uint32_t;  // index of an io loop
// For a batch that no client waits for: its reply is dropped.
inline constexpr Lane kNoLane = (1 << 20) - 1;

}  // namespace metastore::replica
