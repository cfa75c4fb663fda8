// What those who open RocksDB have in common. Included by .cc files of this folder.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/options.h>
#include <rocksdb/slice.h>
#include <rocksdb/sst_file_manager.h>
#include <rocksdb/status.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>

// From RocksDB 8 on, cache.h only declares the class Cache.
#if ROCKSDB_MAJOR >= 8
#include <rocksdb/advanced_cache.h>
#endif

#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/status.h"

namespace metastore::engine {

inline rocksdb::Slice ToSlice(std::string_view s) { return {s.data(), s.size()}; }
inline std::string_view ToView(const rocksdb::Slice& s) { return {s.data(), s.size()}; }

// A write that would have to wait until a full disk has room is "incomplete" for RocksDB, and the
// reason stands in its words alone.
bool FoundNoSpace(const rocksdb::Status& status);

// `what` begins the message: "cannot open the database data/1/db/000001".
Status FromRocks(const rocksdb::Status& status, const std::string& what);
// For a read or write of the live state that has failed. See Damage::Stop.
[[noreturn]] void StopOnFailure(const std::string& where, const rocksdb::Status& status);

// Files of RocksDB's own log kept few and small, statistics dumps off, no memory maps.
void SetCommonOptions(rocksdb::Options* options);

// Table options that fix the file format to one that RocksDB 7.8 reads. Snapshots and backups
// contain table files, and must open on a node that was built with another version of RocksDB.
rocksdb::BlockBasedTableOptions PortableTableOptions();

enum class Access { kReadWrite, kReadOnly };

// DB::Open or DB::OpenForReadOnly, whose signatures depend on the version of RocksDB.
rocksdb::Status OpenRocks(Access access, const rocksdb::DBOptions& options, const std::string& path,
                          const std::vector<rocksdb::ColumnFamilyDescriptor>& families,
                          std::vector<rocksdb::ColumnFamilyHandle*>* handles,
                          std::unique_ptr<rocksdb::DB>* db);

// Makes what is missing of a database's families, so that an Open of all of them needs to make
// none: RocksDB's own way to make them there aborts the process when the disk fails it.
rocksdb::Status CreateMissingFamilies(const rocksdb::Options& options, const std::string& path,
                                      const std::vector<rocksdb::ColumnFamilyDescriptor>& families);

// For the database of that Env. RocksDB goes on after a full disk once there is as much room as it
// has reserved for compactions. Its sum of that can fall below zero (as of 7.8), which is more than
// any disk has. So it is told of room always, and finds out every 5 s.
std::shared_ptr<rocksdb::SstFileManager> NewFileManager(rocksdb::Env* env);

// RocksDB writes a LOG file into a directory, even one that it only reads, unless it has a logger.
std::shared_ptr<rocksdb::Logger> NewSilentLogger();

Status ChangeOptions(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family,
                     const std::unordered_map<std::string, std::string>& options);
bool HasLiveSnapshotBelow(rocksdb::DB* db, rocksdb::SequenceNumber sequence);

}  // namespace metastore::engine
