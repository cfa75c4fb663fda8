#include "features/migration/cli/cutover/deployment.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/parse.h"
#include "client/server_info.h"
#include "features/migration/cli/compare/fingerprint.h"
#include "features/migration/cli/cutover/fence.h"

namespace metastore::migration {
namespace {

using client::InfoField;

constexpr std::string_view kHelloChannel = "__sentinel__:hello";
// A Sentinel announces itself every two seconds.
constexpr int64_t kHelloTimeoutMs = 10'000;
// Keeps a dead replica from using up the time of a cutover.
constexpr int64_t kServerTimeoutMs = 3000;
constexpr int kMaxReplicationDepth = 16;

bool RunsAs(std::string_view info, std::string_view mode) {
  return InfoField(info, "redis_mode") == mode || InfoField(info, "server_mode") == mode;
}

bool IsFenced(const client::Endpoint& endpoint) {
  Remote server(endpoint);
  const Result<std::optional<FenceTag>> fence = ReadFence(&server);
  return fence.ok() && *fence;
}

// Port 0 marks a replica that cannot be promoted, such as the import itself.
void AddServer(Server server, Deployment* deployment) {
  const auto is_same = [&](const Server& other) {
    return other.endpoint.Name() == server.endpoint.Name();
  };
  if (server.endpoint.port == 0 ||
      std::any_of(deployment->servers.begin(), deployment->servers.end(), is_same))
    return;
  deployment->servers.push_back(std::move(server));
}

Result<Deployment> ExploreMetaStore(Remote* node, const client::Endpoint& seed) {
  // After a read, the node's offset includes the writes that other nodes have acknowledged.
  RETURN_IF_ERROR(node->Call({"DBSIZE"}).status());
  const Result<std::string> info = node->Info();
  RETURN_IF_ERROR(info.status());
  Result<Members> members = Members::Of(seed);
  RETURN_IF_ERROR(members.status());
  Deployment deployment;
  deployment.is_metastore = true;
  deployment.members = std::move(*members);
  Server& server = deployment.servers.emplace_back(Server{node->endpoint(), true, true, *info});
  server.is_standby = !InfoField(*info, "import_sources").empty() && IsFenced(server.endpoint);
  return deployment;
}

}  // namespace

std::vector<const Server*> Deployment::Masters() const {
  std::vector<const Server*> masters;
  for (const Server& server : servers) {
    if (server.holds_data) masters.push_back(&server);
  }
  return masters;
}

uint64_t Deployment::Keys() const {
  uint64_t keys = 0;
  for (const Server* master : Masters()) keys += KeysInInfo(master->info);
  return keys;
}

std::string Deployment::Describe() const {
  if (is_metastore) return "a metaStore cluster";
  const size_t masters = Masters().size();
  const size_t replicas = servers.size() - masters;
  return fmt::format(
      "{}{} master{} and {} replica{}{}", is_cluster ? "a Redis Cluster of " : "", masters,
      masters == 1 ? "" : "s", replicas, replicas == 1 ? "" : "s",
      sentinel_name.empty() ? "" : ", monitored by Sentinel as '" + sentinel_name + "'");
}

Status Deployment::CheckRoles() const {
  for (const Server& server : servers) {
    if (server.holds_data) RETURN_IF_ERROR(server.failure);
    if (!server.failure.ok() || server.is_standby || is_metastore) continue;
    const std::string_view failover = InfoField(server.info, "master_failover_state");
    const std::string_view role = InfoField(server.info, "role");
    if ((role == "master") != server.is_master ||
        !(failover.empty() || failover == "no-failover")) {
      return {Code::kBusy, fmt::format("the source is failing over ({} has the role {})",
                                       server.endpoint.Name(), role)};
    }
  }
  return Status::Ok();
}

Explorer::Explorer(const SourceOptions& options)
    : options_(options), master_name_(options.master_name), seeds_{options.endpoint} {}

Result<Deployment> Explorer::Explore() {
  if (sentinel_) return ExploreSentinel();
  Result<Deployment> found = ExploreFrom(seeds_[0]);
  for (size_t i = 1; i < seeds_.size() && found.code() == Code::kIoError; ++i) {
    found = ExploreFrom(seeds_[i]);
  }
  RETURN_IF_ERROR(found.status());
  seeds_.resize(1);
  for (const Server& server : found->servers) seeds_.push_back(server.endpoint);
  return found;
}

client::Endpoint Explorer::At(const std::string& host, std::string_view port) const {
  client::Endpoint endpoint = options_.endpoint;
  if (!host.empty()) endpoint.host = host;
  endpoint.port = static_cast<uint16_t>(NumberIn(port));
  endpoint.timeout_ms = kServerTimeoutMs;
  // Servers report each other by IP address, which certificates seldom name.
  if (endpoint.uses_tls && endpoint.tls.server_name.empty()) {
    endpoint.tls.server_name = options_.endpoint.host;
  }
  return endpoint;
}

Result<Remote> Explorer::ConnectToSentinel(client::Endpoint endpoint) const {
  const bool has_own_password = !options_.sentinel_password.empty();
  if (has_own_password) {
    endpoint.user = options_.sentinel_user;
    endpoint.password = options_.sentinel_password;
  }
  Remote sentinel(endpoint);
  Status status = sentinel.Call({"SENTINEL", "MASTERS"}).status();
  if (status.code() == Code::kInvalidArgument && !has_own_password) {
    endpoint.user.clear();
    endpoint.password.clear();
    sentinel = Remote(endpoint);
    status = sentinel.Call({"SENTINEL", "MASTERS"}).status();
  }
  if (status.ok()) return {std::move(sentinel)};
  if (status.code() == Code::kIoError) return status;
  return Status::InvalidArgument("cannot ask Sentinel for the replicas: " + status.message() +
                                 "; give its password with --sentinel-password-file");
}

Result<Deployment> Explorer::ExploreFrom(const client::Endpoint& seed) {
  Remote server(seed);
  const Result<std::string> info = server.Info();
  const bool is_refused = info.code() == Code::kInvalidArgument || info.code() == Code::kReply;
  if (info.ok() ? RunsAs(*info, "sentinel") : is_refused && ConnectToSentinel(seed).ok()) {
    sentinel_ = seed;
    return ExploreSentinel();
  }
  RETURN_IF_ERROR(info.status());
  if (IsMetaStore(*info)) {
    Remote node(At(seed.host, std::to_string(seed.port)));
    return ExploreMetaStore(&node, seed);
  }
  return RunsAs(*info, "cluster") ? ExploreCluster(&server) : ExploreReplication(seed, *info);
}

Result<Deployment> Explorer::ExploreSentinel() {
  Result<Remote> sentinel = ConnectToSentinel(*sentinel_);
  RETURN_IF_ERROR(sentinel.status());
  if (master_name_.empty()) {
    const Result<resp::Value> all = sentinel->Call({"SENTINEL", "MASTERS"});
    RETURN_IF_ERROR(all.status());
    if (all->children.size() != 1) {
      return Status::InvalidArgument(
          fmt::format("the Sentinel {} monitors {} masters; choose one with --master-name",
                      sentinel->name(), all->children.size()));
    }
    master_name_ = FieldOf(all->children[0], "name").text;
  }
  const Result<resp::Value> master = sentinel->Call({"SENTINEL", "MASTER", master_name_});
  RETURN_IF_ERROR(master.status());
  if (FieldOf(*master, "flags").text.find("failover_in_progress") != std::string::npos) {
    return Status(Code::kBusy, "Sentinel is failing over the source");
  }
  const Result<resp::Value> replicas = sentinel->Call({"SENTINEL", "REPLICAS", master_name_});
  RETURN_IF_ERROR(replicas.status());
  const auto address = [this](const resp::Value& instance) {
    return At(FieldOf(instance, "ip").text, FieldOf(instance, "port").text);
  };
  Deployment deployment;
  deployment.sentinel_name = master_name_;
  const Result<resp::Value> others = sentinel->Call({"SENTINEL", "SENTINELS", master_name_});
  RETURN_IF_ERROR(others.status());
  deployment.sentinels = {sentinel->endpoint()};
  for (const resp::Value& other : others->children) {
    client::Endpoint& endpoint = deployment.sentinels.emplace_back(address(other));
    endpoint.user = sentinel->endpoint().user;
    endpoint.password = sentinel->endpoint().password;
  }
  deployment.servers.push_back({address(*master), true, true});
  for (const resp::Value& replica : replicas->children) AddServer({address(replica)}, &deployment);
  RETURN_IF_ERROR(Visit(&deployment));
  return deployment;
}

// line := id host:port@bus flags master ping pong epoch link slots...
Result<Deployment> Explorer::ExploreCluster(Remote* node) const {
  constexpr size_t kWordsWithoutSlots = 8;
  const Result<resp::Value> reply = node->Call({"CLUSTER", "NODES"});
  RETURN_IF_ERROR(reply.status());
  Deployment deployment;
  deployment.is_cluster = true;
  for (const std::string& line : SplitAtAny(reply->text, "\r\n")) {
    const std::vector<std::string> words = SplitAtAny(line, " ");
    if (words.size() < kWordsWithoutSlots) {
      return Status::IoError("cannot parse the reply to CLUSTER NODES");
    }
    if (words.back().starts_with('[')) {
      return Status::InvalidArgument("the source is being resharded; finish that first");
    }
    if (words[2].find("handshake") != std::string::npos) continue;
    const std::string address = words[1].substr(0, words[1].find('@'));
    const size_t colon = address.rfind(':');
    const std::string host = colon == 0 ? node->endpoint().host : address.substr(0, colon);
    AddServer({At(host, address.substr(colon + 1)), words.size() > kWordsWithoutSlots,
               words[2].find("master") != std::string::npos},
              &deployment);
  }
  if (deployment.Masters().empty()) {
    return Status::InvalidArgument("no node of the source's Redis Cluster has slots");
  }
  RETURN_IF_ERROR(Visit(&deployment));
  return deployment;
}

Result<Deployment> Explorer::ExploreReplication(client::Endpoint endpoint, std::string info) {
  for (int depth = 0; InfoField(info, "role") != "master"; ++depth) {
    if (depth == kMaxReplicationDepth) return Status(Code::kBusy, "the source has no master");
    const client::Endpoint master =
        At(std::string(InfoField(info, "master_host")), InfoField(info, "master_port"));
    Result<std::string> above = Remote(master).Info();
    const bool is_redis = above.ok() && !IsMetaStore(*above);
    if (!is_redis && IsFenced(endpoint)) break;  // a standby
    RETURN_IF_ERROR(above.status());
    if (!is_redis) {
      return Status::InvalidArgument(
          endpoint.Name() +
          " is a standby that metaStore migrate has not fenced; switch to it by hand");
    }
    endpoint = master;
    info = std::move(*above);
  }
  RETURN_IF_ERROR(ListenForSentinel(endpoint));
  if (sentinel_) return ExploreSentinel();
  Deployment deployment;
  deployment.servers.push_back({At(endpoint.host, std::to_string(endpoint.port)), true, true});
  RETURN_IF_ERROR(Visit(&deployment));
  return deployment;
}

// Only Sentinel knows the replicas that are disconnected, and whether it has replaced this master.
// hello := ip ',' port ',' run_id ',' epoch ',' master_name ',' ...
Status Explorer::ListenForSentinel(const client::Endpoint& server) {
  const Result<resp::Value> listeners = Remote(server).Call({"PUBSUB", "NUMSUB", kHelloChannel});
  RETURN_IF_ERROR(listeners.status());
  if (listeners->children.size() != 2 || listeners->children[1].integer == 0) return Status::Ok();
  auto connected = client::Client::Connect(server);
  RETURN_IF_ERROR(connected.status());
  (*connected)->set_timeout_ms(kHelloTimeoutMs);
  Result<resp::Value> hello = (*connected)->Call({"SUBSCRIBE", kHelloChannel});
  if (hello.ok()) hello = (*connected)->Receive();
  std::vector<std::string> words;
  if (hello.ok() && hello->children.size() == 3) words = SplitAtAny(hello->children[2].text, ",");
  if (words.size() < 5) {
    return Status::InvalidArgument("a Sentinel monitors " + server.Name() +
                                   " but did not announce itself; give its URL as the source");
  }
  sentinel_ = At(words[0], words[1]);
  master_name_ = words[4];
  return Status::Ok();
}

// Asks each server for INFO, and adds the replicas that it lists.
Status Explorer::Visit(Deployment* deployment) const {
  std::vector<Server>& servers = deployment->servers;
  for (size_t i = 0; i < servers.size(); ++i) {
    if (servers.size() > kMaxServers) {
      return Status::InvalidArgument(
          fmt::format("the source has more than {} servers", kMaxServers));
    }
    const Result<std::string> info = Remote(servers[i].endpoint).Info();
    servers[i].failure = info.status();
    if (!info.ok()) continue;
    servers[i].info = *info;
    if (deployment->is_cluster) continue;
    for (size_t n = 0;; ++n) {
      const std::string_view replica = InfoField(*info, fmt::format("slave{}", n));
      if (replica.empty()) break;
      AddServer({At(ListField(replica, "ip"), ListField(replica, "port"))}, deployment);
    }
  }
  Server& first = servers.front();
  if (deployment->is_cluster || InfoField(first.info, "role") != "slave") return Status::Ok();
  const std::string followed =
      At(std::string(InfoField(first.info, "master_host")), InfoField(first.info, "master_port"))
          .Name();
  const auto is_followed = [&](const Server& server) { return server.endpoint.Name() == followed; };
  first.is_standby = std::ranges::none_of(servers, is_followed) && IsFenced(first.endpoint);
  return Status::Ok();
}

}  // namespace metastore::migration
