#include "wal/log_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "disk/file.h"
#include "wal/log_codec.h"

namespace metastore::engine {
namespace {

using raft::Entry;
using raft::Index;

constexpr std::string_view kSuffix = ".log";
constexpr size_t kMaxFileBytes = size_t{1} << 40;

// Unreadable pages are filled with bytes that fail their checksums.
Result<std::string> ReadAroundErrors(const std::string& path) {
  constexpr size_t kPageBytes = 4096;
  constexpr int kMaxBadPages = 64;
  DirectReader file({.uses_cache = true});
  RETURN_IF_ERROR(file.Open(path));
  std::string bytes(file.size(), '\xff');
  int bad_pages = 0;
  for (size_t at = 0; at < bytes.size(); at += kPageBytes) {
    const Result<std::string_view> page = file.Read(at, kPageBytes);
    if (page.ok()) page->copy(&bytes[at], kPageBytes);
    if (!page.ok() && ++bad_pages > kMaxBadPages) return page.status();
  }
  return bytes;
}

// Drops the entries up to `flushed`. False: the rest is not known to continue that state.
bool StartAfter(const raft::SnapshotMetadata& flushed, LogFiles* log) {
  if (flushed.index < log->start.index) return false;
  log->last = std::max(log->last, flushed.index);  // a repair's snapshot can be beyond the log
  log->start = {flushed.term, flushed.index};
  log->membership = flushed.membership;
  log->entries.TruncateTo(flushed.index);
  // The state may be a snapshot that the log has not recorded, and that replaces these entries.
  return flushed.term <= log->hard_state.term &&
         (log->entries.empty() || flushed.index <= log->hard_state.commit_index ||
          log->entries.At(log->entries.first()).term == flushed.term);
}

// The number of the first file that the log needs, from the head of its last file.
Result<uint64_t> ReadFirstNeeded(const std::string& path, SegmentItems items) {
  LogItem item;
  if (items.Next(&item) && item.kind == kFileItem) {
    const std::string content = items.Content(item);
    std::string_view rest = content;
    uint64_t first_needed = 0, last = 0;
    if (TakeVarint(&rest, &first_needed) && TakeVarint(&rest, &last)) return first_needed;
  }
  return DamagedAt(path, 0);
}

// Applies the items of one file after the other.
class Replay {
 public:
  explicit Replay(LogFiles* log) : log_(log) {}

  // False: an item cannot follow the ones before it.
  bool Apply(uint32_t segment, const SegmentItems& items, const LogItem& item);
  // The log goes on in a further file.
  bool continued() const { return continued_; }
  // Some writes are lost here. They may have replaced entries, or changed the vote or a record.
  void SkipGap() {
    log_->entries.Clear();
    begun_ = false;
  }
  // Whether a head has been applied since the last gap.
  bool begun() const { return begun_; }

 private:
  bool ApplyStart(const std::string& content, bool restart);
  bool ApplyEntry(uint32_t segment, const std::string& head, const LogItem& item);

