// ReadWatch: notices a failed or damaged block read underneath a RocksDB iterator.
//
// Before 8.7 an iterator can drop such an error and skip the rest of a level with an OK status. So
// the file system below RocksDB checks each block that is read while a watch is open. On later
// versions it does nothing.
#pragma once

#include <rocksdb/env.h>

#include <memory>
#include <utility>

namespace metastore::engine {

std::unique_ptr<rocksdb::Env> NewWatchedEnv(std::shared_ptr<rocksdb::FileSystem> files);

// Covers this thread's reads during its life, which must be single blocks: no explicit readahead.
class ReadWatch {
 public:
  // An error is stored in *error. Null suspends the thread's watch.
  explicit ReadWatch(rocksdb::Status* error) : outer_(std::exchange(error_, error)) {}
  ~ReadWatch() { error_ = outer_; }
  ReadWatch(const ReadWatch&) = delete;
  ReadWatch& operator=(const ReadWatch&) = delete;

  // Null if this thread has no watch.
  static rocksdb::Status* error() { return error_; }

 private:
  static inline thread_local rocksdb::Status* error_ = nullptr;
  rocksdb::Status* const outer_;
};

}  // namespace metastore::engine
