// Blob files hold the large values of Family::kData, so that compactions do not copy them.
//
// RocksDB's own garbage collection rewrites a fixed share of the files in every compaction, however
// little garbage they hold, and none on an idle node. It is off, and the worker collects instead.
#pragma once

#include <rocksdb/db.h>

#include <cstdint>
#include <string>

#include "base/status.h"
#include "disk/direct_reader.h"

namespace metastore::engine {

inline constexpr uint64_t kMinBlobBytes = 8 << 10;
inline constexpr uint64_t kBlobFileBytes = 32 << 20;

// Moves the live values out of the oldest files if a third of all blob bytes is garbage, or much
// less when `urgent`. One call writes about two files at most.
Status CollectBlobGarbage(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family, bool urgent);

// Verifies the header, and the checksum of every record. RocksDB has no public reader for this.
Status VerifyBlobFile(const std::string& path, const ReadRules& rules = {});

}  // namespace metastore::engine
