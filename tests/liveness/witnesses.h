// Witnesses: on every running node, a client that finds out whether the node serves, and a health
// checker that asks /-/ready as the HTTP server would answer it.
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "tests/support/timed_node.h"

namespace metastore::replica::timed {

class Witnesses {
 public:
  struct Findings {
    std::set<raft::NodeId> serving;  // a write and then a read have succeeded
    std::set<raft::NodeId> ready;
  };

  explicit Witnesses(World* world) : world_(*world) {}

  // For World::OnAnswer. False: the request is another client's.
  bool OnAnswer(uint64_t ticket, const BatchReply* reply, bool failed);

  // These run the world until all requests are answered, or each has waited for `patience_ns`.
  std::set<raft::NodeId> Write(const std::set<raft::NodeId>& ids, int64_t patience_ns);
  Findings Examine(int64_t patience_ns);

 private:
  struct Request {
    raft::NodeId id = raft::kNoNode;
    int64_t began_ns = 0;
  };

  // Returns how long each request took that succeeded.
  std::map<raft::NodeId, int64_t> Ask(const std::set<raft::NodeId>& ids, bool writes,
                                      int64_t patience_ns);

  static constexpr uint64_t kFirstTicket = uint64_t{1} << 40;

  World& world_;
  uint64_t next_ticket_ = kFirstTicket;
  std::map<uint64_t, Request> open_;
  std::map<raft::NodeId, int64_t> took_ns_;
};

}  // namespace metastore::replica::timed
