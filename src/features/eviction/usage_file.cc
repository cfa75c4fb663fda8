#include "features/eviction/usage_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <fstream>
#include <string_view>
#include <utility>

#include "base/algorithms/crc32c.h"
#include "base/coding.h"
#include "base/log.h"
#include "disk/file.h"

namespace metastore::eviction {
namespace {

constexpr std::chrono::milliseconds kSaveInterval(1000);
constexpr size_t kTimeBytes = sizeof(uint64_t);

// False if the record is truncated or damaged.
bool ReadRecord(std::ifstream& file, std::string* record) {
  std::array<char, 2 * sizeof(uint32_t)> header;
  if (!file.read(header.data(), header.size())) return false;
  const uint32_t size = ReadBig32(header.data());
  if (size < kTimeBytes || size > kTimeBytes + kMaxUsagePageBytes) return false;
  record->resize(size);
  return file.read(record->data(), size) &&
         Crc32c(*record) == ReadBig32(header.data() + sizeof size);
}

}  // namespace

void UsageFile::Load() {
  std::ifstream file(path_, std::ios::binary);
  for (std::string record; file.peek() != std::ifstream::traits_type::eof();) {
    if (ReadRecord(file, &record)) {
      const auto wall_ms = static_cast<uint64_t>(clock_->WallMs());
      const uint64_t age_ms = wall_ms - std::min(wall_ms, ReadBig64(record.data()));
      const std::string_view page = std::string_view(record).substr(kTimeBytes);
      if (table_->MergePage(page, static_cast<int64_t>(age_ms), NowMs())) continue;
    }
    log::warn("{} is damaged; eviction treats some keys as unused until they are used", path_);
    break;
  }
  saved_changes_ = table_->changes();
}

void UsageFile::SaveIfDue() {
  if (NowMs() >= due_ms_) Save();
}

void UsageFile::Save() {
  const uint64_t changes = table_->changes();
  if (changes == saved_changes_ || !table_->is_needed()) return;
  const std::string temporary = path_ + ".tmp";
  int64_t bytes = 0;
  Status status = engine::CheckOwn(path_, engine::Shape::kBinary);
  if (status.ok()) status = engine::RemoveOwn(temporary, engine::Shape::kBinary);
  if (status.ok()) status = Write(temporary, &bytes);
  if (status.ok()) status = engine::Rename(temporary, path_);
  due_ms_ = NowMs() + bytes * 1000 / kUsageSaveBytesPerSecond;
  const bool was_failing = std::exchange(failing_, !status.ok());
  if (status.ok()) {
    saved_changes_ = changes;
    return;
  }
  (void)engine::RemoveOwn(temporary, engine::Shape::kBinary);
  if (!was_failing) log::warn("the access records of keys are not saved: {}", status.message());
}

Status UsageFile::Write(const std::string& path, int64_t* bytes) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) return engine::ErrnoStatus("create", path, errno);
  Status status;
  uint64_t cursor = 0;
  do {
    std::string record, framed;
    PutBig64(&record, static_cast<uint64_t>(clock_->WallMs()));
    cursor = table_->AppendPage(cursor, NowMs(), &record);
    PutBig32(&framed, static_cast<uint32_t>(record.size()));
    PutBig32(&framed, Crc32c(record));
    framed += record;
    if (!engine::WriteAt(fd, static_cast<uint64_t>(*bytes), framed)) {
      status = engine::ErrnoStatus("write", path, errno);
    }
    *bytes += std::ssize(framed);
  } while (status.ok() && cursor != 0);
  ::close(fd);
  return status;
}

UsageKeeper::UsageKeeper(const std::string& data_directory, UsageTable* table, const Clock* clock)
    : file_(data_directory, table, clock) {
  file_.Load();
  ticker_.emplace("usage", kSaveInterval, [this] { file_.SaveIfDue(); });
}

UsageKeeper::~UsageKeeper() {
  ticker_.reset();
  file_.Save();
}

}  // namespace metastore::eviction
