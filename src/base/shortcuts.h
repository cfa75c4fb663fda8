// What a node starts by itself to save work. None of it changes a result. Tests turn shortcuts off
// to compare their cost with that of the plain way: METASTORE_TEST_WITHOUT lists names, such as
// "trials,warming". tests/features/shortcuts_test.py needs loads for each name in this file.
#pragma once

#include <cstdlib>
#include <string>
#include <string_view>

namespace metastore::shortcuts {

inline bool IsOn(std::string_view name) {
  const char* const off = std::getenv("METASTORE_TEST_WITHOUT");
  return off == nullptr ||
         (',' + std::string(off) + ',').find(',' + std::string(name) + ',') == std::string::npos;
}

inline const bool kDryRuns = IsOn("dry-runs");
inline const bool kDryRunsOfReads = IsOn("dry-runs-of-reads");
inline const bool kLoadingAhead = IsOn("loading-ahead");
inline const bool kFileReadAhead = IsOn("file-read-ahead");
inline const bool kKeyFilter = IsOn("key-filter");
inline const bool kTrials = IsOn("trials");
inline const bool kWarming = IsOn("warming");
inline const bool kPinnedScripts = IsOn("pinned-scripts");
inline const bool kTombstoneCompaction = IsOn("tombstone-compaction");
inline const bool kGroupCommit = IsOn("group-commit");

}  // namespace metastore::shortcuts
