#include "server/routing/failover_redirects.h"

#include <algorithm>
#include <utility>

#include "commands/core/errors.h"
#include "config/config.h"
#include "server/node/cluster_view.h"

namespace metastore::server {
namespace {

constexpr int64_t kViewLifetimeNs = 100'000'000;
constexpr int64_t kDetectionNs = 3'000'000'000;

const NodeView* OwnerOf(const ClusterView& view, int slot) {
  const auto owner = std::ranges::find_if(view.nodes, [slot](const NodeView& node) {
    return !node.slots.empty() && node.slots[0].first <= slot && slot <= node.slots[0].last;
  });
  return owner == view.nodes.end() ? nullptr : &*owner;
}

}  // namespace

void FailoverRedirects::Refresh() {
  if (turn_->boot_ns() < stale_at_ns_) return;
  stale_at_ns_ = turn_->boot_ns() + kViewLifetimeNs;
  ClusterView before =
      std::exchange(view_, ViewForClients(*server_, server_->replica().Info(), /*by_tls=*/false));
  if (std::ranges::none_of(view_.nodes, &NodeView::down)) failure_epoch_ = 0;
  const bool has_failure = std::ranges::any_of(view_.nodes, [&](const NodeView& node) {
    const NodeView* was = before.FindName(node.name);
    return node.down && !node.self && was != nullptr && !was->down;
  });
  if (!has_failure) return;
  failure_epoch_ = view_.epoch;
  before_failure_ = std::move(before);
  if (std::ranges::count(view_.nodes, false, &NodeView::replica) < 2) return;
  for (auto& [session, client] : clients_) {
    if (client.cue == Cue::kNewConnection) client.session->cues.must_reconnect = true;
  }
}

void FailoverRedirects::EndOfTurn() {
  if (!clients_.empty()) Refresh();
}

void FailoverRedirects::Recognize(Session* session, const Command& command) {
  Client& client = clients_[session];
  client.handshake += " " + command.full_name;
  const auto has = [&](Quirk quirk) { return session->identity.Has(quirk, client.handshake); };
  // Only RESP3 can have subscriptions there.
  if (has(Quirk::kAwaitsRedirect) || (has(Quirk::kMayAwaitRedirect) && session->protocol == 3)) {
    client.cue = Cue::kRedirect;
  } else if (has(Quirk::kAwaitsNewConnection)) {
    client.cue = Cue::kNewConnection;
  } else {
    if (command.spec->handler.local == nullptr || session->usage.commands + 1 >= kMaxHandshake) {
      clients_.erase(session);
    }
    return;
  }
  stale_at_ns_ = 0;
  Refresh();
  client.session = session;
  client.epoch = view_.epoch;
}

Status FailoverRedirects::CheckClient(Session* session, const Command& command,
                                      commands::Args args) {
  const auto found = clients_.find(session);
  if (found == clients_.end() ? session->usage.commands == 0 : found->second.cue == Cue::kUnknown) {
    if (command.spec->handler.local != nullptr || found != clients_.end()) {
      Recognize(session, command);
    }
    return Status::Ok();
  }
  if (found == clients_.end() || found->second.cue != Cue::kRedirect) return Status::Ok();
  Client& client = found->second;
  const routing::Demand demand = slots_->DemandOf(*session, command, args);
  const NodeView* owner = OwnerOf(view_, demand.slot());
  if (owner == nullptr || (session->readonly && !demand.writes())) return Status::Ok();
  if (owner->self) {
    client.has_used_keys = true;
    return Status::Ok();
  }
  // A cluster client brings another node's key only just before that node is found to be down.
  if (client.strayed_ns != 0 && turn_->boot_ns() - client.strayed_ns > kDetectionNs) {
    clients_.erase(found);
    return Status::Ok();
  }
  const NodeView* former = OwnerOf(before_failure_, demand.slot());
  const NodeView* failed = former == nullptr ? nullptr : view_.FindName(former->name);
  const bool is_explained = !client.has_used_keys || (failed != nullptr && failed->down);
  if (failure_epoch_ <= client.epoch || !is_explained) {
    if (client.strayed_ns == 0) client.strayed_ns = turn_->boot_ns();
    return Status::Ok();
  }
  // The library repeats a whole pipeline after a redirect, so none of it may run.
  if (session->replies.has_slots() || session->pipeline.in_write_pipeline()) return Status::Ok();
  session->pipeline.RefuseWritesAfterRedirect();
  client.epoch = view_.epoch;
  client.strayed_ns = 0;
  const uint16_t port =
      session->identity.by_tls && owner->tls_port != 0 ? owner->tls_port : owner->port;
  return commands::errors::Custom("MOVED " + std::to_string(demand.slot()) + " " + owner->host +
                                  ":" + std::to_string(port));
}

}  // namespace metastore::server
