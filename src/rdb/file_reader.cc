#include "rdb/file_reader.h"

#include <algorithm>
#include <bitset>
#include <string>
#include <utility>

#include "base/algorithms/crc16.h"
#include "engine/core/view.h"
#include "rdb/decoder.h"
#include "rdb/foreign_values.h"
#include "rdb/rdb_format.h"
#include "rdb/value_reader.h"

namespace metastore::rdb {
namespace {

constexpr size_t kHeaderBytes = 9;
constexpr uint16_t kChecksumVersion = 5;

struct FileVersion {
  // Only Valkey's files get Valkey's types, however far Redis counts.
  uint16_t for_values() const {
    return is_valkey ? kValkey9Version : std::min(number, kReleasedEntriesVersion);
  }
  bool is_newer() const { return number > for_values(); }

  uint16_t number = 0;
  bool is_valkey = false;
};

Result<FileVersion> ReadVersion(Input& in) {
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
  if (version == 0) return no_rdb;
  return FileVersion{version, is_valkey};
}

class FileReader {
 public:
  FileReader(Input& in, FileVisitor& visitor, FileVersion version, size_t piece_bytes)
      : in_(in),
        visitor_(visitor),
        version_(version),
        decoder_(&in),
        values_(&decoder_, {.rdb_version = version.for_values(), .piece_bytes = piece_bytes},
                [this](Piece& piece) { return Emit(piece); }) {}

  Status Run() {
    if (version_.is_newer()) {
      visitor_.OnWarning("RDB version " + std::to_string(version_.number) +
                         " is newer than this binary; reading it as far as its types are known");
    }
    for (uint8_t opcode = 0; in_.Byte(&opcode) && ReadItem(opcode);) {
      if (opcode == kRdbEnd) return Status::Ok();
    }
    RETURN_IF_ERROR(visitor_status_);
    RETURN_IF_ERROR(in_.source_status());
    std::string place = "at offset " + std::to_string(in_.offset());
    if (in_value_) place += ", in " + DescribeKey();
    const std::string error = place + ": " + std::string(decoder_.cause());
    if (values_.met_unknown_type()) {
      const std::string version = " of RDB version " + std::to_string(version_.number);
      return visitor_.OnFault(FileFault::kUnknownType, Status::Corruption(error + version));
    }
    if (!has_wrong_checksum_) return Status::Corruption(error);
    return visitor_.OnFault(FileFault::kWrongChecksum, Status::Corruption(error));
  }

 private:
  std::string DescribeKey() const {
    return "key " + QuoteName(name_) + " of database " + std::to_string(key_.db);
  }

  bool Visited(Status status) {
    if (status.ok()) return true;
    visitor_status_ = std::move(status);
    return false;
  }

  bool ReadItem(uint8_t opcode) {
    visitor_.OnOpcode(opcode);
    std::string_view text;
    switch (opcode) {
      case kRdbEnd:
        return version_.number < kChecksumVersion || VerifyChecksum();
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
        return ReadAuxiliary();
      case kRdbLibrary:
        return decoder_.String(&text) && Visited(visitor_.OnLibrary(text));
      case kRdbModuleData:
        return SkipModuleValue(decoder_, &name_) && Visited(visitor_.OnModuleData(name_));
      case kRdbKeyMetadataOrSlotImport:
        return version_.is_valkey ? ReadSlotImport() : ReadKeyMetadata();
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

  bool ReadAuxiliary() {
    std::string_view value;
    if (!ReadName() || !decoder_.String(&value)) return false;
    if (name_ == kLibraryField) return Visited(visitor_.OnLibrary(value));
    if (name_ == "valkey-ver") values_.UseValkeyTypes();
    return Visited(visitor_.OnAuxiliary(name_, value));
  }

  bool ReadKeyMetadata() {
    if (!std::exchange(has_key_metadata_, true)) {
      visitor_.OnWarning("ignoring the metadata that modules have attached to keys");
    }
    return SkipKeyMetadata(decoder_);
  }

  // job_name:string (first_slot last_slot)*
  bool ReadSlotImport() {
    uint64_t ranges = 0;
    if (!decoder_.SkipString() || !decoder_.Count(&ranges)) return false;
    for (uint64_t first = 0, last = 0; ranges > 0; --ranges) {
      if (!decoder_.Length(&first) || !decoder_.Length(&last)) return false;
      if (first > last || last >= kSlots) return decoder_.Fail("an invalid range of slots");
      for (; first <= last; ++first) arriving_slots_.set(first);
      has_arriving_slots_ = true;
    }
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
    // No key follows an unknown opcode.
    if (type >= kLowestOpcode) return values_.Read(type);
    if (!ReadName()) return false;
    key_.name = name_;
    in_value_ = true;
    if (!values_.Read(type)) return false;
    if (values_.corrected_counters()) {
      visitor_.OnWarning(DescribeKey() +
                         ": corrected counters that contradict the stream's entries");
    }
    const std::string& unsupported = values_.unsupported();
    if (!unsupported.empty() && !Visited(visitor_.OnUnsupported(key_, unsupported))) return false;
    in_value_ = false;
    key_.expire_at_ms.reset();
    return true;
  }

  bool Emit(const Piece& piece) {
    // Such a key may be outdated, and the shard that still owns its slot has the current value.
    const bool is_arriving =
        has_arriving_slots_ && arriving_slots_[static_cast<size_t>(KeySlot(key_.name))];
    if (key_.db < engine::kDatabases && !is_arriving) return Visited(visitor_.OnPiece(key_, piece));
    const std::string type =
        std::string(types::TypeName(piece.type)) +
        (is_arriving ? " of an unfinished slot migration" : " in a database above 15");
    return !piece.last || Visited(visitor_.OnUnsupported(key_, type));
  }

  // A server with `rdbchecksum no` writes 0.
  bool VerifyChecksum() {
    const uint64_t computed = in_.Checksum();
    uint64_t stored = 0;
    if (!in_.Little(8, &stored)) return false;
    has_wrong_checksum_ = stored != 0 && stored != computed;
    return !has_wrong_checksum_ || decoder_.Fail("the checksum does not match the data before it");
  }

  Input& in_;
  FileVisitor& visitor_;
  const FileVersion version_;
  Decoder decoder_;
  ValueReader values_;
  KeyHeader key_;
  std::string name_;
  bool in_value_ = false;
  bool has_key_metadata_ = false;
  bool has_wrong_checksum_ = false;
  bool has_arriving_slots_ = false;
  std::bitset<kSlots> arriving_slots_;
  Status visitor_status_;
};

}  // namespace

bool StartsWithMagic(Input& in) {
  std::string_view start;
  return in.Peek(6, &start) && (start.starts_with("REDIS") || start == "VALKEY");
}

Status ReadFile(Input& in, FileVisitor& visitor, size_t piece_bytes) {
  const Result<FileVersion> version = ReadVersion(in);
  if (!version.ok()) return version.status();
  return FileReader(in, visitor, *version, piece_bytes).Run();
}

}  // namespace metastore::rdb
