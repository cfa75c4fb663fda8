#include "engine/pages/page_store.h"

#include <rocksdb/merge_operator.h>

#include <deque>
#include <string>

#include "base/check.h"
#include "engine/reads/disk_wait.h"

namespace metastore::engine {
namespace {

// While set, a merge on this thread leaves its decoded result here instead of encoding it.
thread_local StoredPage* merge_result = nullptr;

class PageMerger final : public rocksdb::MergeOperator {
 public:
  const char* Name() const override { return "metaStore.PageMerger"; }

  bool FullMergeV2(const MergeOperationInput& in, MergeOperationOutput* out) const override {
    StoredPage merged{std::make_shared<Page>()};
    if (in.existing_value == nullptr || !merged.page->Decode(in.existing_value->ToStringView())) {
      return false;
    }
    for (const rocksdb::Slice& edits : in.operand_list) {
      if (!merged.page->ApplyAll(edits.ToStringView())) return false;
      merged.edit_bytes += static_cast<uint32_t>(edits.size()) + kOperandBytes;
    }
    out->new_value.clear();
    if (merge_result != nullptr) {
      *merge_result = std::move(merged);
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
  options.fill_cache =
      snapshot != nullptr || id.Hash() % kPagesPerCachedRead == 0 || !cache_.HasFreeSpace(id);
  rocksdb::PinnableSlice encoded;
  StoredPage stored;
  rocksdb::Status status;
  ReadFiles([&] {
    encoded.Reset();
    stored = {};
    merge_result = &stored;
    status = db_->Get(options, family_, id.Key(), &encoded);
    merge_result = nullptr;
  });
  if (status.IsNotFound()) return {};
  CHECK_MSG(status.ok(), "the state machine's database failed while reading " + db_->GetName() +
                             ": " + status.ToString());
  if (stored.page == nullptr) {
    stored.page = std::make_shared<Page>();
    CHECK_MSG(stored.page->Decode(encoded.ToStringView()),
              "a page in " + db_->GetName() + " is damaged");
  }
  return stored;
}

PageRef PageStore::Get(const PageId& id, const rocksdb::Snapshot* snapshot, uint64_t commit) {
  if (PageRef cached = cache_.Get(id, commit)) return cached;
  return Load(id, snapshot, commit);
}

PageRef PageStore::Load(const PageId& id, const rocksdb::Snapshot* snapshot, uint64_t commit) {
  const StoredPage stored = Read(id, snapshot);
  cache_.Fill(id, stored, commit);
  return stored.page;
}

}  // namespace metastore::engine
