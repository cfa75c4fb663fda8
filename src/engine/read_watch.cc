#include "engine/read_watch.h"

#include <rocksdb/file_system.h>
#include <rocksdb/version.h>
#include <xxhash.h>

#include <bit>
#include <string>
#include <string_view>
#include <utility>

#include "base/algorithms/crc32c.h"
#include "base/coding.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

constexpr bool kIteratorsDropErrors = ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR < 807;

// RocksDB's block-based table format:
//
//   block  := contents compression:u8 checksum:le32
//   footer := ... magic:le64
constexpr size_t kTrailerBytes = 5;
constexpr size_t kFooterBytes = 53;
constexpr std::string_view kTableMagic = "\xf7\xcf\xf4\x85\xb7\x41\xe2\x88";
constexpr uint32_t kXxh3CompressionFactor = 0x6b9083d9;
constexpr uint32_t kCrcMask = 0xa282ead8;

bool IsSoundBlockOrFooter(std::string_view bytes) {
  if (bytes.size() < kTrailerBytes) return false;
  const size_t size = bytes.size() - kTrailerBytes;
  const uint32_t stored = __builtin_bswap32(ReadBig32(&bytes[size + 1]));
  const auto xxh3 = static_cast<uint32_t>(XXH3_64bits(bytes.data(), size));
  return stored == (xxh3 ^ static_cast<uint8_t>(bytes[size]) * kXxh3CompressionFactor) ||
         stored == std::rotr(Crc32c(bytes.substr(0, size + 1)), 15) + kCrcMask ||
         (bytes.size() == kFooterBytes && bytes.ends_with(kTableMagic));
}

class WatchedFile : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  WatchedFile(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string path)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), path_(std::move(path)) {}

  rocksdb::IOStatus Read(uint64_t offset, size_t n, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* dbg) const override {
    rocksdb::IOStatus status = target()->Read(offset, n, options, result, scratch, dbg);
    rocksdb::Status* error = ReadWatch::error();
    if (error == nullptr) return status;
    if (!status.ok()) {
      *error = rocksdb::Status::IOError(path_, status.ToString());
    } else if (!IsSoundBlockOrFooter(ToView(*result))) {
      *error = rocksdb::Status::Corruption("block checksum mismatch in " + path_ + " offset " +
                                           std::to_string(offset));
    }
    return status;
  }

  // Where this hint is unsupported, RocksDB would read several blocks at once instead.
  rocksdb::IOStatus Prefetch(uint64_t offset, size_t n, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* dbg) override {
    target()->Prefetch(offset, n, options, dbg).PermitUncheckedError();
    return rocksdb::IOStatus::OK();
  }

 private:
  const std::string path_;
};

class WatchedFileSystem : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "metaStore.WatchedFileSystem"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* dbg) override {
    rocksdb::IOStatus status = target()->NewRandomAccessFile(path, options, file, dbg);
    if (path.ends_with(".blob")) return status;  // not made of blocks
    if (status.ok()) {
      *file = std::make_unique<WatchedFile>(std::move(*file), path);
    } else if (ReadWatch::error() != nullptr) {
      *ReadWatch::error() = rocksdb::Status::IOError(path, status.ToString());
    }
    return status;
  }
};

}  // namespace

std::unique_ptr<rocksdb::Env> NewWatchedEnv(std::shared_ptr<rocksdb::FileSystem> files) {
  if (kIteratorsDropErrors) files = std::make_shared<WatchedFileSystem>(files);
  return rocksdb::NewCompositeEnv(files);
}

}  // namespace metastore::engine
