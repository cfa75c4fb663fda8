// The files of a Raft log. Sectors that carry a checksum hold what was written, so their heads are
// made here and the input is what they say: one file after the other, each of several writes.
//
//   input := (file:u8 size:be16 bytes)...      file: of 1 to 3, the one in which this write follows
//
// Whatever they say, the log is refused or all of it can be read.
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <string>

#include "base/algorithms/crc32c.h"
#include "tests/fuzz/fuzzer.h"
#include "wal/log_files.h"

namespace {

namespace fs = std::filesystem;
using namespace metastore::engine;

constexpr uint32_t kFiles = 3;

// In memory where that is possible.
class Scratch {
 public:
  Scratch() {
    const fs::path base = fs::is_directory("/dev/shm") ? "/dev/shm" : fs::temp_directory_path();
    path_ = base / "metastore-XXXXXX";
    FUZZ_CHECK(::mkdtemp(path_.data()) != nullptr);
  }
  ~Scratch() {
    std::error_code ignored;
    fs::remove_all(path_, ignored);
  }
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

std::string Little32(uint64_t v) {
  std::string bytes;
  for (int shift = 0; shift < 32; shift += 8) bytes.push_back(static_cast<char>(v >> shift));
  return bytes;
}

void AppendWrite(uint32_t segment, std::string_view payload, std::string* file) {
  const size_t begin = file->size() / kSectorBytes;
  do {
    std::string sector = Little32(segment) + Little32(begin);
    sector += payload.substr(0, kPayloadBytes);
    sector.resize(kSectorBytes - 4);
    *file += Little32(metastore::Crc32c(sector)) + sector;
    payload.remove_prefix(std::min(payload.size(), kPayloadBytes));
  } while (!payload.empty());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  std::string_view input = metastore::fuzz::Bytes(data, size);
  std::array<std::string, kFiles> files;
  while (!input.empty()) {
    const uint64_t file = metastore::fuzz::TakeNumber(&input, 1) % kFiles;
    uint64_t bytes = metastore::fuzz::TakeNumber(&input, 2);
    bytes = std::min<uint64_t>(bytes, input.size());
    AppendWrite(static_cast<uint32_t>(file) + 1, input.substr(0, bytes), &files[file]);
    input.remove_prefix(bytes);
  }

  static const Scratch scratch;
  const std::string& directory = scratch.path();
  for (uint32_t i = 0; i < kFiles; ++i) {
    const std::string path = SegmentPath(directory, i + 1);
    fs::remove(path);
    if (!files[i].empty()) std::ofstream(path, std::ios::binary) << files[i];
  }
  metastore::Result<LogFiles> log = ReadLogFiles(directory);
  if (!log.ok()) log = ReadLogFiles(directory, metastore::raft::SnapshotMetadata{size % 8, 1, {}});
  if (!log.ok() || log->needed.empty()) return 0;
  FUZZ_CHECK(log->start.index <= log->last);
  for (auto index = log->start.index + 1; index <= log->last; ++index) {
    const EntryPlace& place = log->entries.PlaceOf(index);
    const std::string path = SegmentPath(directory, place.segment);
    const int fd = ::open(path.c_str(), O_RDONLY);
    std::string bytes(place.size, '\0');
    FUZZ_CHECK(
        PayloadReader(fd, path, place.segment).Read(place.at, place.size, bytes.data()).ok());
    ::close(fd);
  }
  return 0;
}
