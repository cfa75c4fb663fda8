// PageWrites: the page edits of a Txn. Apply role.
//
// The edits are what counts. A changed page is kept decoded as well, but can be rebuilt from the
// committed page and the edits. So a rollback only truncates the edits, and a command that touches
// a million pages needs memory in proportion to its edits, which its budget covers.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/change_marks.h"
#include "engine/commit/batch_writer.h"
#include "engine/commit/sealed_writes.h"
#include "engine/core/page.h"
#include "engine/core/view.h"
#include "engine/pages/page_store.h"
#include "engine/pages/page_table.h"

namespace metastore::engine {

class PageWrites {
 public:
  // Decoded pages beyond this size are dropped, unless their edits are much larger than they are.
  static constexpr size_t kMaxDecodedBytes = 16 << 20;

  // With a `base`, it reads that instead of a store, and must never be sealed.
  explicit PageWrites(BatchWriter* writer, const View* base = nullptr)
      : writer_(writer), base_(base) {}
  void Attach(PageStore* store) {
    store_ = store;
    branches_ = {};
  }

  PageRef Get(const PageId& id);
  // See View::PeekPage and View::PrefetchPages.
  PageRef Peek(const PageId& id);
  void Prefetch(std::span<const PageId> ids);
  // Returns the new Page::bytes.
  size_t Edit(const PageId& id, const PageEdit& edit);
  // Deletes the changed pages whose keys are in [from, to).
  void DeleteRange(std::string_view from, std::string_view to);

  void SetSavePoint() { save_points_.push_back({++serial_, changes_.size(), undo_.size()}); }
  void RollbackToSavePoint();
  void PopSavePoint() {
    save_points_.pop_back();
    if (save_points_.empty()) undo_.clear();
  }

  // Visits the ID, the edits and the deletion of each page that has changed since the last call.
  // No save point may be open.
  template <class Visit>
  void TakeChanges(Visit visit) {
    changed_.Take(changes_.size(), [&](size_t position) {
      const Change& change = changes_[position];
      visit(change.id, change.edits, change.deleted);
    });
  }

  size_t size() const { return changes_.size(); }
  bool empty() const { return changes_.empty(); }
  // Appends what RocksDB must store to *out, moves the pages to the cache and forgets the edits.
  void Seal(uint64_t commit, std::vector<PageWrite>* out);
  // Forgets the edits.
  void Clear();

 private:
  struct Change {
    PageId id;
    StoredPage decoded = {};
    std::string edits = {};
    uint64_t saved_for = 0;   // the last save point that has an Undo
    uint32_t page_bytes = 0;  // after the last edit
    bool deleted = false;

    bool creates() const { return !edits.empty() && edits[0] == PageEdit::kCreate; }
    // Whether to store the page instead of the edits, which bounds the cost of reading it back.
    bool IsWrittenWhole() const;
  };
  struct Undo {
    size_t change, edit_bytes;
    bool deleted;
  };
  struct SavePoint {
    uint64_t serial;
    size_t changes, undo;
  };

  using Branch = std::pair<PageId, PageRef>;

  Branch& BranchSlot(const PageId& id) { return branches_[id.Hash() % branches_.size()]; }
  PageRef GetUnchanged(const PageId& id);
  Change& Touch(const PageId& id);
  void Decode(Change* change);
  void DropDecoded();

  BatchWriter* const writer_;  // RocksDB lacks its pending batch, which the cache has
  const View* const base_;
  PageStore* store_ = nullptr;
  // Recently read branches, which need no lock of the cache. The first edit of one removes it, so
  // they stay current across commits.
  std::array<Branch, 64> branches_;
  std::vector<Change> changes_;
  ChangeMarks changed_;
  PageTable<size_t> positions_;  // in changes_
  std::vector<size_t> decoded_;  // since the last DropDecoded
  size_t decoded_bytes_ = 0;
  std::vector<Undo> undo_;
  std::vector<SavePoint> save_points_;
  uint64_t serial_ = 0;
};

}  // namespace metastore::engine
