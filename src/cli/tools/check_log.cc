#include "cli/tools/check_log.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "disk/file.h"
#include "disk/layout.h"
#include "wal/log_files.h"
#include "wal/log_segment.h"
#include "wal/log_size.h"

namespace metastore::engine {
namespace {

constexpr uint64_t kProgressEntries = 5'000'000;

// One file of the Raft log.
class LogFileReader {
 public:
  LogFileReader(const std::string& directory, uint32_t segment)
      : segment_(segment),
        path_(SegmentPath(directory, segment)),
        fd_(::open(path_.c_str(), O_RDONLY | O_CLOEXEC)),
        error_(fd_ < 0 ? errno : 0),
        payloads_(fd_, path_, segment) {}
  ~LogFileReader() {
    if (fd_ >= 0) ::close(fd_);
  }
  LogFileReader(const LogFileReader&) = delete;
  LogFileReader& operator=(const LogFileReader&) = delete;
  uint32_t segment() const { return segment_; }
  Status Read(uint64_t at, size_t size, char* out) {
    if (fd_ < 0) return ErrnoStatus("open", path_, error_);
    return payloads_.Read(at, size, out);
  }

 private:
  const uint32_t segment_;
  const std::string path_;
  const int fd_;
  const int error_;
  PayloadReader payloads_;
};

}  // namespace

std::optional<StoppedLog> CheckLog(const std::string& data_dir, Findings* findings,
                                   const StoppedNode::Progress& progress, const VisitEntry& visit) {
  const std::string path = PathOf(data_dir, Part::kLog);
  Result<LogFiles> files = ReadLogFiles(path);
  if (const Status whole = files.ok() ? CheckLogSize(data_dir, *files) : Status::Ok(); !whole.ok())
    files = whole;
  if (!files.ok()) {
    findings->Add("file", files.status().message());
    return std::nullopt;
  }
  // As a first start that a crash cut short leaves it.
  if (files->needed.empty()) return std::nullopt;
  StoppedLog log;
  log.hard_state = files->hard_state;
  log.start = log.last = files->start;
  log.start_membership = files->membership;

  std::string data;
  std::optional<LogFileReader> reader;
  uint64_t entries = 0;
  for (raft::Index index = log.start.index + 1; index <= files->last; ++index) {
    const raft::Entry entry = files->entries.At(index);
    const EntryPlace& place = files->entries.PlaceOf(index);
    if (!reader || reader->segment() != place.segment) reader.emplace(path, place.segment);
    data.resize(place.size);
    Status status = reader->Read(place.at, data.size(), data.data());
    if (!status.ok()) {
      findings->Add("file", status.message());
      return std::nullopt;
    }
    if (entry.term < log.last.term) {
      findings->Add("log", "entry " + std::to_string(index) + " has term " +
                               std::to_string(entry.term) + ", less than the term before it, " +
                               std::to_string(log.last.term));
    }
    log.last = {std::max(log.last.term, entry.term), index};
    visit({entry.term, index}, entry.type, data);
    if (++entries % kProgressEntries == 0) {
      progress("log: " + std::to_string(entries) + " entries");
    }
  }
  return log;
}

}  // namespace metastore::engine
