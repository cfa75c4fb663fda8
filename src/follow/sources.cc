#include "follow/sources.h"

#include <algorithm>

#include "base/parse.h"
#include "config/settings.h"

namespace metastore::follow {

bool Node::UsesTls() const {
  const auto options = settings();
  return options->outbound_tls == "auto" ? options->tls_cluster : options->outbound_tls == "yes";
}

client::Endpoint Node::EndpointOf(const std::string& host, uint16_t port) const {
  const auto options = settings();
  client::Endpoint endpoint;
  endpoint.host = host;
  endpoint.port = port;
  endpoint.timeout_ms = options->repl_timeout_s * 1000;
  endpoint.uses_tls = UsesTls();
  client::TlsOptions& tls = endpoint.tls;
  const bool has_own_ca = !options->outbound_ca_cert_file.empty();
  tls.ca_file = has_own_ca ? options->outbound_ca_cert_file : options->tls_ca_cert_file;
  tls.ca_directory = has_own_ca ? "" : options->tls_ca_cert_dir;
  const bool has_own_cert = !options->outbound_cert_file.empty();
  tls.certificate_file = has_own_cert ? options->outbound_cert_file : options->tls_cert_file;
  tls.key_file = has_own_cert ? options->outbound_key_file : options->tls_key_file;
  tls.key_password = options->tls_key_file_pass;
  return endpoint;
}

client::Endpoint Node::EndpointOf(const Plan& plan, size_t source) const {
  client::Endpoint endpoint = EndpointOf(plan.sources[source].host, plan.sources[source].port);
  endpoint.uses_tls = plan.uses_tls;
  endpoint.tls.server_name = plan.server_name;
  const auto options = settings();
  const bool has_credentials = !plan.user.empty() || !plan.password.empty();
  endpoint.user = has_credentials ? plan.user : options->masteruser;
  endpoint.password = has_credentials ? plan.password : options->masterauth;
  return endpoint;
}

Result<std::unique_ptr<client::Client>> Node::Connect(const client::Endpoint& endpoint) const {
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
  const Result<resp::Value> info = source->Call({"INFO", "replication"});
  RETURN_IF_ERROR(info.status());
  Position position = {std::string(client::InfoField(info->text, "master_replid"))};
  if (!ParseUint64(client::InfoField(info->text, "master_repl_offset"), &position.offset)) {
    return Status::IoError("INFO replication has no master_repl_offset");
  }
  return position;
}

}  // namespace metastore::follow
