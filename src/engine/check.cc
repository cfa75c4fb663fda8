#include "engine/check.h"

#include <fcntl.h>
#include <rocksdb/db.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>
#include <vector>

#include "disk/file.h"
#include "disk/layout.h"
#include "disk/restore_mark.h"
#include "disk/volumes.h"
#include "engine/blob_files.h"
#include "engine/flush/stamps.h"
#include "engine/generation.h"
#include "engine/manifest_check.h"
#include "engine/pages/page_cache.h"
#include "engine/pages/page_store.h"
#include "engine/rocks.h"
#include "engine/table_check.h"

namespace metastore::engine {
namespace {

constexpr size_t kMaxIdentityBytes = 8192;
constexpr size_t kReadaheadBytes = 2 << 20;
constexpr size_t kPageCacheBytes = 64 << 20;
constexpr int kMaxOpenTables = 64;
constexpr uint64_t kProgressBytes = 256 << 20;
constexpr uint64_t kProgressRecords = 5'000'000;

bool IsDirectory(const std::string& path) { return ListDirectory(path).ok(); }

// One RocksDB instance, opened for reading only.
class ReadOnlyRocks {
 public:
  ~ReadOnlyRocks() {
    for (rocksdb::ColumnFamilyHandle* handle : handles_) {
      db_->DestroyColumnFamilyHandle(handle).PermitUncheckedError();
    }
  }

  // False: it cannot be read, and the findings say why. With damaged files it is not opened at
  // all: whatever else would be found would only be their echo.
  bool Open(const std::string& path, const std::vector<std::string>& families, Findings* findings,
            const StoppedNode::Progress& progress) {
    const uint64_t before = findings->total();
    Status records = CheckManifests(path);
    if (!records.ok()) {
      findings->Add("file", records.message());
      return false;
    }
    rocksdb::Options options;
    SetCommonOptions(&options);
    options.create_if_missing = false;
    options.info_log = NewSilentLogger();
    options.merge_operator = NewPageMerger();
    options.max_open_files = kMaxOpenTables;
    options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
    std::vector<rocksdb::ColumnFamilyDescriptor> descriptors;
    for (const std::string& family : families) {
      descriptors.emplace_back(family, rocksdb::ColumnFamilyOptions(options));
    }
    rocksdb::Status status =
        OpenRocks(Access::kReadOnly, options, path, descriptors, &handles_, &db_);
    if (!status.ok()) {
      findings->Add("file", "cannot open the database " + path + ": " + status.ToString());
      return false;
    }
    std::vector<rocksdb::LiveFileMetaData> files;
    db_->GetLiveFilesMetaData(&files);
    uint64_t bytes = 0, reported = 0;
    for (const rocksdb::LiveFileMetaData& file : files) {
      if (const Status verified = VerifyTable(path + file.name); !verified.ok()) {
        findings->Add("file", path + file.name + " is damaged: " + verified.message());
      }
      bytes += file.size;
      if (bytes - reported < kProgressBytes) continue;
      reported = bytes;
      progress("checksums of " + path + ": " + std::to_string(bytes >> 20) + " MB");
    }
    rocksdb::ColumnFamilyMetaData data;
    db_->GetColumnFamilyMetaData(family(static_cast<size_t>(Family::kData)), &data);
    for (const rocksdb::BlobMetaData& blob : data.blob_files) {
      const Status verified = VerifyBlobFile(
          path + "/" + blob.blob_file_name.substr(blob.blob_file_name.rfind('/') + 1));
      if (!verified.ok()) findings->Add("file", verified.message());
    }
    if (findings->total() != before) return false;
    const Status whole = Stamps().Load(db_.get(), handles_);
    if (!whole.ok()) findings->Add("torn", whole.message());
    return whole.ok();
  }

  rocksdb::DB* db() const { return db_.get(); }
  rocksdb::ColumnFamilyHandle* family(size_t number) const { return handles_[number]; }

