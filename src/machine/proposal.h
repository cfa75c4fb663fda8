// The bytes of a log entry: one entry holds many batches, one batch the commands that one io loop
// of one node took in one turn.
//
//   entry  := version:u8 now_ms:be64 seed:be64 steps:varint memory:varint
//             [expiry_offset_ms:varint command_memory:varint] batch*      (from version 9 on)
//             (the version is the state machine's, see engine/core/machine_version.h; steps and
//             memory limit each script; the leader's configuration says how far)
//   batch  := size:varint  node:varint incarnation:varint seq:varint
//             lane:varint ticket:varint count:varint item*        (size counts what follows it)
//   item   := kind:u8 protocol:u8 db:u8 [len:varint user] argc:varint (len:varint bytes)*argc
//             (a user stands there where the top bit of the kind is set: see Item::user)
//
// The arguments of a kTransaction are two: (db:u8 version:be64 key:bytes)* of the keys that are
// watched, and item* of its commands.
//
// (node, incarnation, seq) is the session's place of the batch and makes it apply once; (lane,
// ticket) is where the accepting node sends the replies and means nothing to the others.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "machine/batch.h"
#include "raft/types.h"
#include "script/arena.h"

namespace metastore::replica {

// Batches share an entry up to this size; a single larger batch has an entry of its own.
inline constexpr size_t kMaxEntryBytes = 4 << 20;

struct BatchHeader {
  raft::NodeId node = 0;
  uint64_t incarnation =
      0;             // of the node's run; larger than those of its earlier runs on this disk
  uint64_t seq = 0;  // 1, 2, 3 … within the incarnation
  Lane lane = 0;
  uint64_t ticket = 0;
  uint32_t count = 0;
};

// A batch is at most so much longer than its body; an entry than its batches.
inline constexpr size_t kMaxBatchHeaderBytes = 64;
inline constexpr size_t kMaxEntryHeaderBytes = 64;

// A batch with its size in front, ready to be put into an entry or a Forward message. An empty
// body with count 0 only takes up its place in the session's sequence.
std::string EncodeBatch(const BatchHeader& header, std::string body);

void BeginEntry(int64_t now_ms, uint64_t seed, std::string* entry,
                const script::Limits& script_limits = {}, uint8_t version = engine::kMachineVersion,
                int64_t expiry_offset_ms = 0, uint64_t command_memory_bytes = 0);

struct Item {
  ItemKind kind = ItemKind::kWrite;
  int protocol = 2;
  int db = 0;
  // A script's client that may not do everything: what it calls is looked at with the rights that
  // the state gives to this user when the item is applied.
  std::optional<std::string_view> user = {};
  std::vector<std::string_view> args;
  bool is_over_http = false;  // set only for what may run a script, from state machine 15
};

// Reads an item off the front of *in, and reuses item->args: kNotFound at the end of *in,
// kCorruption where the bytes break the grammar.
Status TakeItem(std::string_view* in, Item* item);
// The same with a watched key of a transaction.
struct WatchedKeyView {
  int db = 0;
  uint64_t version = 0;
  std::string_view key;
};
Status TakeWatchedKey(std::string_view* in, WatchedKeyView* watched);

// This program does not know how the entry is to be read, let alone computed.
bool IsOfNewerProgram(std::string_view entry);
// Fails, with the remedy, for a version that only development builds wrote.
Status CheckReleased(uint8_t version);

// Reads an entry front to back. Every Next… that meets bytes that break the grammar says
// kCorruption; the end is kNotFound. Views point into the entry.
class EntryReader {
 public:
  explicit EntryReader(std::string_view entry) : rest_(entry) {}
  Status ReadHeader();
  // The same for an entry that is to be applied. One of a newer program ends the process with a
  // sentence.
  void ReadHeaderOrEnd();
  uint8_t version() const { return version_; }
  int64_t now_ms() const { return now_ms_; }
  uint64_t seed() const { return seed_; }
  const script::Limits& script_limits() const { return script_limits_; }
  int64_t expiry_offset_ms() const { return expiry_offset_ms_; }
  uint64_t command_memory_bytes() const { return command_memory_bytes_; }  // 0: no budget
  // What is in force after this entry.
  engine::EntrySettings SettingsAfter(const engine::EntrySettings& before) const;

  // Moves to the next batch, past what is unread of this one.
  Status NextBatch(BatchHeader* header);
  // Moves to the next item of this batch; reuses item->args.
  Status NextItem(Item* item);
  // The encoded batches after this one, and the encoded rest of this one.
  std::string_view unread_batches() const { return rest_; }
  std::string_view unread_items() const { return items_; }

 private:
  std::string_view rest_;   // behind the current batch
  std::string_view items_;  // unread items of the current batch
  uint8_t version_ = 0;
  int64_t now_ms_ = 0;
  uint64_t seed_ = 0;
  script::Limits script_limits_;
  int64_t expiry_offset_ms_ = 0;
  uint64_t command_memory_bytes_ = 0;
};

// Checks that the bytes are exactly one well-formed batch (what a peer forwarded) and reads its
// header.
Status ReadBatch(std::string_view batch, BatchHeader* header);

}  // namespace metastore::replica
