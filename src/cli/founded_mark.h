// FoundedMark: an empty file outside the data directory, which shows that this node has been a
// member of a cluster. With the mark, a node whose data directory is empty never founds one.
//
// It is stored beside the configuration file that holds `cluster`. A node with the default peer URL
// does not listen for the members that could tell it, so it gets a mark beside its data directory
// once it has peers. Any other node has no place for one.
#pragma once

#include <string>

#include "config/config.h"
#include "raft/types.h"

namespace metastore {

class FoundedMark {
 public:
  explicit FoundedMark(const server::Config& config);

  const std::string& path() const { return path_; }
  bool Exists() const;
  // Call it once the cluster exists, and before it acknowledges a write. It blocks the first time.
  void Record(const raft::Membership& members);

 private:
  std::string path_;
  bool needs_peers_ = false;
  bool is_recorded_ = false;
};

}  // namespace metastore