 private:
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> handles_;
};

class StoppedIterator final : public Iterator {
 public:
  StoppedIterator(const ReadOnlyRocks& rocks, Findings* findings, Family family,
                  std::string_view lower, std::string_view upper)
      : findings_(findings),
        lower_(lower),
        upper_(upper.empty() ? kStampKey : upper),
        lower_slice_(lower_),
        upper_slice_(upper_) {
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    options.iterate_lower_bound = &lower_slice_;
    options.iterate_upper_bound = &upper_slice_;
    iterator_.reset(rocks.db()->NewIterator(options, rocks.family(static_cast<size_t>(family))));
  }
  ~StoppedIterator() override {
    if (iterator_->status().ok()) return;
    findings_->Add("file", "reading a range: " + iterator_->status().ToString());
  }
  bool Valid() const override { return iterator_->Valid(); }
  void Seek(std::string_view key) override { iterator_->Seek(ToSlice(key)); }
  void SeekForPrev(std::string_view key) override { iterator_->SeekForPrev(ToSlice(key)); }
  void Next() override { iterator_->Next(); }
  void Prev() override { iterator_->Prev(); }
  std::string_view key() const override { return ToView(iterator_->key()); }
  std::string_view value() const override { return ToView(iterator_->value()); }

 private:
  Findings* const findings_;
  const std::string lower_, upper_;
  const rocksdb::Slice lower_slice_, upper_slice_;
  std::unique_ptr<rocksdb::Iterator> iterator_;
};

// Elements of collections alone: the records of databases have checks of their own.
class StoppedView final : public View {
 public:
  StoppedView(const ReadOnlyRocks* rocks, Findings* findings)
      : rocks_(rocks), findings_(findings) {}
  bool Get(Family family, std::string_view key, std::string* value) const override {
    rocksdb::Status status =
        rocks_->db()->Get({}, rocks_->family(static_cast<size_t>(family)), ToSlice(key), value);
    if (!status.ok() && !status.IsNotFound()) {
      findings_->Add("file", "reading a record: " + status.ToString());
    }
    return status.ok();
  }
  std::unique_ptr<Iterator> NewIterator(Family family, std::string_view lower,
                                        std::string_view upper) const override {
    return std::make_unique<StoppedIterator>(*rocks_, findings_, family, lower, upper);
  }
  // A check looks up each member of a sorted set, and would decode a path of pages for each.
  PageRef GetPage(const PageId& id) const override {
    if (PageRef cached = pages_.Get(id, /*commit=*/0)) return cached;
    PageRef page = View::GetPage(id);
    if (page != nullptr) pages_.Fill(id, {std::const_pointer_cast<Page>(page)}, /*commit=*/0);
    return page;
  }
  const DatabaseMap& databases() const override { return databases_; }
  KeyCounts Counts(uint8_t) const override { return {}; }

 private:
  const ReadOnlyRocks* const rocks_;
  Findings* const findings_;
  const DatabaseMap databases_;
  mutable PageCache pages_{kPageCacheBytes};
};

class StoppedNodeImpl final : public StoppedNode {
 public:
  StoppedNodeImpl(std::string path, Findings* findings, Progress progress)
      : path_(std::move(path)), findings_(findings), progress_(std::move(progress)) {}
  ~StoppedNodeImpl() override {
    if (lock_fd_ >= 0) ::close(lock_fd_);
  }

  Status Lock() {
    if (!IsDirectory(path_)) return Status(Code::kNotFound, "there is no directory " + path_);
    RETURN_IF_ERROR(CheckNotRestoring(path_));
    RETURN_IF_ERROR(CheckVolumes(path_));
    bool any = false;
    for (const Part part : {Part::kIdentity, Part::kLog, Part::kState}) {
      any |= ::access(PathOf(path_, part).c_str(), F_OK) == 0;
    }
    if (!any) return Status(Code::kNotFound, path_ + " is not a node's data directory");
    std::string lock = PathOf(path_, Part::kLock);
    lock_fd_ = ::open(lock.c_str(), O_RDONLY | O_CLOEXEC);
    // Without the file no process holds it.
    if (lock_fd_ < 0) return errno == ENOENT ? Status::Ok() : ErrnoStatus("open", lock, errno);
    // NFS refuses an exclusive lock on a file that is open for reading, and may have no locks.
    if (::flock(lock_fd_, LOCK_SH | LOCK_NB) == 0 || errno == ENOLCK) return Status::Ok();
    if (errno != EWOULDBLOCK) return ErrnoStatus("lock", lock, errno);
    return Status(Code::kUnavailable,
                  "data directory " + path_ + " is in use by another process; stop that one first");
  }

