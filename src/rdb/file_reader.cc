#include "rdb/file_reader.h"

#include <algorithm>
#include <string>

#include "engine/core/view.h"
#include "rdb/decoder.h"
#include "rdb/foreign_values.h"
#include "rdb/rdb_format.h"
#include "rdb/value_reader.h"

namespace metastore::rdb {
namespace {

constexpr size_t kHeaderBytes = 9;
constexpr uint16_t kChecksumVersion = 5;

Result<uint16_t> ReadVersion(Input& in) {
  const Status no_rdb = Status::Corruption("at offset 0: not the header of an RDB file");
  std::string_view header;
  if (!StartsWithMagic(in) || !in.Take(kHeaderBytes, &header)) {
    return in.source_status().ok() ? no_rdb : in.source_status();
  }
  const bool is_valkey = header.starts_with("VALKEY");
  uint16_t version = 0;
  for (char digit : header.substr(is_valkey ? 6 : 5)) {
    if (digit < '0' || digit > '9') return no_rdb;
    version = static_cast<uint16_t>(10 * version + (digit - '0'));
  }
  if (version == 0 || !IsReadableVersion(version) || is_valkey != (version == kValkey9Version)) {
    return Status::Corruption("at offset 0: RDB version " + std::to_string(version) +
                              " is not supported, only 1 to 14 of Redis and 80 of Valkey");
  }
  return version;
}

class FileReader {
 public:
  FileReader(Input& in, FileVisitor& visitor, uint16_t version, size_t piece_bytes)
      : in_(in),
        visitor_(visitor),
        version_(version),
        decoder_(&in),
        values_(&decoder_, {.rdb_version = version, .piece_bytes = piece_bytes},
                [this](Piece& piece) { return Emit(piece); }) {}

  Status Run() {
    for (uint8_t opcode = 0; in_.Byte(&opcode) && ReadItem(opcode);) {
      if (opcode == kRdbEnd) return Status::Ok();
    }
    RETURN_IF_ERROR(visitor_status_);
    RETURN_IF_ERROR(in_.source_status());
    std::string place = "at offset " + std::to_string(in_.offset());
    if (in_value_)
      place += ", in key " + QuoteName(name_) + " of database " + std::to_string(key_.db);
    return Status::Corruption(place + ": " + std::string(decoder_.cause()));
  }

 private:
  bool Visited(Status status) {
    if (status.ok()) return true;
    visitor_status_ = std::move(status);
    return false;
  }

  bool ReadItem(uint8_t opcode) {
    std::string_view text;
    switch (opcode) {
      case kRdbEnd:
        return version_ < kChecksumVersion || VerifyChecksum();
      case kRdbSelect:
        return ReadDatabase();
      case kRdbExpireSeconds:
        return ReadExpiry(4, 1000);
      case kRdbExpireMs:
        return ReadExpiry(8, 1);
      case kRdbDatabaseSizes:
        return decoder_.SkipLengths(2);
      case kRdbSlotSizes:
        return decoder_.SkipLengths(3);
      case kRdbIdleTime:
        return decoder_.SkipLengths(1);
      case kRdbFrequency:
        return in_.Skip(1);
      case kRdbAuxiliary:
        return ReadName() && decoder_.String(&text) && Visited(visitor_.OnAuxiliary(name_, text));
      case kRdbLibrary:
        return decoder_.String(&text) && Visited(visitor_.OnLibrary(text));
      case kRdbModuleData:
        return SkipModuleValue(decoder_, &name_) && Visited(visitor_.OnModuleData(name_));
      case kRdbKeyMetadataOrSlotImport:
        return decoder_.Fail(version_ == kValkey9Version
                                 ? "an unfinished slot migration; save again after it has ended"
                                 : "a module's key metadata, which is not supported");
      default:
        return ReadKey(opcode);
    }
  }

  bool ReadName() {
    std::string_view name;
    if (!decoder_.String(&name)) return false;
    name_ = name;
    return true;
  }

  bool ReadDatabase() {
    uint64_t db = 0;
    if (!decoder_.Length(&db) || db > INT32_MAX) return decoder_.Fail("an invalid database number");
    key_.db = static_cast<int>(db);
    return true;
  }

  bool ReadExpiry(size_t width, int64_t unit_ms) {
    int64_t time = 0;
    if (!in_.SignedLittle(width, &time)) return false;
    key_.expire_at_ms = std::max<int64_t>(time * unit_ms, 1);
    return true;
  }

  bool ReadKey(uint8_t type) {
    if (!ReadName()) return false;
    key_.name = name_;
    in_value_ = true;
    if (!values_.Read(type)) return false;
    const std::string& unsupported = values_.unsupported();
    if (!unsupported.empty() && !Visited(visitor_.OnUnsupported(key_, unsupported))) return false;
    in_value_ = false;
    key_.expire_at_ms.reset();
    return true;
  }

  bool Emit(const Piece& piece) {
    if (key_.db < engine::kDatabases) return Visited(visitor_.OnPiece(key_, piece));
    const std::string type = std::string(types::TypeName(piece.type)) + " in a database above 15";
    return !piece.last || Visited(visitor_.OnUnsupported(key_, type));
  }

  // A server with `rdbchecksum no` writes 0.
  bool VerifyChecksum() {
    const uint64_t computed = in_.Checksum();
    uint64_t stored = 0;
    if (!in_.Little(8, &stored)) return false;
    return stored == 0 || stored == computed ||
           decoder_.Fail("the checksum does not match the data before it");
  }

  Input& in_;
  FileVisitor& visitor_;
  const uint16_t version_;
  Decoder decoder_;
  ValueReader values_;
  KeyHeader key_;
  std::string name_;
  bool in_value_ = false;
  Status visitor_status_;
};

}  // namespace

bool StartsWithMagic(Input& in) {
  std::string_view start;
  return in.Peek(6, &start) && (start.starts_with("REDIS") || start == "VALKEY");
}

Status ReadFile(Input& in, FileVisitor& visitor, size_t piece_bytes) {
  const Result<uint16_t> version = ReadVersion(in);
  if (!version.ok()) return version.status();
  return FileReader(in, visitor, *version, piece_bytes).Run();
}

}  // namespace metastore::rdb
