#include "engine/commit/batch_writer.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <string>
#include <tuple>

#include "base/check.h"
#include "base/coding.h"
#include "engine/database.h"
#include "engine/reads/disk_wait.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

// Memory beyond these sizes is freed after its batch.
constexpr size_t kKeptBatchBytes = 32 << 20;
constexpr size_t kKeptElements = 1 << 15;

template <class T>
void ClearAndTrim(std::vector<T>* elements) {
  elements->clear();
  if (elements->capacity() > kKeptElements) elements->shrink_to_fit();
}

}  // namespace

void BatchWriter::Attach(Database* database) {
  Join();
  Clear();
  pending_ = false;
  database_ = database;
}

SealedWrites* BatchWriter::Begin() {
  CHECK(!pending_);
  pending_ = true;
  progress_ = Progress::kSealed;
  return &writes_;
}

void BatchWriter::Start() {
  CHECK(pending_);
  CHECK(started_ == nullptr);
  started_ = std::make_shared<std::once_flag>();
  thread_.Post(
      [this, once = started_] { std::call_once(*once, [this] { Write(/*may_wait=*/false); }); });
}

void BatchWriter::Join() {
  if (started_ != nullptr) std::call_once(*std::exchange(started_, nullptr), [] {});
}

bool BatchWriter::FinishPending(bool may_wait) {
  Join();
  if (progress_ != Progress::kWritten) Write(may_wait);
  pending_ = progress_ != Progress::kWritten;
  return !pending_;
}

void BatchWriter::BeforeRead() {
  DiskWait* const wait = DiskWait::current();
  if (!Finish(/*may_wait=*/wait == nullptr)) wait->Await([this] { Finish(); });
}

void BatchWriter::Write(bool may_wait) {
  if (progress_ == Progress::kSealed) Encode();
  progress_ = Progress::kEncoded;
  if (!database_->Write(&batch_, meta_keys_, may_wait)) return;
  progress_ = Progress::kWritten;
  for (const DeadRange& range : writes_.dead_ranges) {
    database_->dead_space().Add(range.family, range.from, range.to);
  }
  Clear();
}

// A large commit is held twice at most: the batch does not grow by doubling, and the values are
// freed before the memtable copies them.
void BatchWriter::Encode() {
  if (writes_.bytes > kKeptBatchBytes) {
    batch_ = rocksdb::WriteBatch(writes_.bytes + kKeptBatchBytes);
  }
  Stamps::FamilySet changed;
  // Ranges come first, so that rows that were written under the same prefix afterwards survive.
  for (const DeadRange& range : writes_.dead_ranges) {
    CHECK_OK(batch_.DeleteRange(database_->family(range.family), range.from, range.to));
    // A table can be split only between rows (engine/compactor.h).
    if (range.family == Family::kData)
      CHECK_OK(batch_.Delete(database_->family(range.family), range.from));
    changed.set(static_cast<size_t>(range.family));
  }
  for (size_t family = 0; family < writes_.rows.size(); ++family) {
    if (writes_.rows[family].writes.empty()) continue;
    EncodeRows(static_cast<Family>(family));
    changed.set(family);
  }
  if (!writes_.pages.empty()) {
    EncodePages();
    changed.set(static_cast<size_t>(Family::kData));
  }
  database_->stamps().AddTo(&batch_, changed);
}

// Rows and pages are sorted, because neighbours take nearly the same path through the memtable.
void BatchWriter::EncodeRows(Family family) {
  std::vector<Overlay::Write>& rows = writes_.rows[static_cast<size_t>(family)].writes;
  order_.clear();
  order_.reserve(rows.size());
  for (const Overlay::Write& row : rows) {
    std::array<char, 2 * sizeof(uint64_t)> front{};
    std::memcpy(front.data(), row.key.data(), std::min(row.key.size(), front.size()));
    order_.push_back({ReadBig64(front.data()), ReadBig64(&front[sizeof(uint64_t)]), order_.size()});
  }
  std::sort(order_.begin(), order_.end(), [&rows](const Place& a, const Place& b) {
    if (a.high != b.high) return a.high < b.high;
    return std::tie(a.low, rows[a.position].key) < std::tie(b.low, rows[b.position].key);
  });
  rocksdb::ColumnFamilyHandle* handle = database_->family(family);
  for (const Place& place : order_) {
    const Overlay::Write& row = rows[place.position];
    CHECK_OK(row.value ? batch_.Put(handle, ToSlice(row.key), *row.value)
                       : batch_.Delete(handle, ToSlice(row.key)));
    if (family == Family::kMeta) meta_keys_.push_back(row.key);
  }
  ClearAndTrim(&rows);
}

void BatchWriter::EncodePages() {
  order_.clear();
  order_.reserve(writes_.pages.size());
  for (const PageWrite& page : writes_.pages) {
    order_.push_back({page.id.collection, page.id.number, order_.size()});
  }
  std::sort(order_.begin(), order_.end(), [](const Place& a, const Place& b) {
    return a.high != b.high ? a.high < b.high : a.low < b.low;
  });
  rocksdb::ColumnFamilyHandle* handle = database_->family(Family::kData);
  for (const Place& place : order_) {
    const PageWrite& page = writes_.pages[place.position];
    const InlineBytes key_bytes = page.id.InlineKey();
    const rocksdb::Slice key = ToSlice(key_bytes);
    switch (page.kind) {
      case PageWrite::kDeleted:
        CHECK_OK(batch_.Delete(handle, key));
        break;
      case PageWrite::kWhole:
        CHECK_OK(batch_.Put(handle, key, page.bytes));
        break;
      case PageWrite::kEdits:
        CHECK_OK(batch_.Merge(handle, key, page.bytes));
        break;
    }
  }
  ClearAndTrim(&writes_.pages);
}

void BatchWriter::Clear() {
  writes_.dead_ranges.clear();
  for (Overlay::Contents& rows : writes_.rows) {
    rows.writes.clear();
    rows.keys.Clear();
  }
  writes_.pages.clear();
  ClearAndTrim(&meta_keys_);
  ClearAndTrim(&order_);
  batch_.Clear();
  if (batch_.Data().capacity() > kKeptBatchBytes) batch_ = rocksdb::WriteBatch();
}

}  // namespace metastore::engine
