// GeneratedSecrets: the secrets by which members know each other without `cluster-secret`.
//
// They need no agreement, and so no log. A node that has none makes one when it first admits a
// peer, and every node adds those of the peers that it dials. Two nodes need only one in common.
// A joining node receives them before it admits anyone, so there are at most as many as founders.
//
// Members from 0.8.0 have none. A directory of that release is therefore *upgrading* until all
// members have shown theirs, and none can be rolled back. Until then the random ID of its disk
// identifies a member that has shown none. Any thread.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "replica/replica.h"

namespace metastore::server {

// A proof of all of them must fit into the first frames of a connection.
inline constexpr size_t kMaxGeneratedSecrets = 64;

class GeneratedSecrets {
 public:
  // Reads the file, and writes nothing.
  void Open(std::string data_directory);
  // Writes the file if it is out of date. The directory must exist.
  void Save();

  std::vector<std::string> all() const;
  bool is_upgrading() const;
  // Whether a member has ever admitted this node, and given it secrets.
  bool was_admitted() const;

  // See net::PeerGuard. A peer only gets secrets that would survive a crash of this node.
  bool AdmitsOldMember(raft::NodeId peer, uint64_t disk, bool is_known);
  std::string Share();
  void Adopt(raft::NodeId from, std::string_view shared);
  // Finishes the upgrade if it can. The node must have caught up with the membership.
  void Observe(const replica::ReplicaInfo& info);

 private:
  // False: the text has no valid secret.
  bool Merge(std::string_view text) REQUIRES(mutex_);
  std::string Encode() const REQUIRES(mutex_);
  bool Write() REQUIRES(mutex_);

  mutable Mutex mutex_;
  std::string directory_ GUARDED_BY(mutex_);
  bool is_new_ GUARDED_BY(mutex_) = true;  // the directory belonged to no member at the start
  bool is_upgrading_ GUARDED_BY(mutex_) = false;
  bool was_admitted_ GUARDED_BY(mutex_) = false;
  std::set<std::string> secrets_ GUARDED_BY(mutex_);
  std::set<raft::NodeId> holders_ GUARDED_BY(mutex_);  // showed secrets when last dialled
  bool has_hold_ GUARDED_BY(mutex_) = true;
  // Their IDs and disks, which a joining node cannot know by itself.
  std::set<std::string> old_members_ GUARDED_BY(mutex_);
  std::string saved_ GUARDED_BY(mutex_);
  std::string last_error_ GUARDED_BY(mutex_);
};

}  // namespace metastore::server
