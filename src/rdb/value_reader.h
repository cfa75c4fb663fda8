// ValueReader: decodes and validates one RDB value of any type, for files and for RESTORE. Streams
// are read in value_reader_streams.cc.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/core/released_versions.h"
#include "rdb/compact_forms.h"
#include "rdb/decoder.h"
#include "rdb/piece.h"

namespace metastore::rdb {

class ValueReader {
 public:
  struct Options {
    uint16_t rdb_version = 0;
    // Entries before kMigration refuse the formats of Redis 8 and Valkey 9. Those before
    // kBoundedWork refuse the candidates of Redis 7.4, streams with wrong counters and all
    // module types.
    uint8_t machine_version = engine::kMachineVersion;
    // A piece ends at about this size. By default a value is one piece.
    uint64_t piece_bytes = Input::kUnknownSize;
  };
  // May take the contents of a last piece. False stops the reader.
  using Emit = std::function<bool(Piece& piece)>;

  ValueReader(Decoder* decoder, const Options& options, Emit emit);

  // False: the decoder has the cause, or `emit` failed. An empty collection emits nothing.
  bool Read(uint8_t type);
  // If not empty, Read has skipped a value of this type.
  const std::string& unsupported() const { return unsupported_; }
  // Read has failed before the value's first byte, because it does not know the type.
  bool met_unknown_type() const { return met_unknown_type_; }
  // Read has replaced counters of a stream that contradicted its entries.
  bool corrected_counters() const { return corrected_counters_; }
  // For data of Valkey that is labelled with a version of Redis.
  void UseValkeyTypes() { has_valkey_types_ = true; }

 private:
  // Numbers that a compact form stores among its elements.
  enum class Inline : uint8_t { kNothing, kScores, kDeadlines };
  struct StreamNode;

  // What Decoder::Spend is charged for an element, in addition to its bytes.
  static constexpr uint64_t kElementBytes = 64;

  bool ReadValue(uint8_t type);
  bool IsKnown(uint8_t type) const;
  bool FailUnknownType(uint8_t type);
  bool is_tolerant() const { return options_.machine_version >= engine::kBoundedWork; }
  bool ReadString();
  bool ReadModuleValue();
  bool ReadCounted(types::Type type, const std::function<bool()>& read_one);
  bool ReadCompact(types::Type type, Form form, Inline numbers = Inline::kNothing);
  size_t TupleSize() const;
  bool TakeElement();
  bool TakeField();
  bool AddElement(std::string_view element);
  bool TakeListNode();
  bool TakeBinaryScore();
  bool TakeTextScore();
  bool ReadRedisFieldDeadlines();
  bool TakeEarlyRedisField();
  bool TakeValkeyFieldDeadline();

  bool ReadStream(uint8_t type);
  bool TakeId(types::StreamId* id);
  bool TakeRawId(types::StreamId* id);
  bool TakeTime(int64_t* time_ms);
  bool TakeName(std::string_view* name);
  bool TakeStreamNode();
  bool ChargeStreamNode(std::string_view listpack);
  bool TakeStreamEntries(StreamNode& node);
  bool TakeStreamEntry(StreamNode& node, int64_t flags);
  bool TakeStreamTotals(uint8_t type);
  bool TakeGroup(uint8_t type);
  bool TakePendingEntries(uint64_t count);
  bool TakeConsumer(uint8_t type, uint64_t* assigned);
  bool TakeAssignments(bool released, uint64_t* assigned);
  bool TakeIdempotence();
  bool CheckConsumers();
  bool SplitGroupIfFull();

  bool Charge(uint64_t bytes) {
    bytes_ += bytes;
    return decoder_.Spend(bytes);
  }
  bool full() const { return bytes_ >= options_.piece_bytes; }
  // Called between elements.
  bool SplitIfFull() { return !full() || EndPiece(false); }
  bool EndPiece(bool last);
  bool ExtractNumbers();
  void ClearPiece();

  Decoder& decoder_;
  Input& in_;
  const Options options_;
  const BackLengths back_lengths_;
  const Emit emit_;
  bool has_valkey_types_;
  Piece piece_;
  uint64_t bytes_ = 0;  // the weight of piece_
  Inline inline_ = Inline::kNothing;
  uint64_t stream_length_ = 0;
  types::StreamId last_entry_;
  std::string unsupported_;
  bool met_unknown_type_ = false;
  bool corrected_counters_ = false;
};

}  // namespace metastore::rdb
