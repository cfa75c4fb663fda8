// What the record and the rows of a stream hold, as types/stream.h describes them, for those who
// read and write them: stream.cc, and stream_check.cc, which expects damage.
//
// Take... and Decode... say no where the bytes are none of ours.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "types/stream.h"

namespace metastore::types {

// The first byte of a row's key.
inline constexpr char kEntry = 'e';
inline constexpr char kRenewedEntry = 'r';
inline constexpr char kGroup = 'g';
inline constexpr char kConsumerName = 'n';
inline constexpr char kConsumer = 'c';
inline constexpr char kPending = 'p';
inline constexpr char kPendingOf = 'q';
inline constexpr char kClaimQueue = 't';
inline constexpr char kProducerSettings = 'm';
inline constexpr char kMessageByName = 'i';
inline constexpr char kMessageByProducer = 'o';
inline constexpr char kMessageByAge = 'x';

std::string RowKey(char tag);
std::string RowKey(char tag, uint64_t group);
// Of the entries that were last written anew so many times.
std::string EntryPrefix(uint64_t renewed);
// What the keys of the group's pending entries have in place of its number.
inline uint64_t PendingNumber(const StreamGroup& group) {
  return group.renewed << 32 | group.number;
}
std::string ClaimQueueKey(uint64_t group, StreamId id, const PendingEntry& pending);
void PutBigId(std::string* key, StreamId id);
bool TakeBigId(std::string_view* key, StreamId* id);
// The one at the end of a row's key.
StreamId IdOf(std::string_view row);

// --- what they hold ------------------------------------------------------------------------------
std::string EncodeGroup(const StreamGroup& group);
std::optional<StreamGroup> DecodeGroup(std::string_view value);
std::string EncodeConsumer(const StreamConsumer& consumer);
std::optional<StreamConsumer> DecodeConsumer(uint64_t number, std::string_view value);
std::string EncodePending(const PendingEntry& pending);
std::optional<PendingEntry> DecodePending(std::string_view value);
std::string EncodeFields(StreamFields fields);
bool TakeFields(std::string_view bytes, std::vector<std::string_view>* fields);

// --- the record ----------------------------------------------------------------------------------
void PutInfo(std::string* rest, bool spread, const StreamHeader& info);
bool TakeInfo(std::string_view* rest, bool spread, StreamHeader* info);

// Behind it in a packed stream.
struct PackedEntry {
  StreamId id;
  std::string_view fields;  // encoded
};
void PutPacked(std::string* packed, StreamId first, StreamId id, std::string_view fields);
bool TakePacked(std::string_view* packed, StreamId first, PackedEntry* entry);
std::vector<PackedEntry> PackedEntries(std::string_view packed, StreamId first);

}  // namespace metastore::types
