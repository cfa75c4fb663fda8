#include "features/migration/cli/transfer/spool.h"

#include <algorithm>
#include <deque>
#include <queue>
#include <utility>

#include "base/coding.h"
#include "rdb/piece.h"
#include "types/core/keyspace.h"

namespace metastore::migration {
namespace {

constexpr size_t kMaxSortedRecordBytes = 16 << 10;
// Each has a buffer of 256 KB. Further runs are merged separately.
constexpr size_t kMaxMergedRuns = 256;
constexpr size_t kWriteBytes = 1 << 20;

uint64_t OrderOf(const rdb::KeyHeader& key) {
  static_assert(engine::kDatabases <= 16);
  return static_cast<uint64_t>(key.db) << 60 | types::KeyHash(key.name) >> 4;
}

Status ReadFailure(const rdb::Input& in) {
  return in.source_status().ok() ? Status::IoError("a temporary file ends early")
                                 : in.source_status();
}

}  // namespace

Spool::Spool(const std::string& directory, size_t run_bytes)
    : run_bytes_(run_bytes),
      runs_(directory),
      chunks_(directory),
      unsorted_([this](const std::string& chunk) {
        std::string size;
        PutBig64(&size, chunk.size());
        bytes_ += chunk.size();
        RETURN_IF_ERROR(chunks_.Append(size));
        return chunks_.Append(chunk);
      }) {
  records_.reserve(run_bytes + kWriteBytes);
}

Status Spool::AddPiece(const rdb::KeyHeader& key, const rdb::Piece& piece) {
  if (piece.number > 0 || !piece.last) return unsorted_.AddPiece(key, piece);
  const size_t offset = records_.size();
  rdb::AppendKeyRecord(key, piece, &records_);
  const size_t size = records_.size() - offset;
  if (size > kMaxSortedRecordBytes) {
    Status added = unsorted_.AddRecord(std::string_view(records_).substr(offset));
    records_.resize(offset);
    return added;
  }
  slots_.push_back({OrderOf(key), static_cast<uint32_t>(offset), static_cast<uint32_t>(size)});
  bytes_ += size;
  return records_.size() + slots_.size() * sizeof(Slot) < run_bytes_ ? Status::Ok() : WriteRun();
}

Status Spool::WriteRun() {
  if (slots_.empty()) return Status::Ok();
  std::ranges::sort(slots_, {}, &Slot::order);
  std::string bytes;
  for (const Slot& slot : slots_) {
    PutBig64(&bytes, slot.order);
    PutBig32(&bytes, slot.size);
    bytes.append(records_, slot.offset, slot.size);
    if (bytes.size() < kWriteBytes && &slot != &slots_.back()) continue;
    RETURN_IF_ERROR(runs_.Append(bytes));
    bytes.clear();
  }
  run_offsets_.push_back(runs_.size());
  slots_.clear();
  records_.clear();
  return Status::Ok();
}

Status Spool::Finish() {
  RETURN_IF_ERROR(WriteRun());
  std::string().swap(records_);
  slots_.shrink_to_fit();
  return unsorted_.Flush();
}

Status Spool::Drain(const rdb::ChunkBuilder::Emit& emit) {
  for (rdb::Input in(chunks_.ReadFrom(0), chunks_.size()); in.left() > 0;) {
    uint64_t size = 0;
    std::string_view chunk;
    if (!in.Big(8, &size) || !in.Take(size, &chunk)) return ReadFailure(in);
    RETURN_IF_ERROR(emit(std::string(chunk)));
  }
  rdb::ChunkBuilder out(emit);
  const size_t runs = run_offsets_.size() - 1;
  for (size_t first = 0; first < runs; first += kMaxMergedRuns) {
    RETURN_IF_ERROR(MergeRuns(first, std::min(first + kMaxMergedRuns, runs), out));
  }
  return out.Flush();
}

Status Spool::MergeRuns(size_t first, size_t end, rdb::ChunkBuilder& out) {
  using Head = std::pair<uint64_t, rdb::Input*>;
  const auto later = [](const Head& a, const Head& b) { return a.first > b.first; };
  std::priority_queue<Head, std::vector<Head>, decltype(later)> heads(later);
  const auto advance = [&heads](rdb::Input& in) {
    uint64_t order = 0;
    if (in.left() == 0) return true;
    if (!in.Big(8, &order)) return false;
    heads.emplace(order, &in);
    return true;
  };
  std::deque<rdb::Input> inputs;
  for (size_t run = first; run < end; ++run) {
    const uint64_t offset = run_offsets_[run];
    rdb::Input& in = inputs.emplace_back(runs_.ReadFrom(offset), run_offsets_[run + 1] - offset);
    if (!advance(in)) return ReadFailure(in);
  }
  while (!heads.empty()) {
    rdb::Input& in = *heads.top().second;
    heads.pop();
    uint64_t size = 0;
    std::string_view record;
    if (!in.Big(4, &size) || !in.Take(size, &record)) return ReadFailure(in);
    RETURN_IF_ERROR(out.AddRecord(record));
    if (!advance(in)) return ReadFailure(in);
  }
  return Status::Ok();
}

}  // namespace metastore::migration
