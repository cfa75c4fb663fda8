// TxnHistory: lets other threads read a Txn as it was between two commands, while apply continues.
//
// Each View has a generation. Before one is made, the Txn adds what has changed since the previous
// one, so a write is copied once however many Views there are. A View sees, for each key, the last
// version up to its generation, and otherwise the snapshot on which the Txn began. A history ends
// when its Txn is sealed, and lives until its last View is dropped.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "engine/core/view.h"

namespace metastore::engine {

class TxnHistory {
 public:
  ~TxnHistory();

  // Apply role. Without a value, the row is deleted.
  void AddRow(Family family, std::string_view key, const std::optional<std::string>& value);
  // `edits` are all that the Txn has made to the page. Those of an earlier call are their prefix.
  void AddPage(const PageId& id, std::string_view edits, bool deleted);
  // Ends the generation. The View has the time and the databases of `txn`. Apply role.
  static std::unique_ptr<View> NewView(const std::shared_ptr<TxnHistory>& history,
                                       std::unique_ptr<View> base, const View& txn);

  // The memory of all histories of the process. Any thread.
  static uint64_t TotalBytes();

 private:
  class Reader;
  struct RowVersion {
    uint32_t generation;
    std::optional<std::string> value;
  };
  struct PageVersion {
    uint32_t generation;
    bool deleted;
    size_t edit_bytes;
  };
  struct ChangedPage {
    std::string edits;
    std::vector<PageVersion> versions;
  };
  using Rows = std::map<std::string, std::vector<RowVersion>, std::less<>>;

  void Count(size_t bytes);

  uint32_t generation_ = 0;
  uint64_t bytes_ = 0;
  mutable Mutex mutex_;
  std::array<Rows, kFamilyCount> rows_ GUARDED_BY(mutex_);
  std::map<std::string, ChangedPage, std::less<>> pages_ GUARDED_BY(mutex_);
};

}  // namespace metastore::engine
