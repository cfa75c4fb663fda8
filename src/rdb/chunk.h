// Chunks: the form in which imported data passes through the Raft log. A chunk holds many small
// keys or a part of a large one. commands/chunk_loading.h applies it.
//
//   chunk  := record*
//   record := 0x00 code:bytes                                        a library; ends the chunk
//           | 0x01 key value:bytes                                   a whole string
//           | 0x02 key piece:bytes                                   fields as in TransferPiece
//   key    := db:u8 name:bytes expire_at_ms:varint                   0: no expiry
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "rdb/file_reader.h"

namespace metastore::rdb {

// A chunk ends with the record that reaches either limit. Other writes wait while one is applied.
inline constexpr size_t kChunkBytes = 128 << 10;
// Apply refuses more. A constant of the state machine.
inline constexpr size_t kMaxChunkRecords = 2048;

void AppendKeyRecord(const KeyHeader& key, const Piece& piece, std::string* out);

// Gathers what a FileVisitor receives into chunks. Errors are those of `emit`.
class ChunkBuilder {
 public:
  using Emit = std::function<Status(std::string chunk)>;
  explicit ChunkBuilder(Emit emit) : emit_(std::move(emit)) {}

  Status AddPiece(const KeyHeader& key, const Piece& piece);
  Status AddLibrary(std::string_view code);
  // Takes a result of AppendKeyRecord.
  Status AddRecord(std::string_view record);
  // Emits the rest, if there is any.
  Status Flush();

 private:
  Status EndRecord();

  const Emit emit_;
  std::string chunk_;
  size_t records_ = 0;
};

struct ChunkRecord {
  enum Kind : uint8_t { kLibrary = 0, kString = 1, kPiece = 2 };
  Kind kind = kString;
  KeyHeader key;
  std::string_view body;  // the code, the string or the encoded piece
};

// These take untrusted bytes, to which their results refer, and return false if they are invalid.
bool SplitChunk(std::string_view chunk, std::vector<ChunkRecord>* records);
bool DecodePiece(std::string_view body, Piece* piece);

}  // namespace metastore::rdb
