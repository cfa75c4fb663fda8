#include "engine/blob_files.h"

#include <rocksdb/metadata.h>

#include <algorithm>
#include <bit>
#include <string_view>
#include <vector>

#include "base/algorithms/crc32c.h"
#include "base/coding.h"
#include "engine/database.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

constexpr uint64_t kMinGarbageBytes = 4 << 20;
constexpr uint64_t kMovedBytes = 32 << 20;

// RocksDB's blob file format, little-endian:
//
//   file   := header record* footer[28] crc:32
//   header := magic:32 version:32 family:32 has_ttl:8 compression:8 expiration_range:128
//   record := key_size:64 value_size:64 expiration:64 crc:32 data_crc:32 key value
constexpr size_t kHeaderBytes = 30;
constexpr size_t kRecordHeaderBytes = 32;
constexpr size_t kFooterBytes = 32;

bool IsChecksum(uint32_t crc, const char* stored) {
  constexpr uint32_t kCrcMask = 0xa282ead8;
  return std::rotr(crc, 15) + kCrcMask == __builtin_bswap32(ReadBig32(stored));
}

// The header has no checksum, but only its compression varies. Family::kData is always the second
// family that is created.
bool IsBlobHeader(std::string header) {
  constexpr size_t kCompressionOffset = 13;
  std::string expected("\x37\x8f\x24\0\1\0\0\0\2", 9);
  expected.resize(kHeaderBytes);
  if (header[kCompressionOffset] == rocksdb::kLZ4Compression) header[kCompressionOffset] = 0;
  return header == expected;
}

bool RefersToBlobsUpTo(const rocksdb::SstFileMetaData& table, uint64_t blob_file) {
  return table.oldest_blob_file_number != 0 && table.oldest_blob_file_number <= blob_file;
}

// While the share is above 0, compactions move the values out of that share of the blob files,
// oldest first.
Status SetCollectedShare(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family, double share) {
  return ChangeOptions(db, family,
                       {{"enable_blob_garbage_collection", share > 0 ? "true" : "false"},
                        {"blob_garbage_collection_age_cutoff", std::to_string(share)}});
}

// Compacts the level's tables in the key range that refers to those blob files into the next level
// that has any, which reveals the values that they have overwritten. The last level is rewritten in
// place. If space is short, one table of the level is rewritten in place instead.
Result<uint64_t> CompactLevel(const Database& database, uint64_t last_blob_file, int level) {
  rocksdb::ColumnFamilyMetaData meta;
  database.db()->GetColumnFamilyMetaData(database.family(Family::kData), &meta);
  std::string_view first_key = kStampKey;
  std::string_view last_key;
  for (const rocksdb::LevelMetaData& any : meta.levels) {
    for (const rocksdb::SstFileMetaData& table : any.files) {
      if (!RefersToBlobsUpTo(table, last_blob_file)) continue;
      first_key = std::min<std::string_view>(first_key, table.smallestkey);
      last_key = std::max<std::string_view>(last_key, table.largestkey);
    }
  }
  Compactor& compactor = database.compactor();
  const int output = compactor.is_short() ? level : LevelBelow(meta, level);
  std::vector<std::string> inputs;
  for (const rocksdb::SstFileMetaData& table : meta.levels[level].files) {
    const bool in_range = table.largestkey >= first_key && table.smallestkey <= last_key;
    if (output == level ? !RefersToBlobsUpTo(table, last_blob_file) : !in_range) continue;
    inputs.push_back(table.name);
    if (compactor.is_short()) break;
  }
  if (inputs.empty() || output == 0) return uint64_t{0};
  return compactor.Run(Family::kData, inputs, output);
}

}  // namespace

Result<bool> CollectBlobGarbage(const Database& database, bool urgent) {
  rocksdb::DB* db = database.db();
  rocksdb::ColumnFamilyHandle* family = database.family(Family::kData);
  const Compactor& compactor = database.compactor();
  uint64_t total = 0, garbage = 0;
  db->GetIntProperty(family, rocksdb::DB::Properties::kLiveBlobFileSize, &total);
  db->GetIntProperty(family, rocksdb::DB::Properties::kLiveBlobFileGarbageSize, &garbage);
  const uint64_t tolerated = total / (urgent ? 1024 : compactor.is_short() ? 16 : 3);
  if (garbage < std::max(kMinGarbageBytes, tolerated)) return false;

  rocksdb::ColumnFamilyMetaData meta;
  db->GetColumnFamilyMetaData(family, &meta);
  // Moved values count as garbage. If that added victims, a file might take many calls to vanish.
  const uint64_t enough = std::min(kMovedBytes, compactor.piece_bytes() / 4);
  size_t files = 0;
  for (uint64_t bytes = 0; files < meta.blob_files.size() && bytes < enough; ++files) {
    bytes += meta.blob_files[files].total_blob_bytes;
    if (!compactor.is_short()) bytes -= meta.blob_files[files].garbage_blob_bytes;
  }
  if (files == 0) return false;

  // A compaction of the whole range would be one call, but it can flush (flush/flush_guard.h).
  const double share =
      (static_cast<double>(files) + 0.5) / static_cast<double>(meta.blob_files.size());
  Status status = SetCollectedShare(db, family, std::min(1.0, share));
  bool found = false;
  for (int level = 0; status.ok() && level <= meta.levels.back().level; ++level) {
    const Result<uint64_t> read =
        CompactLevel(database, meta.blob_files[files - 1].blob_file_number, level);
    status = read.status();
    found = found || (read.ok() && *read > 0);
  }
  RETURN_IF_ERROR(SetCollectedShare(db, family, 0));
  RETURN_IF_ERROR(status);
  return found;
}

Status VerifyBlobFile(const std::string& path, const ReadRules& rules) {
  DirectReader file(rules);
  RETURN_IF_ERROR(file.Open(path));
  uint64_t record = 0, offset = 0;
  const auto damaged = [&] {
    return Status::Corruption(path + " is damaged at offset " + std::to_string(record));
  };
  // Passes the next bytes to `use` in pieces, because a value can have 512 MB.
  std::string_view unused;
  const auto consume = [&](uint64_t count, const auto& use) -> Status {
    while (count > 0) {
      if (unused.empty()) {
        const Result<std::string_view> read = file.Read(offset);
        RETURN_IF_ERROR(read.status());
        if (read->empty()) return damaged();
        unused = *read;
      }
      const std::string_view piece = unused.substr(0, count);
      use(piece);
      unused.remove_prefix(piece.size());
      offset += piece.size();
      count -= piece.size();
    }
    return Status::Ok();
  };
  std::string head;
  const auto keep = [&head](std::string_view piece) { head += piece; };
  RETURN_IF_ERROR(consume(kHeaderBytes, keep));
  if (!IsBlobHeader(head)) return damaged();
  for (;;) {
    record = offset;
    head.clear();
    RETURN_IF_ERROR(consume(kRecordHeaderBytes, keep));
    if (record + kFooterBytes == file.size()) {
      return IsChecksum(Crc32c({head.data(), 28}), &head[28]) ? Status::Ok() : damaged();
    }
    if (!IsChecksum(Crc32c({head.data(), 24}), &head[24])) return damaged();
    uint32_t crc = 0;
    RETURN_IF_ERROR(
        consume(__builtin_bswap64(ReadBig64(&head[0])) + __builtin_bswap64(ReadBig64(&head[8])),
                [&crc](std::string_view piece) { crc = ExtendCrc32c(crc, piece); }));
    if (!IsChecksum(crc, &head[28])) return damaged();
  }
}

}  // namespace metastore::engine
