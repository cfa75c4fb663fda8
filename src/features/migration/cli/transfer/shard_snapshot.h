// ShardSnapshot: the RDB file that one shard is sending. Its keys are copied as they are encoded,
// so that the files of several shards can be joined without holding a value in memory.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/algorithms/slot_set.h"
#include "client/client.h"
#include "rdb/file_writer.h"

namespace metastore::migration {

// What a node says about a file before its data.
struct FileHead {
  std::string magic;  // the first bytes, which name the version
  uint16_t version = 0;
  SlotSet slots = SlotSet::All();
  std::string change_stream;  // empty: none
};

class ShardSnapshot {
 public:
  // RequestFile was called on the connection.
  explicit ShardSnapshot(std::unique_ptr<client::Client> node) : node_(std::move(node)) {}

  // Waits for the start of the file. Call it first.
  Status ReadHead();
  // Validates the whole file, and passes on the keys of these slots that `options` choose,
  // except the change stream. Database 0 must be selected before them.
  Status CopyKeys(const SlotSet& slots, const rdb::FileOptions& options, const rdb::Sink& sink);

  const FileHead& head() const { return head_; }
  // The code of each function library, after CopyKeys.
  const std::vector<std::string>& libraries() const { return libraries_; }

 private:
  std::unique_ptr<client::Client> node_;
  std::string mark_;
  FileHead head_;
  std::vector<std::string> libraries_;
};

}  // namespace metastore::migration
