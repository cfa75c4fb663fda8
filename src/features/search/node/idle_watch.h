// IdleWatch: this node's part in the expiry of TEMPORARY indexes (temporary.h). It reports the
// node's queries and casts its votes. Search thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "features/search/catalog.h"
#include "replica/log_access.h"

namespace metastore::search {

class IdleWatch {
 public:
  IdleWatch(replica::Replica* replica, replica::Lane lane) : log_(replica, lane) {}

  // Call it about once a second. It does not wait for the log.
  void Check(int64_t now_ms);

 private:
  struct Watched {
    uint64_t entry = 0;    // LastUse::entry
    int64_t since_ms = 0;  // when this node first saw that entry
    bool is_used = false;  // since then
    int64_t next_vote_ms = 0;
    replica::LogAccess::Pending pending = {};  // at most one item is in flight
  };

  void Propose(const std::vector<std::string>& args, Watched* watched);

  replica::LogAccess log_;
  std::map<std::string, Watched> watched_;  // by name
  int64_t checked_ms_ = 0;
};

}  // namespace metastore::search
