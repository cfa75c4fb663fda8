// HeldMessages: finds the entries that may be published before they are committed, because they
// hold nothing but messages and every voter has them in memory. README.md explains why that is
// safe. Raft role.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string_view>
#include <vector>

#include "machine/item_check.h"
#include "raft/node.h"
#include "replica/peers/transport.h"

namespace metastore::replica {

class HeldMessages {
 public:
  HeldMessages(CommandFinder find_command, Transport* transport)
      : find_command_(find_command), transport_(transport) {}

  // The node has added these entries to its log, and is about to write them. Returns whether they
  // hold only messages.
  bool OnAppended(const raft::Node& node, const std::vector<raft::Entry>& entries);
  // For a frame of type kHeld. False: it is malformed.
  bool OnFrame(const raft::Node& node, raft::NodeId from, std::string_view body);
  // Returns each such entry at most once, in the order of the log.
  std::vector<raft::Entry> TakeHeldByAll(const raft::Node& node);

 private:
  void EnterTerm(raft::Term term);
  // Only for the leader.
  raft::Index CountVoters(const raft::Node& node);
  void Send(raft::NodeId to, raft::Index index);

  const CommandFinder find_command_;
  Transport* const transport_;
  // The rest describes the log of this term's leader.
  raft::Term term_ = 0;
  std::deque<raft::Entry> waiting_;
  std::map<raft::NodeId, raft::Index> held_by_;
  raft::Index held_by_all_ = 0;
};

}  // namespace metastore::replica
