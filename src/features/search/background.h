// The work on indexes that is too long for one command: indexing the existing keys, and deleting
// the documents of a dropped index. A step is bounded by the steps that the Txn counts, which are
// the same on every replica. The command that starts the work takes the first step itself.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "engine/core/txn.h"
#include "features/search/catalog.h"

namespace metastore::search {

// Takes a step of an unfinished build.
void ContinueBuild(engine::Txn& txn, const Build& build);

// From version 11, the leader scans the database outside apply, and a step names the keys that it
// found. The indexer sees those that are written later.
//
//   arguments := name place key*      place := first_id:be64 cursor:be64 next_cursor:be64
std::vector<std::string> FindKeysToIndex(const engine::View& view, const Build& build);
// Does nothing if the build is no longer where the scan began.
void IndexFoundKeys(engine::Txn& txn, commands::Args args);

void ContinueDeletion(engine::Txn& txn, Deletion deletion);

// Once the cluster has Redis's rules, indexes with older rules are built again, one at a time.
// From version 16 they also become strict, which needs a build only if they have failures.
std::optional<Index> FirstOutdatedIndex(const engine::View& view, uint8_t machine_version);
void RenewIndex(engine::Txn& txn, Index index);

// How far a scan has come, from 0 to below kWholeScan. Keys are spread evenly over the cursors,
// unless they share hash tags.
inline constexpr uint64_t kWholeScan = 10'000;
uint64_t ScanProgress(uint64_t cursor);
// An estimate of the keys of database 0 from the cursor on; at least 1.
uint64_t KeysLeft(const engine::View& view, uint64_t cursor);

}  // namespace metastore::search
