#include "raft/invariants.h"

#include "base/check.h"

namespace metastore::raft {

void CheckLocalStep(const LocalState& before, const LocalState& now) {
  CHECK_GE(now.term, before.term);
  if (now.term == before.term) {
    // One vote in a term (5.2), and a leader steps down within its term but is never made twice.
    CHECK(before.voted_for == kNoNode || now.voted_for == before.voted_for);
    CHECK(before.role != Role::kLeader || now.role != Role::kCandidate);
    // A leader never overwrites or deletes entries of its log (5.3, leader append-only).
    if (before.role == Role::kLeader) CHECK_GE(now.last, before.last);
  }
  CHECK_GE(now.commit, before.commit);
  CHECK_GE(now.start, before.start);
  CHECK_GE(now.handed_out, before.handed_out);
  CHECK_GE(now.applied, before.applied);
  CHECK_LE(now.start, now.commit);
  CHECK_LE(now.commit, now.last);
  CHECK_LE(now.persisted, now.last);
  CHECK_LE(now.handed_out, now.commit);
  CHECK_LE(now.applied, now.handed_out);
}

}  // namespace metastore::raft
