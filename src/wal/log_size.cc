#include "wal/log_size.h"

#include "base/algorithms/crc32c.h"
#include "base/coding.h"
#include "disk/file.h"
#include "disk/layout.h"

namespace metastore::engine {
namespace {

constexpr size_t kRecordBytes = 16;

// Number 0 if there is no valid record.
SegmentFile ReadLogSize(const std::string& directory) {
  const Result<std::string> record = ReadSmallFile(PathOf(directory, Part::kLogSize), kRecordBytes);
  if (!record.ok() || record->size() != kRecordBytes) return {};
  const SegmentFile file{ReadBig32(record->data()), ReadBig64(record->data() + 4)};
  return EncodeLogSize(file) == *record ? file : SegmentFile();
}

Status Lost(const std::string& path, const std::string& how) {
  return Status::Corruption("the file " + path + " " + how +
                            ", so acknowledged writes may be lost: copy the data directory again, "
                            "restore a backup, or restore this node from its peers");
}

}  // namespace

std::string EncodeLogSize(SegmentFile newest) {
  std::string record;
  PutBig32(&record, newest.number);
  PutBig64(&record, newest.bytes);
  PutBig32(&record, Crc32c(record));
  return record;
}

Status CheckLogSize(const std::string& data_directory, const LogFiles& log,
                    uint64_t least_file_bytes) {
  const std::string log_directory = PathOf(data_directory, Part::kLog);
  const SegmentFile recorded = ReadLogSize(data_directory);
  const SegmentFile newest = log.needed.empty() ? SegmentFile() : log.needed.back();
  if (newest.number < recorded.number) {
    return Lost(SegmentPath(log_directory, recorded.number), "is missing or truncated");
  }
  // An unwritten sector after the last write shows that no write is missing.
  if (log.extent.remains < newest.bytes / kSectorBytes) return Status::Ok();
  // Versions without the record leave only these clues: a file grows by whole sectors, and its
  // first write extends it to a megabyte.
  const bool implausible =
      newest.bytes % kSectorBytes != 0 ||
      (recorded.number == 0 && log.extent.last > 0 && newest.bytes < least_file_bytes);
  const bool truncated =
      newest.number == recorded.number ? newest.bytes < recorded.bytes : implausible;
  if (!truncated) return Status::Ok();
  return Lost(SegmentPath(log_directory, newest.number),
              "is truncated at byte " + std::to_string(newest.bytes));
}

}  // namespace metastore::engine
