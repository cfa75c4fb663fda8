#include "replica/scripts/supervisor.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "resp/refusal.h"

namespace metastore::replica {
namespace {

constexpr int64_t kCheckIntervalNs = 20'000'000;
// Peers hear of a read-only script once it has run this long.
constexpr int64_t kReportAfterNs = 50'000'000;
constexpr int64_t kReportIntervalNs = 1'000'000'000;
constexpr int64_t kReportValidNs = 3 * kReportIntervalNs;
constexpr size_t kMaxShownNameBytes = 128;
// By RunKind.
constexpr std::string_view kNouns[] = {"script", "function", "command", "transaction with",
                                       "background step for"};

std::string ReplyTo(KillOutcome outcome) {
  switch (outcome) {
    case KillOutcome::kKilled:
      return "+OK\r\n";
    case KillOutcome::kNotBusy:
      break;
    case KillOutcome::kCommitted:
      return "-UNKILLABLE Another node has already completed the script, so this node has to "
             "complete it too.\r\n";
    case KillOutcome::kOldVersion:
      return "-UNKILLABLE The script was logged before all nodes were upgraded, and ends only at "
             "script-steps.\r\n";
    case KillOutcome::kUnstoppable:
      return "-UNKILLABLE The node is applying background work, or a command that was logged "
             "before all nodes were upgraded.\r\n";
    case KillOutcome::kNoQuorum:
      return resp::Refusal{resp::Cause::kUnknownOutcome, resp::kNoAnswer.reason,
                           "the script may still be killed"}
          .Reply();
  }
  return "-NOTBUSY No scripts in execution right now.\r\n";
}

}  // namespace

ScriptSupervisor::ScriptSupervisor(Options options, const Clock* clock)
    : options_(std::move(options)), clock_(clock), log_(clock, options_.wake), reads_(clock) {}

void ScriptSupervisor::OnTurn(const raft::Node& node, uint64_t steps, raft::Index shown) {
  // Entries carry the limit of the leader that made them. The current leader's applies too, so that
  // lowering it helps with scripts that are already in the log.
  const bool leads = node.role() == raft::Role::kLeader;
  const LogScripts::Limits limits = {reads_.timeout_ms(), leads ? steps : UINT64_MAX};
  if (std::optional<std::string> batch = log_.Poll(limits, shown)) {
    options_.submit(std::move(*batch));
  }
  if (must_kill_at_peers_.exchange(false)) options_.broadcast("k");
  const int64_t now_ns = clock_->BootNs();
  if (now_ns < next_check_ns_) return;
  next_check_ns_ = now_ns + kCheckIntervalNs;
  TellPeers(now_ns);
  LogAlarm();
}

void ScriptSupervisor::TellPeers(int64_t now_ns) {
  const std::optional<RunningScript> oldest = reads_.Oldest();
  if (!oldest || now_ns - oldest->began_ns < kReportAfterNs) {
    if (std::exchange(reported_ns_, std::nullopt)) options_.broadcast("n");
  } else if (!reported_ns_ || now_ns - *reported_ns_ >= kReportIntervalNs) {
    reported_ns_ = now_ns;
    options_.broadcast("r");
  }
}

bool ScriptSupervisor::OnFrame(raft::NodeId from, std::string_view frame) {
  if (frame == "k") {
    reads_.KillAll();
    return true;
  }
  if (frame != "r" && frame != "n") return false;
  busy_until_ns_[from] = frame == "r" ? clock_->BootNs() + kReportValidNs : 0;
  int64_t latest_ns = 0;
  for (const auto& [peer, until_ns] : busy_until_ns_) latest_ns = std::max(latest_ns, until_ns);
  peers_busy_until_ns_.store(latest_ns);
  return true;
}

bool ScriptSupervisor::KillReadScripts() {
  const bool at_peers = clock_->BootNs() < peers_busy_until_ns_.load();
  if (at_peers) {
    must_kill_at_peers_.store(true);
    options_.wake();
  }
  return reads_.KillAll() || at_peers;
}

void ScriptSupervisor::Kill(const std::function<void(std::string_view)>& reply) {
  // Under load there is usually a short script in the log, which ends before it can be killed.
  const bool killed_read = reads_.KillAll(/*only_in_apply=*/true);
  const auto done = [this, reply, killed_read](KillOutcome outcome) {
    const bool missed = outcome == KillOutcome::kNotBusy || outcome == KillOutcome::kUnstoppable;
    if (killed_read || (missed && KillReadScripts())) outcome = KillOutcome::kKilled;
    reply(ReplyTo(outcome));
  };
  if (!log_.Kill(clock_->BootNs() + options_.request_timeout_ns, done)) done(KillOutcome::kNotBusy);
}

bool ScriptSupervisor::KillWithoutWaiting() {
  const std::optional<RunningScript> running = log_.running();
  if (!running || clock_->BootNs() - running->began_ns < kReportAfterNs) return KillReadScripts();
  Kill([](std::string_view) {});
  return true;
}

std::optional<RunningScript> ScriptSupervisor::Running() const {
  std::optional<RunningScript> running = log_.running();
  return running ? running : reads_.Oldest();
}

std::optional<Alarm> ScriptSupervisor::CurrentAlarm() const {
  const int64_t now_ns = clock_->BootNs();
  const auto is_late = [now_ns](const std::optional<RunningScript>& script) {
    return script && now_ns - script->began_ns >= kScriptAlarmNs;
  };
  std::optional<RunningScript> script = log_.running();
  const bool writes = is_late(script);
  if (!writes) script = reads_.Oldest();
  if (!is_late(script)) return std::nullopt;
  const std::string remedy =
      fmt::format(" {} KILL on any node ends it without effect.",
                  script->kind == RunKind::kFunction ? "FUNCTION" : "SCRIPT");
  return Alarm{
      .name = "script_running",
      .message = fmt::format("The {}{} {} has been running for {} s{}.{}",
                             writes ? "" : "read-only ", kNouns[static_cast<size_t>(script->kind)],
                             std::string_view(script->name).substr(0, kMaxShownNameBytes),
                             (now_ns - script->began_ns) / 1'000'000'000,
                             writes ? ", and all writes wait for it" : "",
                             script->kind == RunKind::kBackground ? "" : remedy),
      // All nodes raise it together, and the operator needs one of them to send the kill.
      .fails_probes = false};
}

void ScriptSupervisor::LogAlarm() {
  const std::optional<Alarm> alarm = CurrentAlarm();
  const std::optional<RunningScript> running = alarm ? Running() : std::nullopt;
  if (!running || clock_->BootNs() - running->began_ns < kScriptAlarmNs) return;
  if (std::exchange(logged_began_ns_, running->began_ns) == running->began_ns) return;
  log::warn("{}", alarm->message);
}

}  // namespace metastore::replica
