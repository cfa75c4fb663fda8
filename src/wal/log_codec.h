// What the items of the Raft log's files say (log_segment.h has the bytes around them).
//
//   'f' first:varint last:varint [term:varint]   begins a head: the oldest file that is needed with
//                                         it, and the index and term of the last entry before it
//   'h' term:varint voted_for:varint commit_index:varint
//   's' start                             entries up to it are gone
//   'n' start                             all entries are gone, the next one follows it
//   'r' name_len:varint name value        a named record
//   'e' index:varint term:varint type:u8 data    those from `index` on are gone, then this is the
//   last 'c'                                   the log goes on in the file with the next number
//   start := term:varint index:varint membership      (as in raft/types.h)
//
// A head goes on with 'h', 's' and 'r' items that repeat what was said before it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/coding.h"
#include "base/status.h"
#include "raft/types.h"

namespace metastore::engine {

inline constexpr char kFileItem = 'f';
inline constexpr char kHardStateItem = 'h';
inline constexpr char kStartItem = 's';
inline constexpr char kRestartItem = 'n';
inline constexpr char kRecordItem = 'r';
inline constexpr char kEntryItem = 'e';
inline constexpr char kContinuedItem = 'c';

inline std::string EncodeHardState(const raft::HardState& state) {
  std::string value;
  PutVarint(&value, state.term);
  PutVarint(&value, state.voted_for);
  PutVarint(&value, state.commit_index);
  return value;
}

inline bool DecodeHardState(std::string_view value, raft::HardState* state) {
  return TakeVarint(&value, &state->term) && TakeVarint(&value, &state->voted_for) &&
         TakeVarint(&value, &state->commit_index) && value.empty();
}

inline std::string EncodeStart(const raft::Position& start, const raft::Membership& membership) {
  std::string value;
  PutVarint(&value, start.term);
  PutVarint(&value, start.index);
  value += raft::EncodeMembership(membership);
  return value;
}

inline bool DecodeStart(std::string_view value, raft::Position* start,
                        raft::Membership* membership) {
  if (!TakeVarint(&value, &start->term) || !TakeVarint(&value, &start->index)) return false;
  Result<raft::Membership> decoded = raft::DecodeMembership(value);
  if (!decoded.ok()) return false;
  *membership = std::move(*decoded);
  return true;
}

// The fields before the data of an entry.
inline constexpr size_t kMaxEntryHeadBytes = 21;
inline std::string EncodeEntryHead(const raft::Entry& entry) {
  std::string head;
  PutVarint(&head, entry.index);
  PutVarint(&head, entry.term);
  head.push_back(static_cast<char>(entry.type));
  return head;
}

inline bool TakeEntryHead(std::string_view* value, raft::Entry* entry) {
  uint8_t type;
  if (!TakeVarint(value, &entry->index) || !TakeVarint(value, &entry->term) ||
      !TakeByte(value, &type) || type > static_cast<uint8_t>(raft::EntryType::kConfChange)) {
    return false;
  }
  entry->type = static_cast<raft::EntryType>(type);
  return true;
}

}  // namespace metastore::engine
