// Piece: a decoded value, or a consecutive part of a large one. ValueReader makes pieces, chunks
// carry them through the log, and StorePiece appends them to a key. A piece borrows its bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "engine/core/txn.h"
#include "types/core/keyspace.h"
#include "types/stream.h"
#include "types/stream_producers.h"

namespace metastore::rdb {

// Bounds the items in a piece of a file or chunk. Only a single stream entry can come near it.
inline constexpr uint64_t kMaxPieceItems = 1 << 21;

struct Piece {
  // An owner is an index into Group::consumers, or one of these.
  static constexpr uint64_t kUnassigned = UINT64_MAX;
  static constexpr uint64_t kReleased = UINT64_MAX - 1;

  struct Entry {
    types::StreamId id;
    uint64_t elements = 0;  // how many of them are its fields and values
  };
  struct Totals {
    types::StreamId last_id;
    types::StreamId max_deleted_id;
    uint64_t entries_added = 0;
  };
  struct Pending {
    types::StreamId id;
    uint64_t owner = kUnassigned;
    int64_t delivered_ms = 0;
    uint64_t deliveries = 0;
  };
  struct Consumer {
    std::string_view name;
    bool continued = false;  // an earlier piece has created it
    int64_t seen_ms = 0;
    int64_t active_ms = types::kNeverActive;
  };
  // RDB lists a group's pending entries before their owners, which may thus be in a later piece.
  struct Assignment {
    types::StreamId id;
    uint64_t owner = kReleased;
  };
  struct Group {
    std::string_view name;
    bool continued = false;
    types::StreamId last_id;
    std::optional<int64_t> entries_read;  // none: estimate it
    std::vector<Consumer> consumers;
    std::vector<Pending> pending;  // ascending
    std::vector<Assignment> assignments;
  };

  // Clears `elements` and all that follows it.
  void ClearContents();

  types::Type type = types::Type::kString;
  uint64_t number = 0;
  bool last = true;
  bool listpack_set = false;

  // One part of a string; elements; members; fields and values in turn; or what a ModuleCodec made.
  std::vector<std::string_view> elements;
  std::vector<double> scores;
  std::vector<int64_t> deadlines_ms;  // of all fields or of none; Unix time, 0 for no expiry

  std::vector<Entry> entries;
  std::optional<Totals> totals;
  std::vector<Group> groups;
  std::optional<types::ProducerSettings> producer_settings;
  std::vector<types::ProducerMessage> messages;
};

// Whether a ModuleCodec stores the piece, which needs state machine kBoundedWork.
bool IsOfModule(const Piece& piece);
// Of members, fields or groups.
bool HasDistinctNames(const Piece& piece);
bool HasDistinctConsumers(const Piece::Group& group);
bool AreValid(const types::ProducerSettings& settings);
// Whether StorePiece may be called. It holds for every piece that ValueReader emits.
bool IsWellFormed(const Piece& piece);

// The key must hold exactly the earlier pieces. False if the piece contradicts them, for example by
// repeating a member; the caller must then roll back. The order of the reads and writes is part of
// the state machine.
[[nodiscard]] bool StorePiece(engine::Txn& txn, int db, std::string_view key, const Piece& piece);

}  // namespace metastore::rdb
