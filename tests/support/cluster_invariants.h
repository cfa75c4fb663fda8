// What must hold across the nodes of a Raft cluster at every moment. A violation ends the process.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "raft/node.h"
#include "raft/types.h"

namespace metastore::raft {

// Raft figure 3, over what nodes wrote, committed and became. The checks are inductive: each entry
// written anywhere is compared with what any node ever wrote at that place and term, so that whole
// logs never need to be compared.
class ClusterInvariants {
 public:
  // Without `judges_changes` it waits for what comes of changes that break the rules.
  explicit ClusterInvariants(bool judges_changes = true) : judges_changes_(judges_changes) {}

  // The node's Ready, before it is obeyed. `node` is in the state after TakeReady.
  void OnReady(const Node& node, const Ready& ready);
  // After any call on the node.
  void OnStep(const Node& node);

  // What was ever committed: term and data of entry i+1 at i; term 0 where no node showed it.
  struct Committed {
    Term term = 0;
    Term known_in = 0;  // it was committed in this term or an earlier one
    Payload data;
  };
  const std::vector<Committed>& committed() const { return committed_; }

 private:
  void CheckWritten(const Node& node, const Entry& entry, Term previous_term);
  void CheckCommitted(const Node& node, const Entry& entry);
  void CheckChange(const Node& leader, const Entry& change);
  void CheckLeader(const Node& node);

  bool judges_changes_;
  struct Written {
    Term previous_term;
    EntryType type;
    Payload data;
  };
  std::map<std::pair<Index, Term>, Written> written_;
  std::set<std::pair<Index, Term>> changes_;  // of membership, written anywhere
  std::map<Term, NodeId> leaders_;
  std::vector<Committed> committed_;
};

}  // namespace metastore::raft