  bool is_backup() const override { return HasOwn(path_, Part::kBackupMark); }
  std::optional<Identity> CheckIdentity() override {
    const std::string file = PathOf(path_, is_backup() ? Part::kBackupMark : Part::kIdentity);
    Result<std::string> text = ReadSmallFile(file, kMaxIdentityBytes);
    if (!text.ok()) {
      findings_->Add("identity", text.code() == Code::kNotFound ? file + " is missing"
                                                                : text.status().message());
      return std::nullopt;
    }
    Result<Identity> identity = DecodeIdentity(*text);
    if (identity.ok()) return *identity;
    findings_->Add("identity", file + " is damaged: " + identity.status().message());
    return std::nullopt;
  }

  bool OpenDatabase() override;
  bool ForEach(Family family, const VisitRecord& visit) override;

  std::optional<std::string> Get(Family family, std::string_view key) override {
    std::string value;
    if (view_.Get(family, key, &value)) return value;
    return std::nullopt;
  }
  const View& view() const override { return view_; }

 private:
  const std::string path_;
  Findings* const findings_;
  const Progress progress_;
  int lock_fd_ = -1;
  ReadOnlyRocks database_;
  const StoppedView view_{&database_, findings_};
};

bool StoppedNodeImpl::OpenDatabase() {
  const std::string db = PathOf(path_, Part::kState);
  if (!IsDirectory(db)) return false;
  Result<uint64_t> current = ReadCurrentGeneration(db);
  if (!current.ok()) {
    findings_->Add("file", current.status().message());
    return false;
  }
  if (*current == 0) {
    // As a first start that a crash cut short leaves it, unless there is data.
    Result<std::vector<std::string>> names = ListDirectory(db);
    for (size_t i = 0; names.ok() && i < names->size(); ++i) {
      Result<std::vector<std::string>> files = ListDirectory(db + "/" + (*names)[i]);
      if (!files.ok()) continue;
      if (std::any_of(files->begin(), files->end(),
                      [](const std::string& name) { return name.ends_with(".sst"); })) {
        findings_->Add("file",
                       db + "/CURRENT is missing, but " + db + "/" + (*names)[i] + " holds data");
      }
    }
    return false;
  }
  const std::string path = db + "/" + GenerationName(*current);
  if (!IsDirectory(path)) {
    findings_->Add("file", db + "/CURRENT names the generation " + GenerationName(*current) +
                               ", which does not exist");
    return false;
  }
  // In the order of Family.
  return database_.Open(path, {"meta", "data", "index", rocksdb::kDefaultColumnFamilyName},
                        findings_, progress_);
}

bool StoppedNodeImpl::ForEach(Family family, const VisitRecord& visit) {
  rocksdb::ReadOptions options;
  options.readahead_size = kReadaheadBytes;
  options.fill_cache = false;
  std::unique_ptr<rocksdb::Iterator> it(
      database_.db()->NewIterator(options, database_.family(static_cast<size_t>(family))));
  uint64_t records = 0;
  for (it->SeekToFirst(); it->Valid() && it->key() != kStampKey; it->Next()) {
    visit(ToView(it->key()), ToView(it->value()));
    if (++records % kProgressRecords == 0) {
      progress_("state machine: " + std::to_string(records) + " records of a family");
    }
  }
  if (it->status().ok()) return true;
  findings_->Add("file", "reading " + path_ + ": " + it->status().ToString());
  return false;
}

}  // namespace

void Findings::Add(const std::string& kind, const std::string& text) {
  ++total_;
  if (++counts_[kind] <= shown_per_kind_) print_("damage: " + kind + ": " + text);
}

void Findings::Finish() {
  for (const auto& [kind, count] : counts_) {
    if (count <= shown_per_kind_) continue;
    print_("damage: " + kind + ": " + std::to_string(count - shown_per_kind_) + " more");
  }
}

std::string Printable(std::string_view bytes) {
  constexpr size_t kShownBytes = 64;
  constexpr char kHex[] = "0123456789abcdef";
  std::string text = "\"";
  for (char c : bytes.substr(0, kShownBytes)) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= ' ' && byte < 0x7f && c != '"' && c != '\\') {
      text.push_back(c);
    } else {
      text += {'\\', 'x', kHex[byte >> 4], kHex[byte & 15]};
    }
  }
  return text + (bytes.size() > kShownBytes ? "\"…" : "\"");
}

Result<std::unique_ptr<StoppedNode>> StoppedNode::Open(const std::string& path, Findings* findings,
                                                       Progress progress) {
  auto node = std::make_unique<StoppedNodeImpl>(path, findings, std::move(progress));
  RETURN_IF_ERROR(node->Lock());
  return std::unique_ptr<StoppedNode>(std::move(node));
}

}  // namespace metastore::engine
