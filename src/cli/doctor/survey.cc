#include "cli/doctor/survey.h"

#include <algorithm>

#include "base/clock.h"
#include "base/parse.h"
#include "client/client.h"
#include "machine/feature_spec.h"
#include "resp/refusal.h"

namespace metastore::doctor {
namespace {

constexpr size_t kMaxSurveyReplyBytes = 4 << 20;
constexpr int kClockSamples = 5;
constexpr std::string_view kMemberPrefix = "member_";

Status ReadDiagnosis(client::Client* connection, Node* node) {
  const Result<resp::Value> info = connection->Call({"INFO", "diagnosis"});
  RETURN_IF_ERROR(info.status());
  for (const std::string& line : SplitAtAny(info->text, "\r\n")) {
    const size_t colon = line.find(':');
    if (colon != line.npos) node->fields[line.substr(0, colon)] = line.substr(colon + 1);
  }
  if (node->Number("node_id") != 0) return Status::Ok();
  return Status::IoError(
      node->address +
      " is not a metaStore node, or its version is too old, or this is its Sentinel port");
}

Status ReadOptions(client::Client* connection, Node* node) {
  const Result<resp::Value> reply = connection->Call({"CONFIG", "GET", "*", "cluster-secret"});
  RETURN_IF_ERROR(reply.status());
  for (size_t i = 0; i + 1 < reply->children.size(); i += 2) {
    node->options[reply->children[i].text] = reply->children[i + 1].text;
  }
  return Status::Ok();
}

// The sample with the shortest round trip has the smallest error.
Status ReadWallClock(client::Client* connection, Node* node) {
  node->clock_error_us = INT64_MAX;
  for (int i = 0; i < kClockSamples; ++i) {
    const int64_t sent_us = SystemClock()->BootNs() / 1000;
    const Result<resp::Value> time = connection->Call({"TIME"});
    const int64_t error_us = (SystemClock()->BootNs() / 1000 - sent_us) / 2;
    RETURN_IF_ERROR(time.status());
    uint64_t seconds = 0;
    uint64_t us = 0;
    if (time->children.size() != 2 || !ParseUint64(time->children[0].text, &seconds) ||
        !ParseUint64(time->children[1].text, &us) || seconds >> 40 != 0 || us >= 1'000'000) {
      return Status::IoError("cannot parse the reply of " + node->address + " to TIME");
    }
    if (error_us >= node->clock_error_us) continue;
    node->clock_error_us = error_us;
    node->clock_offset_us = static_cast<int64_t>(seconds * 1'000'000 + us) - sent_us - error_us;
  }
  return Status::Ok();
}

bool ServesAnonymousClients(client::Endpoint endpoint) {
  endpoint.user.clear();
  endpoint.password.clear();
  endpoint.tls.certificate_file.clear();
  endpoint.tls.key_file.clear();
  auto connection = client::Client::Connect(endpoint, nullptr, kMaxSurveyReplyBytes);
  if (!connection.ok()) return false;
  const Result<resp::Value> size = (*connection)->Call({"DBSIZE"});
  return size.ok() || resp::Refusal::OfRemote(size.status()).is_cluster_down();
}

// The node has accepted the connection, so its Redis port may be held although it is sound.
Status Explained(const Status& failure) {
  const std::string& text = failure.message();
  if (!text.starts_with("cannot read from") || text.find("timed out") == text.npos) return failure;
  return Status::IoError(
      text + "; the node hangs or CLIENT PAUSE ALL holds it, which metaStore status shows");
}

Result<Node> Examine(const client::Endpoint& endpoint) {
  Node node;
  node.endpoint = endpoint;
  node.address = endpoint.Name();
  auto connection = client::Client::Connect(endpoint, nullptr, kMaxSurveyReplyBytes);
  RETURN_IF_ERROR(Explained(connection.status()));
  RETURN_IF_ERROR(Explained(ReadDiagnosis(connection->get(), &node)));
  RETURN_IF_ERROR(ReadOptions(connection->get(), &node));
  RETURN_IF_ERROR(ReadWallClock(connection->get(), &node));
  node.id = node.fields["node_id"];
  if (node.fields.contains("shard_id")) node.shard = node.Number("shard_id");
  node.serves_anonymous_clients = ServesAnonymousClients(endpoint);
  return node;
}

}  // namespace

Result<Node> ExamineMember(const std::string& id, const std::string& announced,
                           client::Endpoint endpoint) {
  const std::vector<std::string> words = SplitAtAny(announced, " ");
  if (words.empty()) return Status::IoError(kNothingAnnounced);
  uint64_t port = 0;
  if (words.size() != 3 || !ParseUint64(words[endpoint.uses_tls ? 2 : 1], &port) || port == 0 ||
      port > UINT16_MAX) {
    return Status::IoError(std::string("it has announced no client port ") +
                           (endpoint.uses_tls ? "with TLS" : "without TLS"));
  }
  endpoint.host = words[0];
  endpoint.port = static_cast<uint16_t>(port);
  Result<Node> node = Examine(endpoint);
  if (!node.ok() || node->id == id) return node;
  return Status::IoError("node " + node->id + " answers at its address, " + endpoint.Name());
}

Node Listed(const Result<Node>& member, const std::string& id, std::optional<int64_t> shard) {
  Node node = member.ok() ? *member : Node();
  node.id = id;
  node.shard = shard;
  node.error = member.status().message();
  return node;
}

Node Rediagnose(const Node& node) {
  Node again;
  auto connection = client::Client::Connect(node.endpoint, nullptr, kMaxSurveyReplyBytes);
  return connection.ok() && ReadDiagnosis(connection->get(), &again).ok() ? again : Node();
}

int64_t Node::Number(const std::string& field) const {
  const auto found = fields.find(field);
  int64_t number = 0;
  return found != fields.end() && ParseInt64(found->second, &number) ? number : 0;
}

std::string Node::Field(const std::string& field) const {
  const auto found = fields.find(field);
  return found == fields.end() ? "" : found->second;
}

std::string Node::Option(const std::string& name) const {
  const auto found = options.find(name);
  return found == options.end() ? "" : found->second;
}

Result<std::vector<Node>> Survey(const client::Endpoint& first) {
  const Result<Node> asked = Examine(first);
  RETURN_IF_ERROR(asked.status());
  std::vector<Node> nodes;
  for (const auto& [field, announced] : asked->fields) {
    if (!field.starts_with(kMemberPrefix)) continue;
    const std::string id = field.substr(kMemberPrefix.size());
    const Result<Node> member = id == asked->id ? asked : ExamineMember(id, announced, first);
    nodes.push_back(Listed(member, id, asked->shard));
  }
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->survey != nullptr) spec->survey(*asked, &nodes);
  }
  return nodes;
}

}  // namespace metastore::doctor
