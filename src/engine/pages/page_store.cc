#include "engine/pages/page_store.h"

#include <rocksdb/merge_operator.h>

#include <deque>
#include <span>
#include <string>

#include "base/check.h"
#include "engine/pages/page_read_meter.h"
#include "engine/reads/disk_wait.h"
#include "engine/reads/lookup_cost.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

struct PageRead {
  StoredPage result;
  size_t merged_bytes = 0;
};
// While set, a merge on this thread leaves its decoded result here instead of encoding it.
thread_local PageRead* current_read = nullptr;

// The page is null if the bytes are damaged.
StoredPage Assemble(const rocksdb::Slice& base, std::span<const rocksdb::Slice> operands) {
  StoredPage stored{std::make_shared<Page>()};
  if (!stored.page->Decode(base.ToStringView())) return {};
  for (const rocksdb::Slice& edits : operands) {
    if (!stored.page->ApplyAll(edits.ToStringView())) return {};
    stored.edit_bytes += static_cast<uint32_t>(edits.size()) + kOperandBytes;
  }
  return stored;
}

class PageMerger final : public rocksdb::MergeOperator {
 public:
  const char* Name() const override { return "metaStore.PageMerger"; }

  bool FullMergeV2(const MergeOperationInput& in, MergeOperationOutput* out) const override {
    if (in.existing_value == nullptr) return false;
    StoredPage merged = Assemble(*in.existing_value, in.operand_list);
    if (merged.page == nullptr) return false;
    out->new_value.clear();
    if (current_read != nullptr) {
      current_read->result = std::move(merged);
      current_read->merged_bytes = in.existing_value->size();
      for (const rocksdb::Slice& edit : in.operand_list) current_read->merged_bytes += edit.size();
    } else {
      merged.page->AppendTo(&out->new_value);
    }
    return true;
  }

  bool PartialMergeMulti(const rocksdb::Slice&, const std::deque<rocksdb::Slice>& operands,
                         std::string* joined, rocksdb::Logger*) const override {
    joined->clear();
    for (const rocksdb::Slice& edits : operands) joined->append(edits.ToStringView());
    return true;
  }
};

}  // namespace

std::shared_ptr<rocksdb::MergeOperator> NewPageMerger() { return std::make_shared<PageMerger>(); }

StoredPage PageStore::Read(const PageId& id, const rocksdb::Snapshot* snapshot) const {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  // A page that the apply role reads stays in the page cache if that has space, so its blocks would
  // be a second copy. A sample is still cached, so that blocks that many pages need get in:
  // filters, indexes and blocks of small edits. Views cache all, because the page cache may refuse
  // their page.
  constexpr uint64_t kPagesPerCachedRead = 16;
  const bool is_full = !cache_.HasFreeSpace(id);
  options.fill_cache = snapshot != nullptr || id.Hash() % kPagesPerCachedRead == 0 || is_full;
  rocksdb::PinnableSlice encoded;
  PageRead read;
  rocksdb::Status status;
  const int64_t disk_ns = SlowReads::OfThread().ns;
  ReadFiles([&] {
    encoded.Reset();
    read.result = {};
    current_read = &read;
    const LookupMeter meter;
    status = db_->Get(options, family_, id.InlineKey().view(), &encoded);
    meter.Count(encoded.size() + read.merged_bytes);
    current_read = nullptr;
  });
  if (status.IsNotFound()) return {};
  if (id.collection == page_read_meter.collection) {
    ++page_read_meter.reads;
    page_read_meter.disk_ns += SlowReads::OfThread().ns - disk_ns;
  }
  if (!status.ok()) StopOnFailure("while reading " + db_->GetName(), status);
  if (snapshot != nullptr && is_full && read.result.page != nullptr) {
    merged_reads_.fetch_add(1, std::memory_order_relaxed);
  }
  if (read.result.page == nullptr) read.result = Assemble(encoded, {});
  CHECK_MSG(read.result.page != nullptr, "a page in " + db_->GetName() + " is damaged");
  return std::move(read.result);
}

StoredPage PageStore::Load(const PageId& id, const rocksdb::Snapshot* snapshot, uint64_t commit) {
  StoredPage stored = Read(id, snapshot);
  if (stored.page != nullptr) cache_.Fill(id, stored, commit);
  return stored;
}

}  // namespace metastore::engine
