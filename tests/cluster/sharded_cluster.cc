#include "tests/cluster/sharded_cluster.h"

#include <gtest/gtest.h>

#include <cstdlib>

#include "base/algorithms/crc16.h"

namespace metastore::cluster_test {
namespace {

// Below the longer faults, so that clients turn to the shards that work.
constexpr Millis kShardClientTimeout{2500};

// What follows the first field of that name, from `*position` on. Empty if there is none.
std::string_view JsonField(std::string_view json, const std::string& name, size_t* position) {
  const std::string label = '"' + name + "\":";
  *position = json.find(label, *position);
  if (*position == json.npos) return {};
  *position = json.find_first_not_of(' ', *position + label.size());
  return json.substr(*position);
}

ShardReport ParseShardReport(const std::string& json) {
  const auto field = [&json](const std::string& name) {
    size_t position = 0;
    return std::string(JsonField(json, name, &position));
  };
  ShardReport report;
  report.has_orders = std::stoll(field("pending_slots")) > 0;
  report.has_open_move =
      !field("outgoing").starts_with("null") || !field("incoming").starts_with("null");
  report.released = std::stoll(field("released"));
  report.aborted = std::stoll(field("aborted"));
  const std::string shards = field("shards");
  for (size_t position = 0; !JsonField(shards, "slots", &position).empty();) {
    report.owners += shards.substr(position, shards.find('"', position + 1) + 1 - position);
  }
  report.json = json;
  return report;
}

}  // namespace

ShardedCluster::ShardedCluster(const std::vector<std::string>& flags) {
  std::vector<std::string> all_flags = flags;
  all_flags.insert(all_flags.end(), {"--cluster-enabled", "yes"});
  std::vector<Cluster*> clusters;
  for (size_t i = 0; i < kShards; ++i) {
    shards_[i] = std::make_unique<Cluster>(kMembers, all_flags);
    proxies_[i] = std::make_unique<Proxy>(shards_[i].get());
    clusters.push_back(shards_[i].get());
  }
  links_ = std::make_unique<ShardLinks>(clusters);
}

void ShardedCluster::Found() {
  for (const auto& cluster : shards_) cluster->StartAll();
  for (const auto& cluster : shards_) ASSERT_TRUE(cluster->WaitReady());
  Reply strict;
  ASSERT_TRUE(WaitFor([&] {
    strict = Client(Port(0, 0)).Run({"CONFIG", "SET", "cluster-strict", "yes"});
    return strict.ok();
  })) << strict.ToString();
  const auto address = [this](int id) { return "127.0.0.1:" + std::to_string(Port(id, 0)); };
  for (int id = 1; id < kShards; ++id) {
    const RunResult added =
        RunCommand({BinaryUnderTest(), "shard", "add", address(id), "--url", address(0)});
    ASSERT_EQ(added.exit_code, 0) << added.output;
  }
}

int ShardedCluster::Port(int shard, int member) const {
  return shards_.at(static_cast<size_t>(shard))->node(member).redis_port();
}

int ShardedCluster::PortIn(const Reply& moved) const {
  return links_->RealPort(std::atoi(moved.text.c_str() + moved.text.rfind(':') + 1));
}

int ShardedCluster::AnyPortBeside(int port, Random* random) const {
  for (int i = 0; i < kShards * kMembers; ++i) {
    if (Port(i / kMembers, i % kMembers) != port) continue;
    return Port(i / kMembers, static_cast<int>(random->Uniform(kMembers)));
  }
  return port;
}

std::optional<ShardReport> ShardedCluster::Report(int shard, int member) const {
  const Reply reply = Client(Port(shard, member), kShardClientTimeout).Run({"SHARD", "STATUS"});
  if (reply.failed()) return std::nullopt;
  return ParseShardReport(reply.text);
}

Client* ShardClient::Route(std::string_view key) {
  int& known = ports_[KeySlot(key)];
  int port = known;
  if (port == 0 || random_.OneIn(8)) {
    port = cluster_->Port(static_cast<int>(random_.Uniform(ShardedCluster::kShards)), 0);
  }
  if (known == 0) known = port;
  if (port != known || random_.OneIn(2)) port = cluster_->AnyPortBeside(port, &random_);
  std::unique_ptr<Client>& connection = connections_[port];
  if (connection == nullptr || !connection->connected()) {
    connection = std::make_unique<Client>(port, kShardClientTimeout);
  }
  return connection->connected() ? connection.get() : nullptr;
}

std::vector<Reply> ShardClient::Send(Client* connection, const std::vector<Command>& commands) {
  for (const Command& command : commands) connection->Append(command);
  std::vector<Reply> replies;
  while (replies.size() < commands.size()) {
    const Reply& reply = replies.emplace_back(connection->Receive());
    if (!IsMoved(reply)) continue;
    const int port = cluster_->PortIn(reply);
    EXPECT_NE(port, 0) << reply.text;
    ports_[std::atoi(reply.text.c_str() + reply.text.find(' '))] = port;
  }
  return replies;
}

Reply ShardClient::Run(std::string_view key, const Command& command) {
  constexpr int kMaxAttempts = 5;
  Reply reply = {Reply::Kind::kError, "CLUSTERDOWN no node accepts a connection", 0, {}};
  for (int i = 0; i < kMaxAttempts; ++i) {
    Client* const connection = Route(key);
    if (connection == nullptr) continue;
    reply = Send(connection, {command})[0];
    if (!IsMoved(reply)) break;
  }
  return reply;
}

}  // namespace metastore::cluster_test
