#include "engine/reads/table_files.h"

#include <fcntl.h>
#include <rocksdb/file_system.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <memory>
#include <string>
#include <system_error>
#include <utility>

#include "base/os/files.h"
#include "base/shortcuts.h"
#include "disk/file.h"
#include "engine/read_watch.h"
#include "engine/reads/disk_wait.h"
#include "engine/reads/hung_reads.h"
#include "engine/reads/lookup_cost.h"

namespace metastore::engine {
namespace {

using SteadyClock = std::chrono::steady_clock;

// A copy from the page cache takes less than this, plus a nanosecond per byte.
constexpr std::chrono::microseconds kSlowRead(25);
// A few slow attempts may be due to a busy machine. After this many in a row, a thread makes none
// for kDistrustTime.
constexpr std::chrono::microseconds kSlowAttempt(200);
constexpr int kMaxSlowAttempts = 8;
constexpr std::chrono::seconds kDistrustTime(5);
// A slow read that starts this close after the previous one makes the kernel read ahead. A large
// reply would otherwise wait for each block, and change threads twice to do so.
constexpr uint64_t kMaxSequentialGapBytes = 16 << 10;
constexpr size_t kReadAheadBytes = 512 << 10;

// Larger reads are those of compactions and large values, which a busy disk may delay for long.
constexpr size_t kMaxBlockBytes = 256 << 10;
constexpr std::chrono::milliseconds kHungRead(1500);

constinit std::atomic<uint64_t> hung_reads = 0;
// Tests of a real process set it through the environment.
std::atomic<int64_t> pretended_read_ns = [] {
  const char* const ns = std::getenv("METASTORE_TEST_READ_NS");
  return ns == nullptr ? 0 : std::strtoll(ns, nullptr, 10);
}();
constinit thread_local int slow_attempts = 0;
constinit thread_local SteadyClock::time_point distrusted_until;

bool WasSlow(SteadyClock::time_point start, std::chrono::microseconds limit, size_t bytes) {
  return SteadyClock::now() - start > limit + std::chrono::nanoseconds(bytes);
}

rocksdb::IOStatus Refuse(ReadAttempt* attempt) {
  attempt->Refuse();
  return rocksdb::IOStatus::IOError("the read would wait for the disk");
}

rocksdb::IOStatus FromErrno(const std::string& doing) {
  const int number = errno;
  const std::string cause = std::generic_category().message(number);
  return number == ENOENT ? rocksdb::IOStatus::PathNotFound(doing, cause)
                          : rocksdb::IOStatus::IOError(doing, cause);
}

// RocksDB's own class does not expose its descriptor.
class TableFile final : public rocksdb::FSRandomAccessFile {
 public:
  TableFile(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
  ~TableFile() override { ::close(fd_); }
  TableFile(const TableFile&) = delete;
  TableFile& operator=(const TableFile&) = delete;

  rocksdb::IOStatus Read(uint64_t offset, size_t n, const rocksdb::IOOptions& /*options*/,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* /*dbg*/) const override {
    *result = rocksdb::Slice(scratch, 0);
    if (ReadAttempt* attempt = ReadAttempt::current()) {
      if (attempt->refused() || !ReadFromPageCache(offset, n, scratch)) return Refuse(attempt);
      last_end_.store(offset + n, std::memory_order_relaxed);
      LookupMeter::OnFileRead(n);
      *result = rocksdb::Slice(scratch, n);
      return rocksdb::IOStatus::OK();
    }
    const SteadyClock::time_point start = SteadyClock::now();
    const int64_t got = ReadAt(fd_, offset, scratch, n);
    if (got < 0) return FromErrno("cannot read " + path_ + " at offset " + std::to_string(offset));
    const auto done = static_cast<size_t>(got);
    const uint64_t previous_end = last_end_.exchange(offset + n, std::memory_order_relaxed);
    if (const int64_t pretended = pretended_read_ns;
        pretended > 0 ? !IsReadAhead(offset) : WasSlow(start, kSlowRead, n)) {
      if (n <= kMaxBlockBytes && WasSlow(start, kHungRead, n)) ++hung_reads;
      ++SlowReads::OfThread().count;
      SlowReads::OfThread().ns += pretended > 0 ? pretended : (SteadyClock::now() - start).count();
      if (shortcuts::kFileReadAhead && offset >= previous_end &&
          offset - previous_end <= kMaxSequentialGapBytes) {
        // It reads as far ahead as the scan has come, so a short one wastes little.
        const uint64_t step = offset - ahead_of_.exchange(offset + n);
        const bool goes_on = step <= ahead_bytes_ + kMaxSequentialGapBytes;
        ahead_bytes_ = std::min<uint64_t>((goes_on ? ahead_bytes_ + step : n) + n, kReadAheadBytes);
        StartReading(offset + n, ahead_bytes_);
      }
    }
    LookupMeter::OnFileRead(done);
    *result = rocksdb::Slice(scratch, done);
    return rocksdb::IOStatus::OK();
  }

  rocksdb::IOStatus Prefetch(uint64_t offset, size_t n, const rocksdb::IOOptions& /*options*/,
                             rocksdb::IODebugContext* /*dbg*/) override {
    // This is only a hint, and it can block.
    if (ReadAttempt::current() == nullptr) os::ReadAhead(fd_, offset, n);
    return rocksdb::IOStatus::OK();
  }

  void Hint(AccessPattern pattern) override {
    if (pattern == kNormal) os::Advise(fd_, os::Advice::kNormal);
    if (pattern == kRandom) os::Advise(fd_, os::Advice::kRandom);
    if (pattern == kSequential) os::Advise(fd_, os::Advice::kSequential);
  }

 private:
  // It blocks while the disk's queue is full.
  void StartReading(uint64_t offset, size_t n) const {
    os::Advise(fd_, os::Advice::kWillNeed, offset, n);
  }
  // For PretendSlowDisk. Only iterators benefit, because pages are adjacent only by chance.
  bool IsReadAhead(uint64_t offset) const {
    return ReadWatch::error() != nullptr && offset - ahead_of_ < ahead_bytes_;
  }
  // Any failure, also a short read, is left for a blocking read to explain.
  bool ReadFromPageCache(uint64_t offset, size_t n, void* into) const {
    const SteadyClock::time_point start = SteadyClock::now();
    if (start < distrusted_until || pretended_read_ns > 0) return false;
    const ssize_t got = os::ReadCached(fd_, into, n, offset);
    const bool complete = got == static_cast<ssize_t>(n);
    slow_attempts = complete && WasSlow(start, kSlowAttempt, n) ? slow_attempts + 1 : 0;
    if (slow_attempts >= kMaxSlowAttempts) distrusted_until = start + kDistrustTime;
    return complete;
  }

  const int fd_;
  const std::string path_;
  mutable std::atomic<uint64_t> last_end_ = UINT64_MAX;
  mutable std::atomic<uint64_t> ahead_of_ = INT64_MAX;
  mutable std::atomic<uint64_t> ahead_bytes_ = 0;
};

class TableFiles final : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "metaStore.TableFiles"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& /*options*/,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* /*dbg*/) override {
    if (ReadAttempt* attempt = ReadAttempt::current()) return Refuse(attempt);
    int fd = -1;
    do {
      fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    } while (fd < 0 && errno == EINTR);
    if (fd < 0) return FromErrno("cannot open " + path);
    *file = std::make_unique<TableFile>(fd, path);
    return rocksdb::IOStatus::OK();
  }
};

}  // namespace

uint64_t HungReads() { return hung_reads; }

void PretendSlowDisk(int64_t read_ns) { pretended_read_ns = read_ns; }
bool IsSlowDiskPretended() { return pretended_read_ns > 0; }

rocksdb::Env* TableFilesEnv() {
  // Never destroyed, because RocksDB's threads may use it until the process exits.
  static rocksdb::Env* const kEnv =
      rocksdb::NewCompositeEnv(std::make_shared<TableFiles>(rocksdb::FileSystem::Default()))
          .release();
  return kEnv;
}

}  // namespace metastore::engine
