#include "migration/cutover/target.h"

#include <fmt/core.h>

#include <algorithm>

#include "client/server_info.h"

namespace metastore::cutover {
namespace {

using client::InfoField;

const Link* FindLink(const std::vector<Link>& links, const Server& server) {
  const auto found = std::find_if(links.begin(), links.end(), [&](const Link& link) {
    return link.source == server.endpoint.Name();
  });
  return found == links.end() ? nullptr : &*found;
}

}  // namespace

bool TargetState::Follows(const Deployment& source) const {
  const std::vector<const Server*> masters = source.Masters();
  return masters.size() == links.size() &&
         std::all_of(masters.begin(), masters.end(),
                     [this](const Server* master) { return FindLink(links, *master) != nullptr; });
}

bool TargetState::Imports(const Deployment& source) const {
  const bool has_history = replication_id.find_first_not_of('0') != std::string::npos;
  const auto is_read = [&](const Server& server) {
    return FindLink(links, server) != nullptr ||
           (has_history && (InfoField(server.info, "master_replid") == replication_id ||
                            InfoField(server.info, "master_replid2") == replication_id));
  };
  return !links.empty() && std::any_of(source.servers.begin(), source.servers.end(), is_read);
}

bool TargetState::HasReached(const Deployment& source) const {
  const std::vector<const Server*> masters = source.Masters();
  return std::all_of(masters.begin(), masters.end(), [this](const Server* master) {
    const Link* link = FindLink(links, *master);
    return link != nullptr && link->state == "streaming" &&
           link->offset >= NumberIn(InfoField(master->info, "master_repl_offset"));
  });
}

Result<TargetState> ReadTarget(Remote* target) {
  // A linearizable read first, because INFO on a follower may be behind.
  RETURN_IF_ERROR(target->Call({"DBSIZE"}).status());
  const Result<resp::Value> reply = target->Call({"INFO", "replication", "raft"});
  RETURN_IF_ERROR(reply.status());
  const std::string& info = reply->text;
  TargetState state;
  state.tag = TagOf(InfoField(info, "raft_cluster_id"));
  state.replication_id = InfoField(info, "master_replid");
  for (size_t i = 0; i < NumberIn(InfoField(info, "import_sources")); ++i) {
    const std::string_view fields = InfoField(info, fmt::format("import_source{}", i));
    client::Endpoint source;
    source.host = ListField(fields, "host");
    source.port = static_cast<uint16_t>(NumberIn(ListField(fields, "port")));
    state.links.push_back({source.Name(), ListField(fields, "state"),
                           std::string(InfoField(info, fmt::format("import_error{}", i))),
                           NumberIn(ListField(fields, "offset")),
                           NumberIn(ListField(fields, "snapshots")),
                           NumberIn(ListField(fields, "snapshot_keys"))});
  }
  return state;
}

Status StartImport(Remote* target, const Deployment& source, bool flush, bool sends_password) {
  const client::Endpoint& master = source.Masters()[0]->endpoint;
  const std::string port = std::to_string(master.port);
  std::vector<std::string_view> command = {"REPLICAOF", master.host, port};
  if (flush) command.push_back("FLUSH");
  if (source.is_cluster) command.push_back("CLUSTER");
  if (master.uses_tls) {
    command.insert(command.end(), {"SNI", master.tls.server_name});
  } else {
    command.push_back("NOTLS");
  }
  if (sends_password && !master.user.empty()) {
    command.insert(command.end(), {"AUTH2", master.user, master.password});
  } else if (sends_password && !master.password.empty()) {
    command.insert(command.end(), {"AUTH", master.password});
  }
  const Status status = target->Call(command).status();
  if (status.message().find("add FLUSH") == std::string::npos) return status;
  return {Code::kAlreadyExists,
          "the target holds data that this import cannot continue; --flush deletes it and copies "
          "the source"};
}

}  // namespace metastore::cutover
