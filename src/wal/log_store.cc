// The log is written to one file after the other. Each begins with what must be known of those
// before it, so that a file whose entries are all cut is needed no more; it is then renamed to be
// the next one, and overwritten.
//
// What surprises: overwriting is what makes a sync quick. A file that grows has to have its size
// and its blocks made durable too, which costs a commit of the file system's journal. So a new
// file grows ahead of the log, by zeros that a write now and then takes along.
#include "wal/log_store.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <cerrno>
#include <deque>
#include <map>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/last_words.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/os/files.h"
#include "disk/damage.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "disk/storage.h"
#include "wal/log_codec.h"
#include "wal/log_files.h"
#include "wal/log_segment.h"
#include "wal/log_size.h"

namespace metastore::engine {
namespace {

using raft::Entry;
using raft::HardState;
using raft::Index;
using raft::Membership;
using raft::Position;
using raft::Term;

constexpr uint64_t kGrowthBytes = 1 << 20;
// Writing twice as much costs a longer write more than the journal does.
constexpr uint64_t kMaxGrowingWriteBytes = 32 << 10;
// By as much the log grows between two cuts, unless log-flush is larger than its default.
constexpr size_t kMaxSpareSegments = 4;
// New pages are written whole: the kernel would have to read the rest of one that it does not hold.
constexpr uint64_t kPageBytes = 4096;

uint64_t RoundUp(uint64_t bytes, uint64_t unit) { return (bytes + unit - 1) / unit * unit; }

// Readers keep the descriptor of a file that is given away meanwhile.
struct Segment {
  Segment(uint32_t segment_number, std::string segment_path, int descriptor)
      : number(segment_number), path(std::move(segment_path)), fd(descriptor) {}
  ~Segment() { ::close(fd); }
  Segment(const Segment&) = delete;
  Segment& operator=(const Segment&) = delete;

  const uint32_t number;
  const std::string path;
  const int fd;
  std::atomic<uint64_t> bytes = 0;  // of the file
  // Log role only.
  uint64_t capacity = 0;  // the log goes on elsewhere when it has come so far
  uint32_t end = 0;       // the sector at which the next write begins
};

class LogStoreImpl final : public LogStore {
 public:
  explicit LogStoreImpl(const LogStoreOptions& options)
      : directory_(options.directory),
        path_(PathOf(directory_, Part::kLog)),
        segment_bytes_(options.segment_bytes),
        physical_sector_bytes_(options.physical_sector_bytes) {}
  ~LogStoreImpl() override {
    if (size_fd_ >= 0) ::close(size_fd_);
  }

  Status Open(const std::optional<raft::SnapshotMetadata>& flushed);

  HardState hard_state() const override { return hard_state_; }
  Position start() const override {
    MutexLock lock(mutex_);
    return start_;
  }
  Index last_index() const override {
    MutexLock lock(mutex_);
    return last_;
  }
  Membership start_membership() const override { return membership_; }
  Result<Membership> LastMembershipAfter(Index index) const override;

  Status Append(const LogWrite& write) override;
  Status Bootstrap(const Membership& membership) override;
  Status Compact(Position upto, const Membership& membership) override;
  void WaitOnFullDisk(std::function<void(const std::string& error)> pause) override {
    pause_ = std::move(pause);
  }
  Status ReleaseSpares() override { return RetireSegments(/*max_spares=*/0); }
  void ReportDamage(uint32_t segment, const std::string& finding) const override;
  void CheckFileSizes() const override;
  Status Maintain(bool has_flushed) override;
  Status PutRecord(std::string_view name, std::string_view value) override;
  std::optional<std::string> GetRecord(std::string_view name) const override;
  uint64_t DiskBytes() const override { return disk_bytes_.load(); }

  Result<Term> TermAt(Index index) const override;
  Result<std::vector<Entry>> Read(Index from, Index to, size_t max_bytes) const override;
  Index DamagedThrough() const override {
    if (damaged_ == 0) return 0;
    MutexLock lock(mutex_);
    return entries_.LastUpTo(damaged_);
  }
  void StopOnLostEntry(const Status& failure) const override {
    Damage::OfProcess().Stop("this node needs an entry of its Raft log, but " + failure.message());
  }

 private:
  using SharedSegment = std::shared_ptr<Segment>;

  // A write: what is put into `writer_` between the two. Durable on return of the second.
  Status Begin();
  Status Finish() { return Finish(current_.get()); }
  void BeginAt(Segment* segment);
  Status Finish(Segment* segment);

