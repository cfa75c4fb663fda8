// MultiGet: keys that are looked up together, since each look-up waits for memory: by several
// threads where that pays, and while the caller does something else. It leaves out those on the
// disk.
#pragma once

#include <rocksdb/options.h>
#include <rocksdb/slice.h>
#include <rocksdb/status.h>

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/crew.h"
#include "engine/core/view.h"

namespace metastore::engine {

class Database;

// The threads that help all MultiGets, and what these have learnt from what they read last.
struct Readers {
  static constexpr size_t kMaxThreads = 3;  // beside the one that has the work
  static constexpr size_t kLeastTogether = 2;

  Crew crew{"reader", kMaxThreads};
  std::atomic<size_t> together = kLeastTogether;  // keys in one go
};

class MultiGet {
 public:
  // Begins to look up keys in byte order, each once. All that is given must last as long as this.
  MultiGet(const Database* database, const rocksdb::ReadOptions& options, Family family,
           std::vector<std::string_view> keys);
  ~MultiGet() { readers_->crew.Finish(&*work_); }
  MultiGet(const MultiGet&) = delete;
  MultiGet& operator=(const MultiGet&) = delete;

  // `visit` gets the keys' positions and values, none for an absent key. Keys are left out where
  // values are so large that it does not pay, and those that cannot be read. To be called once.
  void Finish(const std::function<void(size_t, std::optional<std::string>)>& visit);

 private:
  // One go.
  void Begin();
  void LookUp(size_t part);

  const Database* const database_;
  Readers* const readers_;
  rocksdb::ReadOptions options_;
  const Family family_;
  const std::vector<std::string_view> keys_;
  size_t begin_ = 0;
  size_t together_ = 0;  // keys of a go
  size_t count_ = 0;     // of this one
  std::vector<rocksdb::Slice> slices_;
  std::vector<rocksdb::PinnableSlice> values_;
  std::vector<rocksdb::Status> statuses_;
  std::atomic<bool> refused_ = false;
  std::atomic<size_t> bytes_ = 0;
  std::optional<Crew::Work> work_;
};

}  // namespace metastore::engine
