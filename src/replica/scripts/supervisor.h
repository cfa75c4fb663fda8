// ScriptSupervisor: everything that one node does about running scripts: SCRIPT KILL, the timeout,
// the alarm, and the messages that let a kill reach read-only scripts on other nodes.
//
//   frame := 'r' (slow read-only scripts are running here) | 'n' (none are) | 'k' (kill yours)
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "raft/node.h"
#include "replica/replica.h"
#include "replica/scripts/log_scripts.h"
#include "replica/scripts/read_scripts.h"

namespace metastore::replica {

class ScriptSupervisor {
 public:
  struct Options {
    int64_t request_timeout_ns = 0;
    std::function<void()> wake;                       // asks for a call of OnTurn; any thread
    std::function<void(std::string)> submit;          // a batch of one item; raft role
    std::function<void(std::string_view)> broadcast;  // a frame for all peers; raft role
  };

  // The clock outlives the object.
  ScriptSupervisor(Options options, const Clock* clock);

  LogScripts& log() { return log_; }
  const LogScripts& log() const { return log_; }
  ReadScripts& reads() { return reads_; }

  // --- raft role -------------------------------------------------------------------------------
  // `steps` is this node's script-steps, and `shown` the index that a View includes.
  void OnTurn(const raft::Node& node, uint64_t steps, raft::Index shown);
  // False: the frame is malformed.
  bool OnFrame(raft::NodeId from, std::string_view frame);

  // --- any thread ------------------------------------------------------------------------------
  // Ends the script that holds up the log or, if there is none, the slow read-only scripts of all
  // nodes. `reply` gets the encoded reply once, on any thread.
  void Kill(const std::function<void(std::string_view)>& reply);
  // The same where the caller cannot wait: whether there was anything to kill.
  bool KillWithoutWaiting();
  // The script that holds up the log, or else the oldest read-only one.
  std::optional<RunningScript> Running() const;
  std::optional<Alarm> CurrentAlarm() const;

 private:
  bool KillReadScripts();
  void TellPeers(int64_t now_ns);
  void LogAlarm();

  const Options options_;
  const Clock* const clock_;
  LogScripts log_;
  ReadScripts reads_;
  std::atomic<int64_t> peers_busy_until_ns_{0};
  std::atomic<bool> must_kill_at_peers_{false};

  // raft role
  std::map<raft::NodeId, int64_t> busy_until_ns_;
  int64_t next_check_ns_ = 0;
  std::optional<int64_t> reported_ns_;  // set while peers have been told 'r'
  int64_t logged_began_ns_ = -1;
};

}  // namespace metastore::replica
