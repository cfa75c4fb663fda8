// Archives, log segments and --until. The input is read as it is, and also as a list of frames that
// get valid checksums, which a fuzzer could not find:
//
//   script := (type:u8 size:u8 payload)...      the first payload ends the header
#include <string>
#include <utility>

#include "base/text/operator_text.h"
#include "features/backup/cli/replay.h"
#include "features/backup/node/archive.h"
#include "features/backup/node/segment.h"
#include "tests/fuzz/fuzzer.h"

namespace metastore::backup {
namespace {

ByteSource SourceOf(std::string_view bytes) {
  return [bytes]() mutable { return std::exchange(bytes, {}); };
}

std::string Framed(std::string_view kind, const std::string& header, std::string_view script) {
  const auto take_payload = [&script] {
    const size_t size = fuzz::TakeNumber(&script, 1);
    const std::string_view payload = script.substr(0, size);
    script.remove_prefix(payload.size());
    return std::string(payload);
  };
  fuzz::TakeNumber(&script, 1);
  FrameWriter frames(kind, header + take_payload());
  while (!script.empty()) {
    const auto type = static_cast<FrameType>(fuzz::TakeNumber(&script, 1));
    frames.Add(type, take_payload());
  }
  return frames.Take();
}

void CheckArchive(std::string_view bytes) {
  const Result<Backup> backup = OpenArchive("input", SourceOf(bytes));
  if (!backup.ok()) return;
  for (const Manifest::File& file : backup->manifest.files) {
    FUZZ_CHECK(file.name.find('/') == std::string::npos && file.name != "..");
    FUZZ_CHECK(backup->manifest.Find(file.name) == &file);
  }
  if (Verify(*backup).ok()) FUZZ_CHECK(backup->manifest.total_bytes() < bytes.size());
}

void CheckSegment(std::string_view bytes) {
  SegmentReader reader({.first = 1, .last = 2}, SourceOf(bytes));
  if (!reader.ReadHeader().ok()) return;
  for (raft::Index index = 1; !reader.done(); ++index) {
    const Result<raft::Entry> entry = reader.Next();
    if (!entry.ok()) return;
    FUZZ_CHECK(entry->index == index);
    const Result<raft::Entry> part = KeepFirstCommands(*entry, index);
    if (part.ok()) FUZZ_CHECK(!KeepFirstCommands(*part, index).ok());
  }
}

void CheckInput(std::string_view input) {
  Manifest manifest;
  manifest.identity = {"c", 1, 2, 3};
  CheckArchive(input);
  CheckArchive(Framed("archive", manifest.Encode(), input));
  CheckSegment(input);
  CheckSegment(Framed("log segment", "\1", input));
  const Result<LogPoint> point = LogPoint::Parse(input);
  if (point.ok()) FUZZ_CHECK(point->time_ms ? *point->time_ms >= 0 : point->index > 0);
}

}  // namespace
}  // namespace metastore::backup

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  metastore::backup::CheckInput(metastore::fuzz::Bytes(data, size));
  return 0;
}