  LogFiles* const log_;
  bool begun_ = false;
  bool continued_ = false;
};

bool Replay::Apply(uint32_t segment, const SegmentItems& items, const LogItem& item) {
  if (item.kind == kEntryItem) {
    return ApplyEntry(segment, items.Content(item, kMaxEntryHeadBytes), item);
  }
  const std::string content = items.Content(item);
  std::string_view rest = content;
  uint64_t first_needed, last;
  std::string_view name;
  switch (item.kind) {
    case kFileItem:
      if (!TakeVarint(&rest, &first_needed) || !TakeVarint(&rest, &last)) return false;
      // Otherwise the end of the file before is lost.
      if ((begun_ || !log_->entries.empty()) && last != log_->last) return false;
      // That end may also have replaced entries by as many others.
      if (uint64_t term = 0; TakeVarint(&rest, &term) && !log_->entries.empty() &&
                             log_->entries.At(last).term != term) {
        return false;
      }
      log_->last = last;
      begun_ = true;
      continued_ = false;
      return true;
    case kHardStateItem:
      return DecodeHardState(content, &log_->hard_state);
    case kStartItem:
    case kRestartItem:
      return ApplyStart(content, item.kind == kRestartItem);
    case kRecordItem:
      if (!TakeBytes(&rest, &name)) return false;
      if (!name.empty()) log_->records[std::string(name)] = rest;
      return true;
    case kContinuedItem:
      continued_ = true;
      return true;
    default:
      return false;
  }
}

bool Replay::ApplyStart(const std::string& content, bool restart) {
  if (!DecodeStart(content, &log_->start, &log_->membership)) return false;
  if (restart) {
    log_->entries.Clear();
    log_->last = log_->start.index;
  } else {
    log_->entries.TruncateTo(log_->start.index);
  }
  return log_->start.index <= log_->last || !begun_;
}

bool Replay::ApplyEntry(uint32_t segment, const std::string& head, const LogItem& item) {
  std::string_view rest = head;
  Entry entry;
  if (!TakeEntryHead(&rest, &entry)) return false;
  if (!begun_ && log_->entries.empty()) log_->last = entry.index - 1;
  if (entry.index <= log_->start.index || entry.index > log_->last + 1) return false;
  const size_t head_bytes = head.size() - rest.size();
  log_->entries.Set(entry.index, entry.term, entry.type,
                    {item.at + head_bytes, static_cast<uint32_t>(item.size - head_bytes), segment});
  log_->last = entry.index;
  return true;
}

}  // namespace

void EntryTable::Set(Index index, raft::Term term, raft::EntryType type, const EntryPlace& place) {
  if (places_.empty() || index < first_) {
    Clear();
    first_ = index;
  }
  CHECK_LE(index, first_ + places_.size());
  places_.resize(index - first_);
  places_.push_back(place);
  while (!runs_.empty() && runs_.back().index >= index) runs_.pop_back();
  if (runs_.empty() || runs_.back().term != term || runs_.back().type != type) {
    runs_.push_back({index, term, type});
  }
}

void EntryTable::TruncateTo(Index index) {
  for (; !places_.empty() && first_ <= index; ++first_) places_.pop_front();
  while (runs_.size() > 1 && runs_[1].index <= first_) runs_.pop_front();
  if (places_.empty()) runs_.clear();
}

void EntryTable::Clear() {
  places_.clear();
  runs_.clear();
}

Index EntryTable::LastUpTo(uint32_t segment) const {
  const auto after = std::ranges::upper_bound(places_, segment, {}, &EntryPlace::segment);
  return after == places_.begin() ? 0 : first_ + static_cast<Index>(after - places_.begin()) - 1;
}

Entry EntryTable::At(Index index) const {
  const auto after = std::upper_bound(runs_.begin(), runs_.end(), index,
                                      [](Index i, const Run& run) { return i < run.index; });
  CHECK(after != runs_.begin());
  const Run& run = *std::prev(after);
  return {run.term, index, run.type, nullptr};
}

std::string SegmentPath(const std::string& directory, uint32_t number) {
  return fmt::format("{}/{:06}{}", directory, number, kSuffix);
}

std::optional<uint32_t> SegmentNumber(std::string_view name) {
  if (!name.ends_with(kSuffix)) return std::nullopt;
  name.remove_suffix(kSuffix.size());
  uint32_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  if (error != std::errc() || end != name.data() + name.size() || number == 0) return std::nullopt;
  return number;
}

Result<LogFiles> ReadLogFiles(const std::string& directory,
                              const std::optional<raft::SnapshotMetadata>& flushed) {
  LogFiles log;
  Result<std::vector<std::string>> names = ListDirectory(directory);
  if (names.code() == Code::kNotFound) return log;
  if (!names.ok()) return names.status();
  std::vector<uint32_t> files;
  for (const std::string& name : *names) {
    if (name.starts_with("MANIFEST-")) {
      return Status::InvalidArgument("the Raft log " + directory +
                                     " is a RocksDB database, as versions before the first release "
                                     "wrote it: add this node again with an empty directory");
    }
    if (std::optional<uint32_t> number = SegmentNumber(name)) files.push_back(*number);
  }
  std::sort(files.begin(), files.end());

  const auto read = [&](uint32_t number, std::string* bytes, SegmentExtent* extent) {
    const std::string path = SegmentPath(directory, number);
    Result<std::string> whole =
        flushed ? ReadAroundErrors(path) : ReadSmallFile(path, kMaxFileBytes);
    if (!whole.ok()) return whole.status();
    *bytes = std::move(*whole);
    *extent = flushed ? ExamineIntactEnd(*bytes, number) : ExamineSegment(*bytes, number);
    return extent->damage ? DamagedAt(path, *extent->damage) : Status::Ok();
  };
  const auto missing = [&](uint32_t number) {
    return Status::Corruption("the file " + SegmentPath(directory, number) +
                              " is missing or has lost its beginning");
  };

  if (files.empty()) return log;
  RETURN_IF_ERROR(read(files.back(), &log.bytes, &log.extent));
  if (log.extent.end == 0) {
    log.unfinished = files.back();
    files.pop_back();
    if (files.empty() && *log.unfinished == 1) return log;  // the first start was cut short
    if (files.empty() || files.back() + 1 != *log.unfinished) return missing(*log.unfinished - 1);
    RETURN_IF_ERROR(read(files.back(), &log.bytes, &log.extent));
    if (log.extent.end == 0) return missing(files.back());
  }
  const uint32_t last = files.back();
  const Result<uint64_t> first_needed =
      flushed
          ? Result<uint64_t>(0)
          : ReadFirstNeeded(SegmentPath(directory, last), SegmentItems(log.bytes, log.extent.end));
  if (!first_needed.ok()) return first_needed.status();
  size_t first = files.size() - 1;
  while (first > 0 && files[first] > *first_needed && files[first - 1] + 1 == files[first]) {
    --first;
  }

  Replay replay(&log);
  std::vector<SegmentFile> replayed;
  for (size_t i = first; i < files.size(); ++i) {
    const uint32_t number = files[i];
    std::string other;
    SegmentExtent extent = log.extent;
    Status status = number == last ? Status::Ok() : read(number, &other, &extent);
    const std::string& bytes = number == last ? log.bytes : other;
    // Before the next file was begun, all that was written to this one was durable.
    if (status.ok() && number != last && (extent.end == 0 || extent.remains != extent.end)) {
      status = DamagedAt(SegmentPath(directory, number), uint64_t{extent.end} * kSectorBytes);
    }
    if (!flushed || status.code() != Code::kCorruption) RETURN_IF_ERROR(status);
    if (!status.ok() || extent.first > 0) replay.SkipGap();
    SegmentItems items(bytes, status.ok() ? extent.end : 0, extent.first);
    LogItem item;
    while (items.Next(&item)) {
      if (replay.Apply(number, items, item)) continue;
      replay.SkipGap();  // if this is a head, the file before it is truncated
      if (!flushed || item.kind != kFileItem || !replay.Apply(number, items, item)) {
        return DamagedAt(SegmentPath(directory, number), item.at / kPayloadBytes * kSectorBytes);
      }
    }
    replayed.push_back({number, bytes.size()});
  }
  if (replay.continued()) return missing(last + 1);
  if (!replay.begun() || log.start.index > log.last || (flushed && !StartAfter(*flushed, &log))) {
    return Status::Corruption("the Raft log " + directory + " does not continue the state");
  }
  const Index kept = log.entries.empty() ? log.last + 1 : log.entries.first();
  if (kept > log.start.index + 1) {
    return Status::Corruption("the Raft log " + directory + " has lost the entries " +
                              std::to_string(log.start.index + 1) + " to " +
                              std::to_string(kept - 1));
  }

  const uint32_t needed =
      log.entries.empty() ? last : log.entries.PlaceOf(log.entries.first()).segment;
  for (uint32_t number : files) {
    if (number >= needed) break;
    std::error_code error;
    const uint64_t bytes = std::filesystem::file_size(SegmentPath(directory, number), error);
    if (error) return ErrnoStatus("look at", SegmentPath(directory, number), error.value());
    log.spare.push_back({number, bytes});
  }
  for (const SegmentFile& file : replayed) {
    if (file.number >= needed) log.needed.push_back(file);
  }
  return log;
}

}  // namespace metastore::engine
