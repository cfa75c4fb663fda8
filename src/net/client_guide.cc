#include "net/client_guide.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "config/config.h"
#include "machine/cluster_topology.h"
#include "net/connection.h"
#include "resp/writer.h"
#include "server/node/isolation.h"
#include "server/node/topology.h"

namespace metastore::net {
namespace {

using server::ClientAddress;
using server::Notice;
using server::Quirk;
using server::Session;

constexpr int64_t kSecondNs = 1'000'000'000;
// A client that polls the role learns of a promotion within this time, and stays connected.
constexpr int64_t kPollingNs = 200'000'000;

bool IsLoopback(std::string_view address) {
  return address.starts_with("127.") || address.starts_with("localhost") ||
         address.starts_with("::1") || address.starts_with("[::1]");
}

// Where a stopping node may send this client. With no address, a client connects to its configured
// one again, which suits a load balancer.
std::optional<ClientAddress> NextAddress(const replica::ReplicaInfo& info, const Session& session) {
  // The other node's certificate may not cover the name that the client checks.
  if (session.cues.notice != Notice::kWithAddress || session.identity.by_tls ||
      session.identity.by_unix_socket || session.identity.port != server::ClientPort::kRedis ||
      info.leader == info.id) {
    return std::nullopt;
  }
  const replica::TopologyNode* leader = replica::FindNode(info.cluster->topology, info.leader);
  if (leader == nullptr || leader->port == 0) return std::nullopt;
  if (IsLoopback(leader->host) && !IsLoopback(session.identity.peer_address)) return std::nullopt;
  if (session.identity.Has(Quirk::kKeepsConfiguredPort) &&
      server::AddressOf(info, info.id, false).value_or(ClientAddress()).port != leader->port) {
    return std::nullopt;
  }
  return ClientAddress{leader->host, leader->port};
}

server::Push Moving(int64_t sequence, int64_t seconds, const std::optional<ClientAddress>& to) {
  const auto bytes = std::make_shared<std::string>();
  resp::Writer writer(bytes.get(), 3);
  writer.Push(4);
  writer.SimpleString("MOVING");
  writer.Integer(sequence);
  writer.Integer(seconds);
  if (to) {
    const bool is_ipv6 = to->host.find(':') != std::string::npos;
    writer.Bulk((is_ipv6 ? "[" + to->host + "]" : to->host) + ":" + std::to_string(to->port));
  } else {
    writer.Null();
  }
  return {.resp3 = bytes, .resp2 = nullptr};
}

}  // namespace

bool ClientGuide::HasNews() const {
  return server_->stops_at_ns != 0 ||
         server_->replica().interest().Shared<replica::CurrentTerm>().term > settled_term_;
}

void ClientGuide::Tell(Connections connections) {
  const replica::ReplicaInfo info = server_->replica().Info();
  if (server_->stops_at_ns != 0) {
    TellOfStop(info, connections);
  } else {
    TellOfPromotion(info, connections);
  }
}

// Sentinel closes all clients of the replica that it promotes. StackExchange.Redis relies on that,
// and otherwise reads the roles again only after a minute.
void ClientGuide::TellOfPromotion(const replica::ReplicaInfo& info, Connections connections) {
  if (info.cluster->topology.term != info.term) return;
  if (info.role != raft::Role::kLeader) {
    settled_term_ = info.term;
    return;
  }
  const int64_t now_ns = server_->clock().BootNs();
  if (std::exchange(led_term_, info.term) != info.term) leads_since_ns_ = now_ns;
  if (now_ns - leads_since_ns_ < kPollingNs) return;
  bool is_settled = true;
  for (Connection* connection : connections) {
    Session* session = connection->session();
    if (!session->cues.awaits_promotion || session->sync.is_streaming) continue;
    if (connection->IsIdle()) {
      session->cues.awaits_promotion = false;
      connection->Dismiss("this node has become the leader");
    } else {
      is_settled = false;
    }
  }
  if (is_settled) settled_term_ = info.term;
}

void ClientGuide::TellOfStop(const replica::ReplicaInfo& info, Connections connections) {
  const int64_t stops_at_ns = server_->stops_at_ns;
  // Without an address, a client reconnects after half of the time.
  const int64_t seconds = (stops_at_ns - server_->clock().BootNs() + kSecondNs / 2) / kSecondNs;
  if (seconds < 1) return;
  // Cluster clients follow the slots, and would mistake the other node for this one.
  const bool gives_address = server_->config().settings()->moving_address == "announced" &&
                             !dispatcher_->settings().cluster_enabled;
  // A client may ignore a number that it has seen, so it differs for each stop.
  const int64_t sequence = stops_at_ns / 1'000'000 % INT32_MAX;
  for (Connection* connection : connections) {
    Session* session = connection->session();
    if (session->cues.notice == Notice::kNone || session->protocol != 3) continue;
    if (session->identity.Has(Quirk::kFailsOnMovingPush)) continue;
    const auto to = gives_address ? NextAddress(info, *session) : std::nullopt;
    session->cues.notice = Notice::kNone;
    dispatcher_->Deliver(session, Moving(sequence, seconds, to));
  }
}

bool ClientGuide::CheckCutOff() { return server_->was_cut_off = server::IsCutOff(*server_); }

void ClientGuide::Release(Connections connections) {
  // A Sentinel client asks for the master again only after a timeout or a closed connection.
  const replica::ReplicaInfo info = server_->replica().Info();
  const bool was_master = info.cluster->topology.leader == info.id &&
                          server_->replica().interest().sentinels().IsInUse();
  // A client that comes back to this node waits as long as the others did, instead of spinning. One
  // that only subscribes does not, because it misses messages until it picks another node.
  const int64_t connected_by_ms = dispatcher_->now_ms() - server::CutOffAfterMs(*server_);
  for (Connection* connection : connections) {
    const Session& session = *connection->session();
    const server::Command* last = session.usage.last_command;
    const bool uses_data =
        last != nullptr && last->spec->handler.local == nullptr && !session.max_staleness;
    const bool only_subscribes =
        session.listening.subscriptions() > 0 && !uses_data && !session.pipeline.has_written();
    if (session.usage.created_ms > connected_by_ms && !only_subscribes) continue;
    const bool must_leave = was_master && session.identity.port == server::ClientPort::kRedis &&
                            (uses_data || session.pipeline.has_written());
    connection->ReleaseIfListening(must_leave);
  }
}

}  // namespace metastore::net
