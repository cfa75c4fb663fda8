#include "features/backup/node/segment.h"

#include <fmt/format.h>

#include <cinttypes>
#include <cstdio>
#include <utility>

#include "base/coding.h"

namespace metastore::backup {
namespace {

constexpr std::string_view kSegmentKind = "log segment";

std::string Header(std::string_view cluster_key, raft::Index first) {
  std::string header;
  PutVarint(&header, first);
  return header.append(cluster_key);
}

}  // namespace

std::string Segment::FileName() const {
  return fmt::format("{:016}-{:016}-{}.log", first, last, end_ms);
}

std::optional<Segment> Segment::FromFileName(const std::string& directory, std::string_view name) {
  const std::string text(name);
  Segment segment{.path = directory + "/" + text};
  const bool valid = std::sscanf(text.c_str(), "%16" SCNu64 "-%16" SCNu64 "-%18" SCNd64,
                                 &segment.first, &segment.last, &segment.end_ms) == 3 &&
                     segment.FileName() == name;
  if (!valid || segment.first == 0 || segment.first > segment.last) return std::nullopt;
  return segment;
}

SegmentWriter::SegmentWriter(std::string_view cluster_key, raft::Index first)
    : frames_(kSegmentKind, Header(cluster_key, first)), next_(first) {}

void SegmentWriter::Add(const raft::Entry& entry) {
  CHECK_EQ(entry.index, next_);
  ++next_;
  std::string head;
  PutVarint(&head, entry.term);
  head.push_back(static_cast<char>(entry.type));
  frames_.Add(FrameType::kData, head, entry.Data());
}

void SegmentWriter::End(std::optional<uint64_t> digest) {
  std::string payload;
  if (digest) PutBig64(&payload, *digest);
  frames_.Add(FrameType::kEnd, payload);
}

Result<std::string> SegmentReader::ReadHeader() {
  RETURN_IF_ERROR(frames_.ReadHeader(kSegmentKind));
  std::string_view in = frames_.payload();
  raft::Index first = 0;
  if (!TakeVarint(&in, &first) || first != next_) {
    return frames_.Damaged("the first entry does not match the file name");
  }
  return std::string(in);
}

Status SegmentReader::Expect(FrameType expected) {
  const Result<FrameType> type = frames_.Next(UINT32_MAX);
  if (!type.ok() || *type == expected) return type.status();
  return frames_.Damaged("the last entry does not match the file name");
}

Result<raft::Entry> SegmentReader::Next() {
  CHECK(!done());
  RETURN_IF_ERROR(Expect(FrameType::kData));
  std::string_view in = frames_.payload();
  raft::Entry entry;
  uint8_t type = 0;
  if (!TakeVarint(&in, &entry.term) || !TakeByte(&in, &type) ||
      type > static_cast<uint8_t>(raft::EntryType::kConfChange)) {
    return frames_.Damaged("invalid entry");
  }
  entry.index = next_++;
  entry.type = static_cast<raft::EntryType>(type);
  entry.data = std::make_shared<const std::string>(in);
  if (!done()) return entry;
  RETURN_IF_ERROR(Expect(FrameType::kEnd));
  in = frames_.payload();
  if (uint64_t digest = 0; TakeBig64(&in, &digest)) digest_ = digest;
  return entry;
}

Result<std::unique_ptr<SegmentReader>> OpenSegment(const Segment& segment,
                                                   std::string_view cluster_key) {
  Result<ByteSource> source = OpenInput(segment.path);
  if (!source.ok()) return source.status();
  auto reader = std::make_unique<SegmentReader>(segment, std::move(*source));
  const Result<std::string> found = reader->ReadHeader();
  if (!found.ok()) return found.status();
  if (*found != cluster_key) return Status::Corruption(segment.path + " is from another cluster");
  return reader;
}

Result<raft::Entry> VerifySegment(const Segment& segment, std::string_view cluster_key) {
  const Result<std::unique_ptr<SegmentReader>> reader = OpenSegment(segment, cluster_key);
  if (!reader.ok()) return reader.status();
  for (;;) {
    Result<raft::Entry> entry = (*reader)->Next();
    if (!entry.ok() || (*reader)->done()) return entry;
  }
}

}  // namespace metastore::backup
