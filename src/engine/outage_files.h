// A file system for RocksDB whose reads of tables and blobs wait out an outage of the storage
// (disk/storage.h). Writes and syncs are never repeated, so their failure still stops the node.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>

namespace metastore::engine {

std::shared_ptr<rocksdb::FileSystem> WaitOutOutages(
    const std::shared_ptr<rocksdb::FileSystem>& files);

}  // namespace metastore::engine
