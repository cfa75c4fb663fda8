#include "features/migration/cli/cutover/members.h"

#include <algorithm>
#include <atomic>
#include <thread>

#include "base/parse.h"
#include "client/server_info.h"
#include "client/time_limit.h"
#include "features/migration/cli/transfer/parallel.h"
#include "features/migration/node/standby/source.h"

namespace metastore::migration {
namespace {

constexpr int64_t kNodeTimeoutMs = 3000;
constexpr int kStallAttempts = 10;
constexpr std::chrono::milliseconds kRetryDelay(100);

std::string StreamPrefixIn(std::string_view info) {
  return StreamPrefix(client::InfoField(info, "raft_cluster_id"),
                      client::InfoField(info, "history_id"));
}

Status Probe(const client::Endpoint& node, const std::string& stream_prefix,
             const client::Cancelled& cancelled) {
  Remote remote(node);
  RETURN_IF_ERROR(remote.Connect(cancelled).status());
  RETURN_IF_ERROR(remote.Call({"DBSIZE"}).status());
  const Result<resp::Value> info = remote.Call({"INFO", "replication", "raft"});
  RETURN_IF_ERROR(info.status());
  if (StreamPrefixIn(info->text) == stream_prefix) return Status::Ok();
  return Status::IoError(node.Name() + " belongs to another cluster");
}

}  // namespace

// line := "member_" id ':' host ' ' port ' ' tls_port
Result<Members> Members::Of(const client::Endpoint& node) {
  const Result<resp::Value> info = Remote(node).Call({"INFO", "replication", "raft", "diagnosis"});
  RETURN_IF_ERROR(info.status());
  Members members = {{node}, StreamPrefixIn(info->text)};
  members.nodes[0].timeout_ms = kNodeTimeoutMs;
  for (const std::string& line : SplitAtAny(info->text, "\r\n")) {
    if (!line.starts_with("member_")) continue;
    const std::vector<std::string> words = SplitAtAny(line.substr(line.find(':') + 1), " ");
    if (words.size() != 3) continue;
    client::Endpoint other = members.nodes[0];
    other.host = words[0];
    other.port = static_cast<uint16_t>(NumberIn(words[node.uses_tls ? 2 : 1]));
    if (other.port != 0 && other.Name() != node.Name()) members.nodes.push_back(std::move(other));
  }
  return members;
}

Status Members::OnAny(const std::function<Status(Remote*)>& action, Deadline deadline) const {
  std::atomic<bool> is_taken = false;
  std::vector<Status> probes(nodes.size());
  const Status done = RunInParallel(nodes.size(), [&](size_t i, const auto& /*failed*/) {
    const client::TimeLimit limit(deadline, "--max-pause");
    probes[i] = Probe(nodes[i], stream_prefix, [&is_taken] { return is_taken.load(); });
    if (!probes[i].ok() || is_taken.exchange(true)) return Status::Ok();
    Remote remote(nodes[i]);
    return action(&remote);
  });
  return is_taken ? done : probes[0];
}

bool Members::ClosesLate() const {
  Remote node(nodes[0]);
  for (int attempt = 0; attempt < kStallAttempts; ++attempt) {
    const bool has_resumed = node.Call({"DBSIZE"}).ok();
    std::this_thread::sleep_for(kRetryDelay);
    if (!has_resumed || !node.Call({"DBSIZE"}).ok()) continue;
    const Result<std::string> closed = node.Option("read-only");
    // A node that was away closes its older connections at such a command.
    if (closed.ok() || closed.code() == Code::kReply) return closed.ok() && *closed == "yes";
  }
  return false;
}

}  // namespace metastore::migration