  template <class Attempt>
  auto Persist(const Attempt& attempt) {
    for (;;) {
      auto result = attempt();
      if (result.code() != Code::kNoSpace || !pause_) return result;
      pause_(result.ToString());
    }
  }

  Status Repair(const LogFiles& files);
  Status StartSegment();
  Status WriteHead(Segment* segment);
  Status RetireSegments(size_t max_spares = kMaxSpareSegments);
  Status RecordSize();
  void Share(const Entry& entry) const REQUIRES(mutex_);
  void SetBytes(Segment* segment, uint64_t bytes);

  const std::string directory_;
  const std::string path_;
  const uint64_t segment_bytes_;
  const uint64_t physical_sector_bytes_;
  int size_fd_ = -1;

  // Log role only.
  std::function<void(const std::string& error)> pause_;
  HardState hard_state_;
  Membership membership_;
  SectorWriter writer_;
  SharedSegment current_;
  std::deque<SegmentFile> spare_;
  std::vector<EntryPlace> places_;  // of the entries of one write
  std::atomic<uint64_t> disk_bytes_{0};
  uint32_t head_end_ = 0;  // the sector after the last head that this run has written

  // Written by the log role, read by the raft role.
  mutable Mutex mutex_;
  Position start_ GUARDED_BY(mutex_);
  Index last_ GUARDED_BY(mutex_) = 0;
  EntryTable entries_ GUARDED_BY(mutex_);
  std::deque<SharedSegment> segments_ GUARDED_BY(mutex_);  // consecutive; the last is current_
  std::map<std::string, std::string, std::less<>> records_ GUARDED_BY(mutex_);
  // The newest damaged segment, or 0. It changes under mutex_.
  mutable std::atomic<uint32_t> damaged_ = 0;
  // Large entries that may still be in memory, so that apply and all followers share one copy.
  mutable std::map<Position, std::weak_ptr<const std::string>> shared_ GUARDED_BY(mutex_);
};

Result<std::shared_ptr<Segment>> OpenSegment(const std::string& directory, uint32_t number,
                                             int flags) {
  std::string path = SegmentPath(directory, number);
  const int fd = ::open(path.c_str(), O_RDWR | O_CLOEXEC | flags, 0644);
  if (fd < 0) return ErrnoStatus("open", path, errno);
  return std::make_shared<Segment>(number, std::move(path), fd);
}

Status WriteAt(const Segment& segment, uint64_t offset, std::string_view bytes) {
  if (engine::WriteAt(segment.fd, offset, bytes)) return Status::Ok();
  return ErrnoStatus("write to the Raft log", segment.path, errno);
}

bool IsMissingOrShort(const std::string& path, uint64_t bytes) {
  struct stat about = {};
  if (::stat(path.c_str(), &about) != 0) return errno == ENOENT;
  return static_cast<uint64_t>(about.st_size) < bytes;
}

Status Sync(const Segment& segment) {
  if (os::SyncData(segment.fd)) return Status::Ok();
  return ErrnoStatus("sync the Raft log", segment.path, errno);
}

Status LogStoreImpl::Open(const std::optional<raft::SnapshotMetadata>& flushed) {
  RETURN_IF_ERROR(CreateDirectories(path_));
  Result<LogFiles> files = ReadLogFiles(path_, flushed);
  if (!files.ok()) return files.status();
  RETURN_IF_ERROR(CheckLogSize(directory_, *files, std::min(kFirstSegmentBytes, segment_bytes_)));
  // The log works without its size record, so a foreign file in that place does not stop it.
  if (CheckOwn(directory_, Part::kLogSize).code() != Code::kAlreadyExists) {
    const std::string size_path = PathOf(directory_, Part::kLogSize);
    // Overwriting a part of an unreadable block would fail.
    const int renew = ReadSmallFile(size_path, kPageBytes).ok() ? 0 : O_TRUNC;
    size_fd_ = ::open(size_path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | renew, 0644);
    if (size_fd_ < 0) return ErrnoStatus("open", size_path, errno);
  }
  if (files->unfinished) {
    RETURN_IF_ERROR(RemoveOwn(SegmentPath(path_, *files->unfinished), Shape::kAnyFile));
  }
  hard_state_ = files->hard_state;
  membership_ = std::move(files->membership);
  spare_.assign(files->spare.begin(), files->spare.end());
  for (const SegmentFile& file : spare_) disk_bytes_ += file.bytes;
  {
    MutexLock lock(mutex_);
    start_ = files->start;
    last_ = files->last;
    entries_ = std::move(files->entries);
    records_ = std::move(files->records);
    for (const SegmentFile& file : files->needed) {
      Result<SharedSegment> segment = OpenSegment(path_, file.number, 0);
      if (!segment.ok()) return segment.status();
      SetBytes(segment->get(), file.bytes);
      segments_.push_back(std::move(*segment));
    }
    if (!segments_.empty()) current_ = segments_.back();
  }
  if (current_) {
    if (flushed) damaged_ = current_->number;
    RETURN_IF_ERROR(Repair(*files));
    return flushed ? Maintain(/*has_flushed=*/false) : Status::Ok();
  }
  // The name of the log's own directory.
  RETURN_IF_ERROR(SyncDirectory(directory_));
  return StartSegment();
}

// The last write may have been under way when the process or the machine stopped. If it is whole it
// counts, but nobody knows whether it is on the disk, not even when a sync succeeds now: one that
// failed before may have taken the pages for clean. So it is written again. What is left of a torn
// one goes, or it would mix with what is written to its place.
Status LogStoreImpl::Repair(const LogFiles& files) {
  const SegmentExtent& extent = files.extent;
  current_->end = extent.end;
  current_->capacity = std::clamp(std::bit_ceil(current_->bytes.load()),
                                  std::min(kFirstSegmentBytes, segment_bytes_), segment_bytes_);
  const uint64_t begin = uint64_t{extent.last} * kSectorBytes;
  const uint64_t end = uint64_t{extent.end} * kSectorBytes;
  RETURN_IF_ERROR(
      WriteAt(*current_, begin, std::string_view(files.bytes).substr(begin, end - begin)));
  const std::string zeros(kPageBytes, '\0');
  const uint64_t remains_end = uint64_t{extent.remains} * kSectorBytes;
  for (uint64_t at = end; at < remains_end; at += zeros.size()) {
    RETURN_IF_ERROR(WriteAt(*current_, at, std::string_view(zeros).substr(0, remains_end - at)));
  }
  RETURN_IF_ERROR(Sync(*current_));
  RETURN_IF_ERROR(SyncDirectory(path_));
  return RecordSize();
}

Status LogStoreImpl::RecordSize() {
  const std::string record = EncodeLogSize({current_->number, current_->bytes});
  // A node must be able to start on a full disk, and an older record is still true.
  if (size_fd_ < 0 || engine::WriteAt(size_fd_, 0, record) || errno == ENOSPC) return Status::Ok();
  return ErrnoStatus("write", PathOf(directory_, Part::kLogSize), errno);
}

void LogStoreImpl::SetBytes(Segment* segment, uint64_t bytes) {
  disk_bytes_ += bytes - segment->bytes;
  segment->bytes = bytes;
}

void LogStoreImpl::BeginAt(Segment* segment) {
  writer_.Begin(segment->number, segment->end,
                [this, segment](uint64_t offset, std::string_view bytes) {
                  return Persist([&] { return WriteAt(*segment, offset, bytes); });
                });
}

Status LogStoreImpl::Finish(Segment* segment) {
  // A record without a name, which every version can read.
  writer_.PadTo(physical_sector_bytes_, kRecordItem);
  uint64_t written = 0;
  Result<uint32_t> end = writer_.Finish([segment, &written](uint64_t bytes) {
    const uint64_t begin = uint64_t{segment->end} * kSectorBytes;
    // The write before this one has left a whole page.
    if (bytes <= RoundUp(begin, kPageBytes)) return written = bytes;
    const bool grows = bytes > segment->bytes && bytes < segment->capacity &&
                       bytes - begin <= kMaxGrowingWriteBytes;
    written = RoundUp(bytes, grows ? std::min(kGrowthBytes, segment->capacity) : kPageBytes);
    return written;
  });
  if (!end.ok()) return end.status();
  RETURN_IF_ERROR(Sync(*segment));
  segment->end = *end;
  if (written <= segment->bytes) return Status::Ok();
  SetBytes(segment, written);
  return segment == current_.get() ? RecordSize() : Status::Ok();
}

Status LogStoreImpl::Begin() {
  if (uint64_t{current_->end} * kSectorBytes >= current_->capacity) RETURN_IF_ERROR(StartSegment());
  BeginAt(current_.get());
  return Status::Ok();
}

// A crash at any point leaves the file before as the last one, or this one with a whole head.
Status LogStoreImpl::StartSegment() {
  const uint32_t number = current_ ? current_->number + 1 : 1;
  uint64_t bytes = 0;
  storage::ExitIfMoved();
  if (current_) RETURN_IF_ERROR(RetireSegments());
  if (!spare_.empty()) {
    RETURN_IF_ERROR(Rename(SegmentPath(path_, spare_.front().number), SegmentPath(path_, number)));
    bytes = spare_.front().bytes;
    spare_.pop_front();
  }
  Result<SharedSegment> opened = Persist([&] { return OpenSegment(path_, number, O_CREAT); });
  if (!opened.ok()) return opened.status();
  const SharedSegment segment = std::move(*opened);
  // Writes reach files by their descriptors, so this proves where all of this file's will go.
  storage::ExitIfMoved();
  RETURN_IF_ERROR(SyncDirectory(path_));
  segment->bytes = bytes;
  segment->capacity =
      std::min(current_ ? 2 * current_->capacity : kFirstSegmentBytes, segment_bytes_);

  RETURN_IF_ERROR(WriteHead(segment.get()));

  // From now on the new file cannot be lost without a word. A damaged file may refuse the write.
  if (current_ && current_->number > damaged_) {
    BeginAt(current_.get());
    writer_.PutItem(kContinuedItem, {});
    RETURN_IF_ERROR(Finish());
  }
  current_ = segment;
  RETURN_IF_ERROR(RecordSize());
  MutexLock lock(mutex_);
  segments_.push_back(segment);
  return Status::Ok();
}

Status LogStoreImpl::WriteHead(Segment* segment) {
  BeginAt(segment);
  {
    MutexLock lock(mutex_);
    std::string head;
    PutVarint(&head,
              entries_.empty() ? segment->number : entries_.PlaceOf(entries_.first()).segment);
    PutVarint(&head, last_);
    PutVarint(&head, entries_.empty() ? start_.term : entries_.At(last_).term);
    writer_.PutItem(kFileItem, head);
    writer_.PutItem(kHardStateItem, EncodeHardState(hard_state_));
    writer_.PutItem(kStartItem, EncodeStart(start_, membership_));
    for (const auto& [name, value] : records_) {
      std::string record;
      PutBytes(&record, name);
      writer_.PutItem(kRecordItem, record, value);
    }
  }
  RETURN_IF_ERROR(Finish(segment));
  head_end_ = segment->end;
  return Status::Ok();
}

void LogStoreImpl::ReportDamage(uint32_t segment, const std::string& finding) const {
  MutexLock lock(mutex_);
  damaged_ = std::max(damaged_.load(), std::min(segment, segments_.back()->number));
  Damage::OfProcess().Report(Damage::kLog, finding);
}

void LogStoreImpl::CheckFileSizes() const {
  std::deque<SharedSegment> segments;
  {
    MutexLock lock(mutex_);
    segments = segments_;
  }
  for (const SharedSegment& segment : segments) {
    if (!IsMissingOrShort(segment->path, segment->bytes)) continue;
    if (MutexLock lock(mutex_); segments_.front()->number > segment->number) continue;
    ReportDamage(segment->number, "the file " + segment->path + " is missing or truncated");
  }
}

Status LogStoreImpl::Maintain(bool has_flushed) {
  CheckFileSizes();
  const uint32_t damaged = damaged_;
  if (current_->number <= damaged) {
    // The whole directory may be missing.
    if (::mkdir(path_.c_str(), 0755) == 0) RETURN_IF_ERROR(SyncDirectory(directory_));
    RETURN_IF_ERROR(StartSegment());
  }
  if (has_flushed && current_->end != head_end_) RETURN_IF_ERROR(WriteHead(current_.get()));
  if (damaged == 0) return Status::Ok();
  RETURN_IF_ERROR(RetireSegments());
  MutexLock lock(mutex_);
  if (damaged != damaged_ || segments_.front()->number <= damaged) {
    // Damage takes no reports yet when the log opens.
    Damage::OfProcess().Report(Damage::kLog, "a file in " + path_ + " failed its verification");
    return Status::Ok();
  }
  damaged_ = 0;
  Damage::OfProcess().Clear(Damage::kLog);
  log::warn("the log has no damaged file any more, and now starts after index {}", start_.index);
  return Status::Ok();
}

// Files that hold nothing but what is cut wait to be used again. The others go, oldest first.
Status LogStoreImpl::RetireSegments(size_t max_spares) {
  {
    MutexLock lock(mutex_);
    const uint32_t needed =
        entries_.empty() ? current_->number : entries_.PlaceOf(entries_.first()).segment;
    for (; segments_.front()->number < needed; segments_.pop_front()) {
      spare_.push_back({segments_.front()->number, segments_.front()->bytes});
    }
  }
  for (size_t i = 0; i < spare_.size();) {
    const std::string path = SegmentPath(path_, spare_[i].number);
    // One with a very long write would stay as long for ever.
    if (spare_.size() <= max_spares && spare_[i].bytes <= 2 * segment_bytes_ &&
        spare_[i].number > damaged_ && !IsMissingOrShort(path, spare_[i].bytes)) {
      ++i;
      continue;
    }
    RETURN_IF_ERROR(RemoveOwnEntry(path_, Shape::kSegments, path.substr(path_.size() + 1)));
    disk_bytes_ -= spare_[i].bytes;
    spare_.erase(spare_.begin() + static_cast<ptrdiff_t>(i));
  }
  return Status::Ok();
}

Status LogStoreImpl::Append(const LogWrite& write) {
  Position start = this->start();
  Index last = last_index();
  const bool restart = write.snapshot && write.snapshot->index != 0;
  if (restart && write.snapshot->index <= start.index) {
    return Status::InvalidArgument("the snapshot at " + std::to_string(write.snapshot->index) +
                                   " is older than the start of the log, " +
                                   std::to_string(start.index));
  }
  if (!write.hard_state && write.entries.empty() && !restart) return Status::Ok();

  RETURN_IF_ERROR(Begin());
  if (write.hard_state) writer_.PutItem(kHardStateItem, EncodeHardState(*write.hard_state));
  if (restart) {
    start = {write.snapshot->term, write.snapshot->index};
    last = start.index;
    writer_.PutItem(kRestartItem, EncodeStart(start, write.snapshot->membership));
  }
  places_.clear();
  if (!write.entries.empty()) {
    Index next = write.entries.front().index;
    const Index first = next;
    CHECK_GT(first, start.index);
    CHECK_LE(first, last + 1);
    for (const Entry& entry : write.entries) {
      CHECK_EQ(entry.index, next);
      ++next;
      const std::string head = EncodeEntryHead(entry);
      const std::string_view data = entry.Data();
      CHECK_LE(data.size(), UINT32_MAX);
      const uint64_t at = writer_.PutItem(kEntryItem, head, data);
      places_.push_back({at + head.size(), static_cast<uint32_t>(data.size()), current_->number});
    }
    last = next - 1;
  }
  RETURN_IF_ERROR(Finish());

  if (write.hard_state) hard_state_ = *write.hard_state;
  if (restart) membership_ = write.snapshot->membership;
  {
    MutexLock lock(mutex_);
    if (restart) entries_.Clear();
    for (size_t i = 0; i < places_.size(); ++i) {
      const Entry& entry = write.entries[i];
      entries_.Set(entry.index, entry.term, entry.type, places_[i]);
      Share(entry);
    }
    start_ = start;
    last_ = last;
  }
  return restart ? RetireSegments() : Status::Ok();
}

Status LogStoreImpl::Bootstrap(const Membership& membership) {
  CHECK_EQ(last_index(), 0u);
  CHECK_EQ(start().index, 0u);
  RETURN_IF_ERROR(Begin());
  writer_.PutItem(kStartItem, EncodeStart({}, membership));
  RETURN_IF_ERROR(Finish());
  membership_ = membership;
  return Status::Ok();
}

Status LogStoreImpl::Compact(Position upto, const Membership& membership) {
  if (upto.index <= start().index) return Status::Ok();
  Result<Term> term = TermAt(upto.index);
  CHECK_OK(term.status());
  CHECK_EQ(*term, upto.term);
  RETURN_IF_ERROR(Begin());
  writer_.PutItem(kStartItem, EncodeStart(upto, membership));
  RETURN_IF_ERROR(Finish());
  membership_ = membership;
  {
    MutexLock lock(mutex_);
    start_ = upto;
    entries_.TruncateTo(upto.index);
  }
  return RetireSegments();
}

Status LogStoreImpl::PutRecord(std::string_view name, std::string_view value) {
  std::string record;
  PutBytes(&record, name);
  RETURN_IF_ERROR(Begin());
  writer_.PutItem(kRecordItem, record, value);
  RETURN_IF_ERROR(Finish());
  MutexLock lock(mutex_);
  records_[std::string(name)] = value;
  return Status::Ok();
}

std::optional<std::string> LogStoreImpl::GetRecord(std::string_view name) const {
  MutexLock lock(mutex_);
  const auto found = records_.find(name);
  if (found == records_.end()) return std::nullopt;
  return found->second;
}

Result<Term> LogStoreImpl::TermAt(Index index) const {
  MutexLock lock(mutex_);
  if (index == start_.index) return start_.term;
  if (index < start_.index || index > last_) return Status::NotFound();
  return entries_.At(index).term;
}

Result<Membership> LogStoreImpl::LastMembershipAfter(Index index) const {
  Index found = last_index();
  {
    MutexLock lock(mutex_);
    index = std::max(index, start_.index);
    while (found > index && entries_.At(found).type != raft::EntryType::kConfChange) --found;
  }
  if (found <= index) return Status::NotFound();
  Result<std::vector<Entry>> entry = Read(found, found + 1, SIZE_MAX);
  if (!entry.ok()) return entry.status();
  return raft::DecodeMembership(entry->front().Data());
}

Result<std::vector<Entry>> LogStoreImpl::Read(Index from, Index to, size_t max_bytes) const {
  CHECK_LT(from, to);
  std::vector<Entry> entries;
  std::vector<EntryPlace> places;
  std::deque<SharedSegment> segments;
  {
    MutexLock lock(mutex_);
    if (from <= start_.index || to > last_ + 1) return Status::NotFound();
    size_t bytes = 0;
    for (Index index = from; index < to; ++index) {
      const EntryPlace& place = entries_.PlaceOf(index);
      Entry entry = entries_.At(index);
      bytes += place.size + entry.Size();
      if (!entries.empty() && bytes > max_bytes) break;
      const auto shared = shared_.find({entry.term, index});
      if (shared != shared_.end()) entry.data = shared->second.lock();
      entries.push_back(std::move(entry));
      places.push_back(place);
    }
    for (const SharedSegment& segment : segments_) {
      if (segment->number >= places.front().segment && segment->number <= places.back().segment) {
        segments.push_back(segment);
      }
    }
  }
  std::optional<PayloadReader> reader;
  for (size_t i = 0; i < entries.size(); ++i) {
    const EntryPlace& place = places[i];
    if (place.size == 0 || entries[i].data != nullptr) continue;
    const Segment& segment = *segments[place.segment - segments.front()->number];
    if (!reader || reader->segment() != place.segment) {
      reader.emplace(segment.fd, segment.path, segment.number);
    }
    if (place.size > server::MemoryLimit() / 4 * 3) {
      EndProcess(1, "the log holds an entry of " + std::to_string(place.size >> 20) +
                        " MB, which does not fit in this process's memory; raise its limit");
    }
    std::string data(place.size, '\0');
    Status status = reader->Read(place.at, data.size(), data.data());
    if (!status.ok()) {
      // The log role may have cut what was asked for, and used its file again, while it was read.
      if (MutexLock lock(mutex_); segments_.front()->number > place.segment)
        return Status::NotFound();
      if (status.code() == Code::kCorruption) ReportDamage(place.segment, status.message());
      if (i == 0) return status;
      entries.resize(i);
      break;
    }
    entries[i].data = std::make_shared<const std::string>(std::move(data));
  }
  MutexLock lock(mutex_);
  for (const Entry& entry : entries) Share(entry);
  return entries;
}

void LogStoreImpl::Share(const Entry& entry) const {
  constexpr size_t kLargeEntryBytes = 8 << 20;
  if (entry.Data().size() < kLargeEntryBytes) return;
  std::erase_if(shared_, [](const auto& shared) { return shared.second.expired(); });
  shared_[{entry.term, entry.index}] = entry.data;
}

}  // namespace

Result<std::unique_ptr<LogStore>> LogStore::Open(const LogStoreOptions& options) {
  auto store = std::make_unique<LogStoreImpl>(options);
  RETURN_IF_ERROR(store->Open(options.flushed));
  return std::unique_ptr<LogStore>(std::move(store));
}

}  // namespace metastore::engine
