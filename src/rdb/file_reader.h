// Reads an RDB file of Redis or Valkey front to back. It holds one piece of one value at a time
// (piece.h), so the memory needed depends only on the largest element. A file of a newer version
// than 14 (Redis) or 80 (Valkey) is read as far as its types are known.
//
//   file := ("REDIS" 4 digits | "VALKEY" 3 digits) (opcode ... | type:u8 key value)* 0xff crc:le64
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/status.h"
#include "rdb/input.h"

namespace metastore::rdb {

struct Piece;

// The approximate size at which a value is split.
inline constexpr size_t kPieceBytes = 128 << 10;

struct KeyHeader {
  int db = 0;
  std::string_view name;
  std::optional<int64_t> expire_at_ms;  // Unix time, positive
};

// Faults after which the keys read so far can still be used.
enum class FileFault : uint8_t {
  kUnknownType,  // its size is unknown too, so nothing after it can be read
  kWrongChecksum,
};

// Views are valid during the call. An error stops ReadFile, which returns it unchanged.
class FileVisitor {
 public:
  virtual ~FileVisitor() = default;

  // The byte that starts a key, its expiry time or any other item has just been taken.
  virtual void OnOpcode(uint8_t /*opcode*/) {}
  // The pieces of a key arrive in order, with nothing between them.
  virtual Status OnPiece(const KeyHeader& key, const Piece& piece) = 0;
  virtual Status OnLibrary(std::string_view code) = 0;
  // A key that metaStore cannot store. `type` is printable, such as "array" or "module type
  // TSDB-TYPE". Returning Ok skips the key.
  virtual Status OnUnsupported(const KeyHeader& key, std::string_view type) = 0;
  // A module's data outside the keyspace, such as index definitions. Returning Ok skips it.
  virtual Status OnModuleData(std::string_view /*module*/) { return Status::Ok(); }
  // Something was corrected or ignored, and no key is lost.
  virtual void OnWarning(std::string_view /*message*/) {}
  // Ends the file in any case, and ReadFile returns the result. `error` says where and why.
  virtual Status OnFault(FileFault /*fault*/, const Status& error) { return error; }
  // Such as "redis-ver" or "repl-stream-db".
  virtual Status OnAuxiliary(std::string_view /*name*/, std::string_view /*value*/) {
    return Status::Ok();
  }
};

// Whether the next bytes look like the start of an RDB file. Takes nothing.
bool StartsWithMagic(Input& in);

// `in` must be at offset 0, and is left after the checksum, which is only verified there.
// kCorruption names the offset, the key and the cause. Errors of the source are passed on.
Status ReadFile(Input& in, FileVisitor& visitor, size_t piece_bytes = kPieceBytes);

}  // namespace metastore::rdb
