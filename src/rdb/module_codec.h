// ModuleCodec: the RDB form of a data type that Redis gets from a module. It serves DUMP, RESTORE,
// files and imports, from state machine kBoundedWork on.
//
//   value := id:length field* 0                       id: nine 6-bit characters, 10 bits of version
//   field := 1 signed:length | 2 unsigned:length | 3 float:le32 | 4 double:le64 | 5 string
//
// A value arrives in two stages. Read validates the fields and turns them into elements, whose
// meaning is private to the codec. The elements travel in pieces (piece.h), possibly through the
// log, and Store writes them to a key.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "engine/core/txn.h"
#include "rdb/decoder.h"
#include "rdb/output.h"
#include "rdb/piece.h"
#include "types/core/keyspace.h"

namespace metastore::rdb {

// The most that a codec should put into one element, so that pieces stay small.
inline constexpr uint64_t kModuleElementBytes = 64 << 10;

// The fields of one value, and the destination of its elements. A function that returns false has
// recorded the cause, and the codec must then return false too.
class ModuleReader {
 public:
  using AddElement = std::function<bool(std::string_view element)>;

  // A string in a file is streamed if it is longer than `max_whole_bytes`.
  ModuleReader(Decoder* decoder, uint64_t max_whole_bytes, uint8_t machine_version, AddElement add)
      : decoder_(*decoder),
        max_whole_bytes_(max_whole_bytes),
        machine_version_(machine_version),
        add_(std::move(add)) {}

  uint8_t machine_version() const { return machine_version_; }

  // These fail if the next field is of another kind.
  bool Unsigned(uint64_t* value);
  bool Double(double* value);
  // `read` must take all of the string, whose size is body.left(). It may call what follows.
  bool String(const std::function<bool(Input& body)>& read);

  // Copies an element. A piece may end between any two elements.
  bool Add(std::string_view element) { return add_(element); }
  // Adds the rest of `body` in elements of kModuleElementBytes; only the last may be shorter.
  bool AddParts(Input& body);
  // Charges memory that the codec holds besides its elements.
  bool Spend(uint64_t bytes) { return decoder_.Spend(bytes); }

  // The data is damaged. `cause` is a noun phrase, such as "a Bloom filter without layers".
  bool Fail(std::string_view cause) { return decoder_.Fail(cause); }
  // The data may be valid, but cannot be stored. `feature` follows the type's name in the report,
  // as in "with the options 7". The key can be skipped only if no piece of it was emitted yet, so
  // decide this as early as possible.
  bool Unsupported(std::string feature);
  const std::string& unsupported() const { return unsupported_; }

  // For the caller of the codec: takes the end mark.
  bool End();

 private:
  bool Expect(uint64_t kind);

  Decoder& decoder_;
  const uint64_t max_whole_bytes_;
  const uint8_t machine_version_;
  const AddElement add_;
  std::string unsupported_;
};

// Writes the fields of one value.
class ModuleWriter {
 public:
  explicit ModuleWriter(Output* out) : out_(*out) {}

  void Unsigned(uint64_t value);
  void Double(double value);
  // Calls of Append must then supply exactly `size` bytes.
  void BeginString(uint64_t size);
  // Whether a payload can hold what Append has yet to supply. It charges no memory, so that a value
  // which is too long is not reported as a lack of memory.
  bool Fits() const { return out_.payload().size() + string_bytes_left_ <= out_.max_bytes(); }
  // False: the output has failed or is too long, and the codec should return.
  bool Append(std::string_view part);

 private:
  Output& out_;
  uint64_t string_bytes_left_ = 0;
};

class ModuleCodec {
 public:
  virtual ~ModuleCodec() = default;

  // Reads all fields but not the end mark, and adds at least one element. It must refuse whatever
  // Store would, so that an import fails before it has stored anything. RESTORE runs it during
  // apply, so it must be deterministic.
  virtual bool Read(uint16_t version, ModuleReader& in) const = 0;
  // The key holds exactly the earlier pieces, and is absent for piece 0. It is outside the keyspace
  // until the last piece, and may hold a record of any type until then. Any client with IMPORT can
  // send elements, so they are untrusted. False if they are invalid; the caller then rolls back.
  virtual bool Store(engine::Txn& txn, int db, std::string_view key, const Piece& piece) const = 0;

  virtual uint16_t written_version() const = 0;
  // Writes all fields but not the end mark, holding little of the value in memory.
  virtual void Write(const engine::View& view, const types::Record& record,
                     ModuleWriter& out) const = 0;
};

// Null for a built-in or unknown type. It is defined beside the list of modules.
const ModuleCodec* FindModuleCodec(types::Type type);

}  // namespace metastore::rdb
