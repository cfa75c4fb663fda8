#include "engine/blob_files.h"

#include <rocksdb/metadata.h>

#include <algorithm>
#include <bit>
#include <optional>
#include <string_view>
#include <vector>

#include "base/algorithms/crc32c.h"
#include "base/coding.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

constexpr uint64_t kMinGarbageBytes = 4 << 20;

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

// What one collection rewrites: the blob files up to that number, and the key range of the tables
// that refer to them.
struct Victims {
  uint64_t last_blob_file = 0;
  std::string first_key, last_key;
};

// While the share is above 0, compactions move the values out of that share of the blob files,
// oldest first.
Status SetCollectedShare(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family, double share) {
  const rocksdb::Status status =
      db->SetOptions(family, {{"enable_blob_garbage_collection", share > 0 ? "true" : "false"},
                              {"blob_garbage_collection_age_cutoff", std::to_string(share)}});
  // The options take effect even if their file does not fit on the disk, and nothing reads it.
  if (status.ToString().find(rocksdb::Status::NoSpace().ToString()) != std::string::npos) {
    return Status::Ok();
  }
  return FromRocks(status, "cannot configure the collection of blob files");
}

// Compacts the tables in the range into the next level that has any, which reveals the values that
// they have overwritten. The last level is rewritten in place.
Status CompactLevel(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family, const Victims& victims,
                    size_t level) {
  rocksdb::ColumnFamilyMetaData meta;
  db->GetColumnFamilyMetaData(family, &meta);
  const size_t last_level = meta.levels.size() - 1;
  std::vector<std::string> inputs;
  for (const rocksdb::SstFileMetaData& table : meta.levels[level].files) {
    const bool in_range =
        table.largestkey >= victims.first_key && table.smallestkey <= victims.last_key;
    if (level == last_level ? RefersToBlobsUpTo(table, victims.last_blob_file) : in_range) {
      inputs.push_back(table.name);
    }
  }
  if (inputs.empty()) return Status::Ok();
  size_t output = std::min(level + 1, last_level);
  while (output < last_level && meta.levels[output].files.empty()) ++output;
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kDisableCompressionOption;  // the family's own
  options.output_file_size_limit = db->GetOptions(family).target_file_size_base;
  const rocksdb::Status status =
      db->CompactFiles(options, family, inputs, static_cast<int>(output));
  // Any other refusal means that a background compaction has the files.
  const bool failed = status.IsIOError() || status.IsCorruption();
  return failed ? FromRocks(status, "cannot compact blob files") : Status::Ok();
}

}  // namespace

Status CollectBlobGarbage(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family, bool urgent) {
  uint64_t total = 0, garbage = 0;
  db->GetIntProperty(family, rocksdb::DB::Properties::kLiveBlobFileSize, &total);
  db->GetIntProperty(family, rocksdb::DB::Properties::kLiveBlobFileGarbageSize, &garbage);
  if (garbage < std::max(kMinGarbageBytes, total / (urgent ? 1024 : 3))) return Status::Ok();

  rocksdb::ColumnFamilyMetaData meta;
  db->GetColumnFamilyMetaData(family, &meta);
  size_t files = 0;
  for (uint64_t live = 0; files < meta.blob_files.size() && live < kBlobFileBytes; ++files) {
    live += meta.blob_files[files].total_blob_bytes - meta.blob_files[files].garbage_blob_bytes;
  }
  if (files == 0) return Status::Ok();
  const uint64_t last_blob_file = meta.blob_files[files - 1].blob_file_number;
  std::optional<Victims> victims;
  for (const rocksdb::LevelMetaData& level : meta.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      if (!RefersToBlobsUpTo(table, last_blob_file)) continue;
      if (!victims) victims = Victims{last_blob_file, table.smallestkey, table.largestkey};
      victims->first_key = std::min(victims->first_key, table.smallestkey);
      victims->last_key = std::max(victims->last_key, table.largestkey);
    }
  }
  if (!victims) return Status::Ok();

  // A compaction of the whole range would be one call, but it can flush (flush/flush_guard.h).
  const double share =
      (static_cast<double>(files) + 0.5) / static_cast<double>(meta.blob_files.size());
  Status status = SetCollectedShare(db, family, std::min(1.0, share));
  for (size_t level = 0; status.ok() && level < meta.levels.size(); ++level) {
    status = CompactLevel(db, family, *victims, level);
  }
  const Status reset = SetCollectedShare(db, family, 0);
  return status.ok() ? reset : status;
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

// Debian's RocksDB computes the CRC32C of blobs in software. A static link replaces that function.
extern "C" uint32_t __wrap__ZN7rocksdb6crc32c6ExtendEjPKcm(uint32_t crc, const char* data,
                                                           size_t size) {
  return metastore::ExtendCrc32c(crc, {data, size});
}
