// Values in the serialized form of Redis's DUMP and RESTORE, which is that of its RDB files:
//
//   payload := type:u8 value version:le16 checksum:le64      CRC-64 of all that is in front of it
//
// A payload is written in the form that the value's OBJECT ENCODING names, and by default in the
// oldest version that holds the value, which is 10 (Redis 7.0) for most. Payloads are untrusted.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "engine/core/txn.h"
#include "engine/core/view.h"
#include "rdb/decoder.h"
#include "rdb/piece.h"
#include "types/core/encoding.h"
#include "types/core/keyspace.h"

namespace metastore::types {

// A payload is made and taken whole, as a string's value is.
inline constexpr uint64_t kMaxPayloadBytes = uint64_t{512} << 20;

// About what a value may take in memory on its way from a payload to the disk: some 8,000,000
// elements of a list. What is compressed may stand for 88 times its bytes, and a byte in a listpack
// for a row. A constant of the state machine.
inline constexpr uint64_t kMaxRestoredBytes = uint64_t{1} << 30;

// The payload of a key that was found. kStringTooLong: it would be longer than `max_bytes`.
// kInvalidArgument: the given `rdb_version` cannot hold the value.
Result<std::string> DumpValue(const engine::View& view, int db, std::string_view key,
                              const Record& record, const EncodingLimits& limits,
                              uint64_t max_bytes = kMaxPayloadBytes, uint16_t rdb_version = 0);

// Whether the checksum is right. Entries before kBoundedWork also need a known RDB version.
bool HasValidFooter(std::string_view payload, uint8_t machine_version = engine::kMachineVersion);

// What FUNCTION DUMP gives and FUNCTION RESTORE takes: the codes of libraries. kCorruption: it is
// none; the footer has been looked at.
std::string DumpLibraries(const std::vector<std::string>& codes);
Result<std::vector<std::string>> ParseLibraries(std::string_view payload);

// What a payload holds, checked to the last byte. It refers to the payload's bytes.
class DumpedValue {
 public:
  // The footer has been looked at. kCorruption: it is no value, or one with an element twice, or an
  // empty one that Redis would not keep. kStringTooLong: it would take more than `max_bytes`.
  // kInvalidArgument: the message names its unsupported type.
  static Result<DumpedValue> Parse(std::string_view payload, uint64_t max_bytes = kMaxRestoredBytes,
                                   uint8_t machine_version = engine::kMachineVersion);
  // The bytes of elements stay where they are.
  DumpedValue(DumpedValue&&) = default;

  // Instead of whatever the key holds. False, and nothing has changed, if a module's codec refuses.
  bool Store(engine::Txn& txn, int db, std::string_view key,
             std::optional<int64_t> deadline_ms) const;

 private:
  DumpedValue() = default;
  static Result<DumpedValue> ParseAs(uint16_t rdb_version, std::string_view body,
                                     uint64_t max_bytes, uint8_t machine_version);

  rdb::Piece piece_;
  rdb::Storage storage_;
};

}  // namespace metastore::types
