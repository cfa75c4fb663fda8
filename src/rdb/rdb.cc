#include "rdb/rdb.h"

#include <cstring>
#include <utility>

#include "base/algorithms/crc64.h"
#include "base/memory_budget.h"
#include "engine/core/save_point.h"
#include "rdb/rdb_format.h"
#include "rdb/value_reader.h"
#include "rdb/value_writer.h"

namespace metastore::types {
namespace {

std::string_view BodyOf(std::string_view payload) {
  CHECK_GE(payload.size(), rdb::kFooterBytes);
  return payload.substr(0, payload.size() - rdb::kFooterBytes);
}

uint16_t RdbVersionOf(std::string_view payload) {
  uint16_t version = 0;
  std::memcpy(&version, payload.data() + BodyOf(payload).size(), sizeof version);
  return version;
}

}  // namespace

Result<std::string> DumpValue(const engine::View& view, int db, std::string_view key,
                              const Record& record, const EncodingLimits& limits,
                              uint64_t max_bytes, uint16_t rdb_version) {
  const uint16_t needed = rdb::VersionNeeded(view, {db, key}, record.header());
  if (rdb_version == 0) rdb_version = needed;
  RETURN_IF_ERROR(rdb::CheckVersionHolds(rdb_version, needed, {db, key}));
  rdb::Output out(max_bytes);
  if (!rdb::WriteValue(view, {db, key}, record, limits, rdb_version, out))
    return Status(Code::kStringTooLong);
  MemoryBudget::Hold(out.payload().size());
  return out.FinishPayload(rdb_version);
}

bool HasValidFooter(std::string_view payload, uint8_t machine_version) {
  if (payload.size() < rdb::kFooterBytes) return false;
  const uint16_t version = RdbVersionOf(payload);
  const bool known = machine_version >= engine::kMigration ? rdb::IsReadableVersion(version)
                                                           : version <= rdb::kFieldDeadlinesVersion;
  if (!known && machine_version < engine::kBoundedWork) return false;
  uint64_t checksum = 0;
  const size_t covered = payload.size() - sizeof checksum;
  std::memcpy(&checksum, payload.data() + covered, sizeof checksum);
  return Crc64(payload.substr(0, covered)) == checksum;
}

std::string DumpLibraries(const std::vector<std::string>& codes) {
  rdb::Output out(UINT64_MAX);
  for (const std::string& code : codes) {
    out.Byte(rdb::kRdbLibrary);
    out.Bytes(code);
  }
  return out.FinishPayload(rdb::kUsualVersion);
}

Result<std::vector<std::string>> ParseLibraries(std::string_view payload) {
  rdb::Input in(BodyOf(payload));
  rdb::Decoder decoder(&in, kMaxRestoredBytes);
  std::vector<std::string> codes;
  for (uint8_t opcode = 0; in.Byte(&opcode);) {
    std::string_view code;
    if (opcode != rdb::kRdbLibrary || !decoder.String(&code))
      return Status::Corruption("no function libraries");
    codes.emplace_back(code);
  }
  return codes;
}

Result<DumpedValue> DumpedValue::Parse(std::string_view payload, uint64_t max_bytes,
                                       uint8_t machine_version) {
  const std::string_view body = BodyOf(payload);
  const uint16_t label = RdbVersionOf(payload);
  Result<DumpedValue> value = ParseAs(label, body, max_bytes, machine_version);
  if (value.code() != Code::kCorruption || machine_version < engine::kBoundedWork ||
      !body.starts_with(static_cast<char>(rdb::kRdbValkeyHashDeadlines)) ||
      label >= rdb::kValkey9Version) {
    return value;
  }
  // The type has two layouts, and a label that was lowered for an older server suggests either.
  const uint16_t other =
      label < rdb::kFieldDeadlinesVersion ? rdb::kFieldDeadlinesVersion : rdb::kValkey9Version;
  return ParseAs(other, body, max_bytes, machine_version);
}

Result<DumpedValue> DumpedValue::ParseAs(uint16_t rdb_version, std::string_view body,
                                         uint64_t max_bytes, uint8_t machine_version) {
  rdb::Input in(body);
  rdb::Decoder decoder(&in, max_bytes);
  DumpedValue value;
  bool has_value = false;
  rdb::ValueReader reader(&decoder, {rdb_version, machine_version}, [&](rdb::Piece& piece) {
    std::swap(value.piece_, piece);
    has_value = true;
    return true;
  });
  uint8_t type = 0;
  if (!in.Byte(&type) || !reader.Read(type)) {
    if (decoder.over_limit()) return Status(Code::kStringTooLong);
    if (reader.met_unknown_type() && !rdb::IsReadableVersion(rdb_version)) {
      return Status::InvalidArgument("type " + std::to_string(type) + " of RDB version " +
                                     std::to_string(rdb_version));
    }
    return Status::Corruption(std::string(decoder.cause()));
  }
  if (in.left() > 0) return Status::Corruption("bytes after the value");
  if (!reader.unsupported().empty()) return Status::InvalidArgument(reader.unsupported());
  if (!has_value) return Status::Corruption("an empty collection");
  value.storage_ = std::move(decoder.storage());
  return Result<DumpedValue>(std::move(value));
}

bool DumpedValue::Store(engine::Txn& txn, int db, std::string_view key,
                        std::optional<int64_t> deadline_ms) const {
  std::optional<engine::SavePoint> save_point;
  if (rdb::IsOfModule(piece_)) save_point.emplace(&txn);
  WritableKey(txn, db, key).Delete();
  if (!rdb::StorePiece(txn, db, key, piece_)) {
    CHECK_MSG(save_point.has_value(), "a parsed value cannot be stored");
    return false;
  }
  if (deadline_ms) {
    WritableKey stored(txn, db, key);
    if (stored.found() != nullptr) stored.SetDeadline(deadline_ms);
  }
  if (save_point) save_point->Keep();
  return true;
}

}  // namespace metastore::types
