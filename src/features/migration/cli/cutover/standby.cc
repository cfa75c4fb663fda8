#include "features/migration/cli/cutover/standby.h"

#include <fmt/format.h>

#include <algorithm>
#include <thread>

#include "cli/subcommands/progress.h"
#include "client/server_info.h"
#include "engine/core/released_versions.h"
#include "features/migration/cli/cutover/fence.h"
#include "features/migration/cli/cutover/info_text.h"
#include "features/migration/cli/cutover/target.h"
#include "features/migration/cli/transfer/server_copy.h"
#include "features/migration/state/standby/roster.h"
#include "rdb/rdb_format.h"

namespace metastore::migration {
namespace {

using client::InfoField;
using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr std::string_view kDownAfter = "down-after-milliseconds";
constexpr uint64_t kPausedMs = 2'000'000'000;
constexpr uint64_t kPausedQuorum = 1'000'000;
constexpr milliseconds kPollInterval(10);
// Sentinel asks a master for its role every 10 s, and a replica tries to connect every second.
constexpr milliseconds kPatience(30'000);

Status SetSentinelPause(const Deployment& source, bool pauses) {
  Status first;
  for (const client::Endpoint& endpoint : source.sentinels) {
    Remote sentinel(endpoint);
    const auto deadline = steady_clock::now() + kPatience;
    const auto set = [&]() -> Status {
      for (;; std::this_thread::sleep_for(10 * kPollInterval)) {
        const Result<resp::Value> master =
            sentinel.Call({"SENTINEL", "MASTER", source.sentinel_name});
        RETURN_IF_ERROR(master.status());
        const uint64_t wait_ms = NumberIn(FieldOf(*master, kDownAfter).text);
        const uint64_t quorum = NumberIn(FieldOf(*master, "quorum").text);
        const uint64_t new_wait_ms = wait_ms % kPausedMs + (pauses ? kPausedMs : 0);
        const uint64_t new_quorum = quorum % kPausedQuorum + (pauses ? kPausedQuorum : 0);
        if (new_wait_ms == wait_ms && new_quorum == quorum) return Status::Ok();
        if (new_wait_ms > INT32_MAX) {
          return Status::InvalidArgument(sentinel.name() +
                                         " has a down-after-milliseconds of over 40 hours");
        }
        if (pauses || FieldOf(*master, "role-reported").text == "master") {
          return sentinel
              .Call({"SENTINEL", "SET", source.sentinel_name, kDownAfter,
                     std::to_string(new_wait_ms), "quorum", std::to_string(new_quorum)})
              .status();
        }
        if (steady_clock::now() > deadline)
          return Status::IoError(sentinel.name() + " sees no master");
      }
    };
    if (Status status = set(); first.ok()) first = std::move(status);
  }
  return first;
}

std::string_view TargetOption(std::string_view info) {
  if (IsMetaStore(info)) return "redis-8.8";
  const uint16_t version = rdb::VersionOfTarget(ProductOf(info)).value_or(0);
  for (const char* name : {"redis-7.2", "redis-7.4", "redis-8.6", "redis-8.8", "valkey-9"}) {
    if (rdb::VersionOfTarget(name) == version) return name;
  }
  return "redis-7.0";
}

Status PointRedisAt(const Deployment& source, const client::Endpoint& endpoint, bool is_foreign) {
  Remote standby(source.Masters()[0]->endpoint);
  const Result<std::string> tls = standby.Option("tls-replication");
  if (endpoint.uses_tls != (tls.ok() && *tls == "yes")) {
    return Status::InvalidArgument("its tls-replication does not fit the port of " +
                                   endpoint.Name());
  }
  if (const Result<std::string> closed = standby.Option("replica-read-only");
      closed.ok() && *closed != "yes") {
    return Status::InvalidArgument("it would take writes, because its replica-read-only is off");
  }
  RETURN_IF_ERROR(SetSentinelPause(source, true));
  RETURN_IF_ERROR(
      standby.Call({"CONFIG", "SET", "masteruser", endpoint.user, "masterauth", endpoint.password})
          .status());
  // A node refuses to replace the data of another cluster's stream.
  if (is_foreign) RETURN_IF_ERROR(standby.Call({"REPLICAOF", "NO", "ONE"}).status());
  return standby.Call({"REPLICAOF", endpoint.host, std::to_string(endpoint.port)}).status();
}

Status Attach(const Deployment& source, const client::Endpoint& endpoint,
              std::string_view stream_prefix) {
  const Server& master = *source.Masters()[0];
  const bool has_followed = InfoField(master.info, "master_replid").starts_with(stream_prefix);
  Remote standby(master.endpoint);
  Remote node(endpoint);
  RETURN_IF_ERROR(PrepareForStandby(&node, master.info));
  if (!source.is_metastore) {
    RETURN_IF_ERROR(PointRedisAt(source, endpoint, master.is_standby && !has_followed));
  } else if (const auto offset = FollowedOffset(&standby, &node); !offset.ok() || !*offset) {
    RETURN_IF_ERROR(Follow(&standby, endpoint, /*is_cluster=*/false, /*flush=*/!has_followed,
                           /*sends_password=*/true));
  }
  for (auto deadline = steady_clock::now() + kPatience;;
       std::this_thread::sleep_for(kPollInterval)) {
    const Result<std::optional<uint64_t>> offset = FollowedOffset(&standby, &node);
    if (offset.ok() && *offset) return Status::Ok();
    const Result<std::string> info = standby.Info();
    if (info.ok() && InfoField(*info, "master_sync_in_progress") == "1") {
      deadline = steady_clock::now() + kPatience;
    }
    if (steady_clock::now() > deadline) {
      return Status::IoError(
          fmt::format("it does not follow {}; the logs of both say why", node.name()));
    }
  }
}

}  // namespace

Status PrepareForStandby(Remote* node, std::string_view standby_info) {
  const bool has_modules = IsMetaStore(standby_info) || HasModules(standby_info);
  const Result<std::string> info = node->Info();
  RETURN_IF_ERROR(info.status());
  for (const auto& [name, wanted] :
       {std::pair("standby-target", TargetOption(standby_info)),
        std::pair("standby-modules", std::string_view(has_modules ? "yes" : "no"))}) {
    const Result<std::string> value = node->Option(name);
    if (value.ok() && *value == wanted) continue;
    if (NumberIn(InfoField(*info, "standbys")) > 0) {
      return Status::InvalidArgument(
          fmt::format("{} has standbys that may not suit {} {}; name another node", node->name(),
                      name, wanted));
    }
    RETURN_IF_ERROR(node->Call({"CONFIG", "SET", name, wanted}).status());
    PrintNotice(
        fmt::format("{} now has {} {}. If its configuration sets that option, change it there too.",
                    node->name(), name, wanted));
  }
  return Status::Ok();
}

Status StartStandby(const Deployment& source, const client::Endpoint& node,
                    std::string_view stream_prefix) {
  const Status following = Attach(source, node, stream_prefix);
  if (following.ok()) {
    Remote master(source.Masters()[0]->endpoint);
    const Status saved = SaveSettings(&master);
    if (!saved.ok()) PrintNotice("Warning: " + master.name() + " stops following if it restarts.");
    return following;
  }
  if (PromoteStandby(source).ok()) std::ignore = ResumeSentinels(source);
  return {following.code(), "the source cannot be a standby: " + following.message()};
}

// The node names a standby by the address that it sees, which may not be the one used here.
void ForgetStandby(const Deployment& source, Remote* node) {
  const client::Endpoint& master = source.Masters()[0]->endpoint;
  std::string name = master.Name();
  if (source.is_metastore) {
    const Result<resp::Value> info = Remote(master).Call({"INFO", "raft"});
    if (info.ok()) name = NameOfCluster(InfoField(info->text, "raft_cluster_id"));
  }
  const Result<resp::Value> roster = node->Call({"STANDBY", "LIST"});
  if (!roster.ok()) return;
  std::vector<std::string> on_its_port;
  for (const resp::Value& word : roster->children) {
    if (word.text.ends_with(fmt::format(":{}", master.port))) on_its_port.push_back(word.text);
  }
  if (source.Masters()[0]->is_standby && on_its_port.size() == 1 && !source.is_metastore) {
    name = on_its_port[0];
  }
  std::ignore = node->Call({"STANDBY", "FORGET", name});
}

Result<std::optional<uint64_t>> FollowedOffset(Remote* standby, Remote* node) {
  const Result<std::string> own = standby->Info();
  RETURN_IF_ERROR(own.status());
  const Result<std::string> followed = node->Info();
  RETURN_IF_ERROR(followed.status());
  if (InfoField(*own, "master_link_status") != "up" ||
      InfoField(*own, "master_replid") != InfoField(*followed, "standby_replid")) {
    return std::optional<uint64_t>();
  }
  return std::optional(NumberIn(InfoField(*own, "slave_repl_offset")));
}

Status AwaitStandby(Remote* standby, Remote* node) {
  // After a read, the node has applied the writes that other nodes have acknowledged.
  RETURN_IF_ERROR(node->Call({"DBSIZE"}).status());
  const Result<std::string> end = node->Info();
  RETURN_IF_ERROR(end.status());
  for (;; std::this_thread::sleep_for(kPollInterval)) {
    const Result<std::string> info = standby->Info();
    RETURN_IF_ERROR(info.status());
    if (InfoField(*info, "master_replid") == InfoField(*end, "standby_replid") &&
        NumberIn(InfoField(*info, "slave_repl_offset")) >=
            NumberIn(InfoField(*end, "standby_offset"))) {
      return Status::Ok();
    }
  }
}

// The credentials for its next failover are those of its replicas.
Status PromoteStandby(const Deployment& source, milliseconds max_pause) {
  client::Endpoint endpoint = source.Masters()[0]->endpoint;
  if (source.is_metastore)
    endpoint.timeout_ms = std::max<int64_t>(endpoint.timeout_ms, max_pause.count());
  Remote master(endpoint);
  RETURN_IF_ERROR(master.Call({"REPLICAOF", "NO", "ONE"}).status());
  if (source.is_metastore) return Status::Ok();
  for (const char* option : {"masteruser", "masterauth"}) {
    Result<std::string> value = std::string();
    for (const Server& server : source.servers) {
      if (server.failure.ok() && !server.holds_data) value = Remote(server.endpoint).Option(option);
    }
    RETURN_IF_ERROR(value.status());
    RETURN_IF_ERROR(master.Call({"CONFIG", "SET", option, *value}).status());
  }
  // After a restart with its old file, it would replace newer data with the cluster's.
  const Status saved = SaveSettings(&master);
  return saved.code() == Code::kNotFound ? Status::Ok() : saved;
}

bool HandsOver(const Deployment& source) {
  const Result<resp::Value> info = Remote(source.servers[0].endpoint).Call({"INFO", "raft"});
  return !info.ok() ||
         NumberIn(InfoField(info->text, "raft_state_machine_version")) >= engine::kNewHistories;
}

Status ResumeSentinels(const Deployment& source) { return SetSentinelPause(source, false); }

}  // namespace metastore::migration
