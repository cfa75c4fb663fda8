// The numbers of Redis's serialized form. Valkey shares them up to version 11.
//
//   length := 0b00 6 bits | 0b01 14 bits | 0x80 be32 | 0x81 be64
//   string := length bytes | 0xc0 int8 | 0xc1 int16 | 0xc2 int32 | 0xc3 length size:length LZF
//
// A stream's node is the id of its first entry (two be64) and a listpack:
//   node  := count erased fields:n field*n 0 entry*
//   entry := flags ms seq (same fields: value*n | fields:m (field value)*m) numbers_in_front
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace metastore::rdb {

// An auxiliary field with the code of a function library that other servers would refuse.
inline constexpr std::string_view kLibraryField = "metastore-library";

inline constexpr uint16_t kUsualVersion = 10;            // Redis 7.0; the oldest that is written
inline constexpr uint16_t kActiveTimesVersion = 11;      // Redis 7.2, Valkey 7.2 and 8
inline constexpr uint16_t kFieldDeadlinesVersion = 12;   // Redis 7.4
inline constexpr uint16_t kIdempotenceVersion = 13;      // Redis 8.6
inline constexpr uint16_t kReleasedEntriesVersion = 14;  // Redis 8.8
inline constexpr uint16_t kValkey9Version = 80;

// Whether every type of the version can be read.
constexpr bool IsReadableVersion(uint64_t version) {
  return version <= kReleasedEntriesVersion || version == kValkey9Version;
}
constexpr bool IsWritableVersion(uint64_t version) {
  return version >= kUsualVersion && IsReadableVersion(version);
}
// The newest version that a server such as "redis-7.2" or "valkey-9.1.0" loads.
std::optional<uint16_t> VersionOfTarget(std::string_view target);

// The start of a name from untrusted data, quoted and escaped for a message.
std::string QuoteName(std::string_view name);

inline constexpr size_t kFooterBytes = 10;
// Of the random text that follows a file of unannounced size in the reply to SYNC.
inline constexpr size_t kEndMarkBytes = 40;

// Redis's numbers.
enum RdbType : uint8_t {
  kRdbString = 0,
  kRdbList = 1,
  kRdbSet = 2,
  kRdbZset = 3,  // scores as text
  kRdbHash = 4,
  kRdbZset2 = 5,  // scores as IEEE 754
  kRdbModule = 7,
  kRdbHashZipmap = 9,
  kRdbListZiplist = 10,
  kRdbSetIntset = 11,
  kRdbZsetZiplist = 12,
  kRdbHashZiplist = 13,
  kRdbListQuicklist = 14,
  kRdbStream1 = 15,
  kRdbHashListpack = 16,
  kRdbZsetListpack = 17,
  kRdbListQuicklist2 = 18,
  kRdbStream2 = 19,  // and first id, highest erased id, entries added, entries read of groups
  kRdbSetListpack = 20,
  kRdbStream3 = 21,              // and times of activity of consumers
  kRdbValkeyHashDeadlines = 22,  // the release candidates of Redis 7.4 gave 22 another layout
  kRdbEarlyHashListpackDeadlines = 23,  // only in those candidates
  kRdbHashDeadlines = 24,               // deadlines of fields
  kRdbHashListpackDeadlines = 25,
  kRdbStream4 = 26,  // and the state of XADD IDMP
  kRdbStream5 = 27,  // and the entries that XNACK released
  kRdbArray = 28,
};

// In a file, opcodes take the place of a type. They are numbered downwards, and types upwards.
inline constexpr uint8_t kLowestOpcode = 128;
enum Opcode : uint8_t {
  kRdbKeyMetadataOrSlotImport = 243,  // of Redis and Valkey, respectively
  kRdbSlotSizes = 244,
  kRdbLibrary = 245,
  kRdbModuleData = 247,
  kRdbIdleTime = 248,
  kRdbFrequency = 249,
  kRdbAuxiliary = 250,
  kRdbDatabaseSizes = 251,
  kRdbExpireMs = 252,
  kRdbExpireSeconds = 253,
  kRdbSelect = 254,
  kRdbEnd = 255,
};

inline constexpr uint8_t kLength32 = 0x80;
inline constexpr uint8_t kLength64 = 0x81;
inline constexpr uint8_t kStringInt8 = 0xc0;
inline constexpr uint8_t kStringLzf = 0xc3;

// A node of a list and of a stream: Redis's defaults.
inline constexpr size_t kListNodeBytes = 8192;
inline constexpr uint64_t kPackedNode = 2;
inline constexpr uint64_t kPlainNode = 1;
inline constexpr size_t kStreamNodeBytes = 4096;
inline constexpr size_t kStreamNodeEntries = 100;
inline constexpr int64_t kEntryErased = 1;
inline constexpr int64_t kEntrySameFields = 2;

}  // namespace metastore::rdb
