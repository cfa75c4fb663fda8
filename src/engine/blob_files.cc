#include "engine/blob_files.h"

#include <rocksdb/metadata.h>

#include <algorithm>
#include <bit>
#include <fstream>
#include <optional>
#include <string_view>

#include "base/algorithms/crc32c.h"
#include "base/coding.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

constexpr uint64_t kMinGarbageBytes = 4 << 20;

// RocksDB's blob file format, little-endian:
//
//   file   := header[30] record* footer[28] crc:32
//   record := key_size:64 value_size:64 expiration:64 crc:32 data_crc:32 key value
constexpr size_t kHeaderBytes = 30;
constexpr size_t kRecordHeaderBytes = 32;
constexpr size_t kFooterBytes = 32;

bool HasChecksum(std::string_view bytes, const char* stored) {
  constexpr uint32_t kCrcMask = 0xa282ead8;
  return std::rotr(Crc32c(bytes), 15) + kCrcMask == __builtin_bswap32(ReadBig32(stored));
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
  // The key range of the tables that refer to these files.
  std::optional<std::string> first;
  std::string last;
  for (const rocksdb::LevelMetaData& level : meta.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      const uint64_t oldest = table.oldest_blob_file_number;
      if (oldest == 0 || oldest > meta.blob_files[files - 1].blob_file_number) continue;
      if (!first || table.smallestkey < *first) first = table.smallestkey;
      last = std::max(last, table.largestkey);
    }
  }
  if (!first) return Status::Ok();
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.allow_write_stall = true;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  options.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
  options.blob_garbage_collection_age_cutoff = std::min(
      1.0, (static_cast<double>(files) + 0.5) / static_cast<double>(meta.blob_files.size()));
  const rocksdb::Slice from = *first, to = last;
  const rocksdb::Status status = db->CompactRange(options, family, &from, &to);
  // Any other refusal is temporary.
  const bool failed = status.IsIOError() || status.IsCorruption();
  return failed ? FromRocks(status, "cannot compact blob files") : Status::Ok();
}

Status VerifyBlobFile(const std::string& path) {
  std::ifstream file(path, std::ios::binary | std::ios::ate);
  if (!file) return Status::IoError("cannot open " + path);
  const auto size = static_cast<uint64_t>(file.tellg());
  uint64_t offset = kHeaderBytes;
  file.seekg(kHeaderBytes);
  const auto read = [&](uint64_t count, std::string* out) {
    if (count > size) return false;
    out->resize(count);
    return file.read(out->data(), static_cast<std::streamsize>(count)).good();
  };
  for (std::string head, data; read(kRecordHeaderBytes, &head);
       offset += head.size() + data.size()) {
    if (offset + kFooterBytes == size && HasChecksum({head.data(), 28}, &head[28])) {
      return Status::Ok();
    }
    const uint64_t data_bytes =
        __builtin_bswap64(ReadBig64(&head[0])) + __builtin_bswap64(ReadBig64(&head[8]));
    if (!HasChecksum({head.data(), 24}, &head[24]) || !read(data_bytes, &data) ||
        !HasChecksum(data, &head[28])) {
      break;
    }
  }
  return Status::Corruption(path + " is damaged at offset " + std::to_string(offset));
}

}  // namespace metastore::engine

// Debian's RocksDB computes the CRC32C of blobs in software. A static link replaces that function.
extern "C" uint32_t __wrap__ZN7rocksdb6crc32c6ExtendEjPKcm(uint32_t crc, const char* data,
                                                           size_t size) {
  return metastore::ExtendCrc32c(crc, {data, size});
}
