#include "features/migration/node/sources.h"

#include <algorithm>

#include "base/parse.h"

namespace metastore::migration {

client::Endpoint ImportNode::EndpointOf(const std::string& host, uint16_t port) const {
  client::Endpoint endpoint = defaults();
  endpoint.host = host;
  endpoint.port = port;
  endpoint.user.clear();
  endpoint.password.clear();
  return endpoint;
}

client::Endpoint ImportNode::EndpointOf(const Plan& plan, size_t source) const {
  client::Endpoint endpoint = EndpointOf(plan.sources[source].host, plan.sources[source].port);
  endpoint.uses_tls = plan.uses_tls;
  endpoint.tls.server_name = plan.server_name;
  const client::Endpoint own = defaults();
  const bool has_credentials = !plan.user.empty() || !plan.password.empty();
  endpoint.user = has_credentials ? plan.user : own.user;
  endpoint.password = has_credentials ? plan.password : own.password;
  return endpoint;
}

Result<std::unique_ptr<client::Client>> ImportNode::Connect(
    const client::Endpoint& endpoint) const {
  return client::Client::Connect(
      endpoint, [this] { return log->stopping(); }, kMaxControlReplyBytes);
}

Result<client::ClusterNodes> AskClusterNodes(client::Client* source) {
  const Result<resp::Value> reply = source->Call({"CLUSTER", "NODES"});
  RETURN_IF_ERROR(reply.status());
  return client::ParseClusterNodes(reply->text, source->endpoint().host);
}

Result<Position> ProbeSource(client::Client* source, std::string_view slots) {
  // Keys that move to a master outside the plan look like ordinary deletions in the stream.
  if (!slots.empty()) {
    const Result<client::ClusterNodes> nodes = AskClusterNodes(source);
    RETURN_IF_ERROR(nodes.status());
    if (nodes->is_resharding ||
        std::none_of(nodes->masters.begin(), nodes->masters.end(),
                     [slots](const client::Master& master) { return master.slots == slots; })) {
      return Status::Corruption("the Redis Cluster was resharded during the import");
    }
  }
  Result<resp::Value> info = source->Call({"INFO"});
  RETURN_IF_ERROR(info.status());
  const bool is_metastore = !client::InfoField(info->text, "metastore_version").empty();
  if (is_metastore) {
    // After a read, the node has applied all writes that other nodes have acknowledged.
    RETURN_IF_ERROR(source->Call({"DBSIZE"}).status());
    info = source->Call({"INFO", "replication"});
    RETURN_IF_ERROR(info.status());
  }
  const char* const offset = is_metastore ? "standby_offset" : "master_repl_offset";
  Position position = {std::string(
      client::InfoField(info->text, is_metastore ? "standby_replid" : "master_replid"))};
  if (!ParseUint64(client::InfoField(info->text, offset), &position.offset)) {
    return Status(is_metastore ? Code::kReply : Code::kIoError,
                  std::string("INFO replication has no ") + offset);
  }
  position.is_shutting_down = !client::InfoField(info->text, "shutdown_in_milliseconds").empty();
  return position;
}

}  // namespace metastore::migration
