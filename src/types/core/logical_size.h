// The logical size of the data, which maxmemory bounds. A key's size follows from its record alone,
// and WritableKey keeps the sum for each database (KeyCounts::bytes).
//
// Records from before state machine 9 are added by a census, whose bounded steps the leader
// proposes. Until it ends the sum is too low, so no key is evicted or refused by mistake.
//
//   Family::kSystem 'b' := since:be64 0:u8 counted_below:bytes next:bytes     absent: finished
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "engine/core/txn.h"
#include "types/core/keyspace.h"

namespace metastore::types {

// A constant of the state machine, close to what Redis needs for each key.
inline constexpr int64_t kKeyOverheadBytes = 48;

int64_t LogicalBytes(std::string_view key, const Header& header, std::string_view payload);
// Of all databases, in O(1).
int64_t LogicalBytes(const engine::View& view);

// For Header::tree_bytes; zero unless the record is of a paged collection. Reads the root.
uint64_t WeightOf(const engine::View& view, const Header& header, std::string_view payload);

struct Census {
  uint64_t since = 0;  // records from this version on were counted when they were written
  // Positions among the meta keys: a prefix and a hash.
  std::string counted_below;
  std::string next;

  bool HasCounted(std::string_view meta_key, const Header& header) const {
    return header.version >= since || meta_key < counted_below;
  }
  std::string Encode() const;
  static std::optional<Census> Decode(std::string_view value);
  static std::optional<Census> Load(const engine::View& view);
};

// The record's share of KeyCounts::bytes.
int64_t CountedBytes(const engine::Txn& txn, std::string_view meta_key, const Record& record);

// For the first entry of state machine 9 or later.
void BeginCensus(engine::Txn& txn);
// At start and after a snapshot.
void LoadCensus(engine::Txn& txn);
// Does nothing until all collections are converted (conversion.h).
void ContinueCensus(engine::Txn& txn);

}  // namespace metastore::types
