// FoundedMark: a file outside the data directory, which shows that this node has been a member
// of a cluster. With the mark, a node whose data directory is empty never founds one.
//
// It is stored beside the configuration file that holds `cluster`. A node with the default peer URL
// does not listen for the members that could tell it, so it gets a mark beside its data directory
// once it has peers. Any other node has no place for one.
//
//   mark := (id " " url "\n")*      the members as last known; install.sh writes none
#pragma once

#include <map>
#include <string>

#include "config/config.h"
#include "raft/types.h"

namespace metastore {

class FoundedMark {
 public:
  explicit FoundedMark(const server::Config& config);

  const std::string& path() const { return path_; }
  // Whether the mark exists. Adds its members to `*members`, except for the IDs that are there.
  bool Read(std::map<raft::NodeId, std::string>* members) const;
  // Call it once the cluster exists, and before it acknowledges a write. It blocks if they change.
  void Record(const raft::Membership& members);

 private:
  std::string path_;
  bool needs_peers_ = false;
  std::string recorded_;
};

}  // namespace metastore
