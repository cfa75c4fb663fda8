// Blob files hold the large values of Family::kData, so that compactions do not copy them.
//
// RocksDB's own garbage collection rewrites a fixed share of the files in every compaction, however
// little garbage they hold, and none on an idle node. It is off, and the worker collects instead.
#pragma once

#include <cstdint>
#include <string>

#include "base/status.h"
#include "disk/direct_reader.h"

namespace metastore::engine {

class Database;

inline constexpr uint64_t kMinBlobBytes = 8 << 10;

// Moves the live values out of the oldest files if a third of all blob bytes is garbage, or much
// less when `urgent`. One call writes about two files at most. False: there was nothing to do.
Result<bool> CollectBlobGarbage(const Database& database, bool urgent);

// Verifies the header, and the checksum of every record. RocksDB has no public reader for this.
Status VerifyBlobFile(const std::string& path, const ReadRules& rules = {});

}  // namespace metastore::engine
