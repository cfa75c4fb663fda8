// FitnessWatch: measures what this member delivers, raises its alarms, and carries out what
// Succession decides. Raft role.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "replica/fitness/diagnosis.h"
#include "replica/fitness/failed_leaders.h"
#include "replica/fitness/succession.h"
#include "replica/raft_driver.h"

namespace metastore::replica {

struct FitnessOptions {
  int64_t election_timeout_ns = 0;
  std::function<Placement()> placement;    // unset: the default
  std::function<int64_t()> round_trip_ns;  // the longest to any member
  std::function<bool()> is_disk_full;
  std::function<bool()> lacks_storage;
  std::function<void(const Links&, int64_t stall_ns)> on_links;  // at each assessment
};

class FitnessWatch {
 public:
  FitnessWatch(FitnessOptions options, const DriverOptions& driver, Transport* transport)
      : options_(std::move(options)), probes_(driver.raft.id, transport, driver.seed) {}

  LinkProbes& probes() { return probes_; }
  // After the driver's Pump, so that no probe delays an append. True: it needs another Pump.
  bool OnTurn(RaftDriver* driver, int64_t now_ns);

  void AddAlarms(std::vector<Alarm>* alarms) const;
  // For how long stalled connections have kept this node's clients from being served.
  int64_t unserved_ns() const { return unserved_ns_; }
  // Whether that peer could serve no clients under this leader, because of stalled connections or
  // because it lacks its state.
  bool CannotServe(raft::NodeId peer) const { return out_of_reach_.contains(peer); }
  // Of this node, and of the members that have reported theirs.
  const std::map<raft::NodeId, Placement>& placements() const { return placements_; }
  const std::map<raft::NodeId, StateHealth>& state_healths() const { return state_healths_; }
  const std::set<raft::NodeId>& sick_peers() const { return sick_peers_; }

 private:
  // Raises an alarm once its cause has prevailed for a while, and clears it in the same way.
  struct Debouncer {
    void Update(const std::optional<Alarm>& cause, int64_t step_ns, int64_t slack_ns);

    int64_t level_ns = 0;
    std::optional<Alarm> alarm;
  };

  void Assess(RaftDriver* driver, int64_t step_ns);
  void WatchCommits(const raft::NodeStatus& status, const Fitness* leader, const Pace& pace,
                    int64_t step_ns);
  int64_t MeasureApplyLagNs(const raft::NodeStatus& status);
  void UpdateReport(const Diagnosis& diagnosis, const raft::NodeStatus& status);
  std::vector<Candidate> Candidates(const raft::Node& node, const raft::NodeStatus& status,
                                    const Links& links) const;
  void Lead(RaftDriver* driver, const Diagnosis& diagnosis,
            const std::vector<Candidate>& candidates, const Succession::Timing& timing);

  const FitnessOptions options_;
  LinkProbes probes_;
  Succession succession_;
  FailedLeaders failed_leaders_;
  int64_t now_ns_ = 0;  // of the last assessment
  bool has_acted_ = false;
  raft::NodeId transferee_ = raft::kNoNode;  // of the transfer in progress, if this rule began it
  Fitness report_;
  int64_t condition_ends_ns_ = 0;  // that of the report
  // The commit index at each assessment, as long as it is not applied.
  std::deque<std::pair<raft::Index, int64_t>> unapplied_;
  // A successor must have applied `ready_index_`, which this node had applied a moment ago.
  raft::Index ready_index_ = 0;
  raft::Index next_ready_index_ = 0;
  int64_t ready_index_ns_ = 0;
  Debouncer link_alarm_;
  Debouncer slow_alarm_;
  raft::Index commit_index_ = 0;  // at the last assessment
  int64_t uncommitted_ns_ = 0;    // for how long entries have waited without any commit
  std::optional<Alarm> commit_alarm_;
  int64_t unserved_ns_ = 0;
  std::set<raft::NodeId> out_of_reach_;
  std::set<raft::NodeId> sick_peers_;
  std::map<raft::NodeId, Placement> placements_;
  std::map<raft::NodeId, StateHealth> state_healths_;  // of the peers that report
};

}  // namespace metastore::replica
