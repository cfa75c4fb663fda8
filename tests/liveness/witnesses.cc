#include "tests/liveness/witnesses.h"

#include "net/http_health.h"
#include "replica/patience.h"

namespace metastore::replica::timed {

bool Witnesses::OnAnswer(uint64_t ticket, const BatchReply* reply, bool failed) {
  const auto open = open_.extract(ticket);
  if (!open.empty() && (reply != nullptr ? reply->outcome == BatchOutcome::kApplied : !failed)) {
    took_ns_[open.mapped().id] = world_.time.now_ns() - open.mapped().began_ns;
  }
  return ticket >= kFirstTicket;
}

std::map<raft::NodeId, int64_t> Witnesses::Ask(const std::set<raft::NodeId>& ids, bool writes,
                                               int64_t patience_ns) {
  const int64_t began_ns = world_.time.now_ns();
  for (const raft::NodeId id : ids) {
    const uint64_t ticket = next_ticket_++;
    open_[ticket] = {id, began_ns};
    world_.At(id, 0, [ticket, writes](Node& node) {
      if (!writes) return node.Read(ticket);
      BatchBuilder batch;
      batch.Add(ItemKind::kWrite, 2, 0, std::vector<std::string_view>{"INCR", "witness"});
      node.SubmitBatch(ticket, &batch);
    });
  }
  while (!open_.empty() && world_.time.now_ns() - began_ns < patience_ns) world_.RunFor(50 * kMs);
  open_.clear();
  return std::exchange(took_ns_, {});
}

std::set<raft::NodeId> Witnesses::Write(const std::set<raft::NodeId>& ids, int64_t patience_ns) {
  std::set<raft::NodeId> written;
  for (const auto& [id, ns] : Ask(ids, /*writes=*/true, patience_ns)) written.insert(id);
  return written;
}

Witnesses::Findings Witnesses::Examine(int64_t patience_ns) {
  std::set<raft::NodeId> running;
  for (raft::NodeId id = 1; id <= world_.size(); ++id) {
    if (world_.node(id) != nullptr) running.insert(id);
  }
  const std::set<raft::NodeId> written = Write(running, patience_ns);
  Findings findings;
  for (const auto& [id, ns] : Ask(running, /*writes=*/false, patience_ns)) {
    if (written.contains(id)) findings.serving.insert(id);
    RaftRole& role = world_.node(id)->role();
    const ReplicaInfo info = role.Info();
    const bool is_in_time = ns <= net::kHealthTimeoutMs * kMs + kPatientRounds * role.round_ns();
    if (net::ReadyResponse(info, is_in_time && info.leader != raft::kNoNode).status == 200) {
      findings.ready.insert(id);
    }
  }
  return findings;
}

}  // namespace metastore::replica::timed
