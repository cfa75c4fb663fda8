// SelfRepair: decides when a damaged node repairs itself, and carries out the steps that belong to
// its start. README.md in this folder describes the whole procedure. Main thread, except Watch
// and Recheck.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "base/ticker.h"
#include "cli/founding.h"
#include "cli/repair/probe_responder.h"
#include "config/settings.h"
#include "disk/layout.h"
#include "engine/engine.h"
#include "replica/threaded_replica.h"
#include "wal/log_store.h"

namespace metastore {

// Adds what the operator can do, if a damaged file has kept the node from starting.
Status WithRemedyForDamage(const Status& failure);
// kCorruption if the log is empty although the data directory has a state.
Status CheckLogIsNotLost(const engine::LogStore& log, const std::string& directory);
// For a start: if the storage is unavailable, it answers probes until the storage is back. It
// then returns true, and no failure from before the call can be trusted.
bool AwaitStorage(const server::Settings& settings, const net::TlsCredentials* tls);

class SelfRepair {
 public:
  // `tls` must outlive it.
  SelfRepair(std::shared_ptr<const server::Settings> settings, const net::TlsCredentials* tls);
  ~SelfRepair() { is_exiting_ = true; }

  // Whether ReplaceMember is the remedy for this failure to open the identity or the log.
  bool MayReplaceMember(const Status& failure) const;
  // Has the leader remove this member and add it again, and only then moves its files aside.
  Status ReplaceMember(const Status& failure, const net::JoinCredentials& credentials,
                       StartupWait* wait, Founding* founding);

  // Verifies what the last run has found. Call it before the state is opened.
  void Start(const engine::LogStore& log, raft::NodeId id);
  // Looks for damaged files after the state has failed to open.
  void Examine(const std::string& suspicion);
  // The node must run on an empty state in scratch_directory(), and call FetchState.
  bool lacks_state() const { return lacks_state_; }
  std::string scratch_directory() const {
    return PathOf(settings_->data_dir, engine::Part::kRepairScratch);
  }
  // Runs the replica until a snapshot has arrived, and then restarts the process on that state. It
  // returns only after a signal or an error.
  Status FetchState(replica::OwnedReplica* replica, StartupWait* wait);

  // Frees the HTTP port for the server.
  void BeginServing();
  // Call it regularly while the node serves. It raises SIGHUP when wants_restart() becomes true.
  void Watch(const replica::ReplicaInfo& info, const engine::Engine& state,
             bool has_refused_tls_files);
  bool wants_restart() const { return wants_restart_; }
  // The node is about to exit, so damage must not restart it.
  void BeginExit();

 private:
  // Why the running node does not restart for its repair now; empty if it should.
  std::string_view FindObstacle(const replica::ReplicaInfo& info, const engine::Engine& state);
  // Runs every second on a thread of its own. It notices an outage or a moved directory, and reads
  // the files again whose verdict rests on EIO.
  void Recheck();
  // Starts with the files that `suspicion` names.
  Status VerifyState(const std::string& suspicion) const;
  void AnswerProbes();
  void ExitIfRepairedTooOften(const std::string& finding) const;
  // False if it cannot be recorded, which is logged.
  bool RecordRepair() const;
  bool HasRepairsLeft() const;
  void AllowRestart(bool is_enabled);

  const std::shared_ptr<const server::Settings> settings_;  // as at the start
  const net::TlsCredentials* const tls_;
  std::optional<ProbeResponder> probes_;
  bool is_enabled_ = false;  // the option allows repairs, and another member is a voter
  bool lacks_state_ = false;
  int64_t restarts_from_ns_ = 0;
  std::string_view obstacle_;  // as last logged
  std::atomic<raft::Index> log_start_ = 0;
  std::atomic<bool> is_exiting_ = false;
  std::atomic<bool> wants_restart_ = false;
  std::atomic<bool> has_http_port_ = false;
  std::atomic<bool> is_log_unreadable_ = false;  // or the identity, while it asks for a replacement
  // Recheck's thread.
  std::string last_failure_;
  int64_t recheck_at_ns_ = 0;
  const Ticker rechecks_{"storage", std::chrono::seconds(1), [this] { Recheck(); }};
};

}  // namespace metastore
