#include "server/pubsub/pubsub.h"

#include <utility>

#include "base/glob.h"
#include "config/settings.h"
#include "resp/writer.h"

namespace metastore::server {
namespace {

using engine::Event;
using engine::EventKind;

// What a subscription takes beside its name, about: its places in the tables of the client, the
// loop and the node.
constexpr uint64_t kSubscriptionBytes = 400;

size_t IndexOf(ChannelKind kind) { return static_cast<size_t>(kind); }

std::shared_ptr<const std::string> Encode(int protocol,
                                          std::initializer_list<std::string_view> parts) {
  auto bytes = std::make_shared<std::string>();
  resp::Writer writer(bytes.get(), protocol);
  writer.Push(parts.size());
  for (std::string_view part : parts) writer.Bulk(part);
  return bytes;
}

}  // namespace

PubSub::PubSub(Subscriptions* node, engine::Interest* interest, const Settings* settings,
               MarkDirty mark_dirty, PushMessage push)
    : node_(node),
      interest_(interest),
      settings_(settings),
      mark_dirty_(std::move(mark_dirty)),
      push_(std::move(push)) {}

PubSub::~PubSub() {
  OnReached(UINT64_MAX);
  for (const auto& [session, client] : clients_) {
    for (size_t kind = 0; kind < kChannelKinds; ++kind) {
      for (const auto& [name, subscription] : client[kind]) {
        if (!session->identity.by_sentinel_port())
          node_->Remove(static_cast<ChannelKind>(kind), name);
      }
    }
    interest_->AddMessages(-1);
  }
}

// What CLIENT LIST shows, and what makes a client a subscriber.
void PubSub::Publish(Session* session, const Client& client) {
  session->listening.channels = static_cast<uint32_t>(client[IndexOf(ChannelKind::kPlain)].size());
  session->listening.patterns =
      static_cast<uint32_t>(client[IndexOf(ChannelKind::kPattern)].size());
  session->listening.shard_channels =
      static_cast<uint32_t>(client[IndexOf(ChannelKind::kShard)].size());
  if (on_change_) on_change_(session);
}

void PubSub::ApplyChangesAt(uint64_t report) {
  changes_at_ = report;
  if (report == 0 || std::exchange(awaited_report_, report) != 0) return;
  interest_->AddMessages(1);
  node_->AddAheadOfLog(1);
}

void PubSub::OnReached(uint64_t report) {
  reached_report_ = report;
  for (; !endings_.empty() && endings_.front().report <= report; endings_.pop_front()) {
    Remove(endings_.front().kind, endings_.front().node.mapped());
  }
  if (awaited_report_ == 0 || awaited_report_ > report) return;
  awaited_report_ = 0;
  interest_->AddMessages(-1);
  node_->AddAheadOfLog(-1);
}

PubSub::Channels& PubSub::ChannelsFor(const Session& session, ChannelKind kind) {
  return (session.identity.by_sentinel_port() ? sentinel_channels_ : channels_)[IndexOf(kind)];
}

void PubSub::Subscribe(Session* session, ChannelKind kind, std::string_view name) {
  const auto [client, is_new] = clients_.try_emplace(session);
  if (is_new) interest_->AddMessages(1);
  OfClient& own = client->second[IndexOf(kind)];
  if (own.contains(name)) return;
  Channels& channels = ChannelsFor(*session, kind);
  auto it = channels.find(name);
  if (it == channels.end()) {
    auto channel = std::make_unique<Channel>();
    channel->name = name;
    it = channels.emplace(std::string(name), std::move(channel)).first;
  }
  Channel* channel = it->second.get();
  const Subscription added = {session, channel, channel->subscriptions.size(), changes_at_};
  channel->subscriptions.push_back(&own.emplace(channel->name, added).first->second);
  if (!session->identity.by_sentinel_port()) node_->Add(kind, name);
  session->usage.standing_bytes.Add(name.size() + kSubscriptionBytes);
  Publish(session, client->second);
}

void PubSub::Remove(ChannelKind kind, const Subscription& subscription) {
  Channels* const channels = &ChannelsFor(*subscription.session, kind);
  Channel* channel = subscription.channel;
  std::vector<Subscription*>& all = channel->subscriptions;
  all[subscription.position] = all.back();
  all[subscription.position]->position = subscription.position;
  all.pop_back();
  if (all.empty()) channels->erase(channels->find(channel->name));
}

void PubSub::Unsubscribe(Session* session, ChannelKind kind, std::string_view name) {
  const auto client = clients_.find(session);
  if (client == clients_.end()) return;
  OfClient& own = client->second[IndexOf(kind)];
  const auto found = own.find(name);
  if (found == own.end()) return;
  // Its key is the name within the channel, which may go.
  auto node = own.extract(found);
  session->usage.standing_bytes.Add(-(name.size() + kSubscriptionBytes));
  if (!session->identity.by_sentinel_port()) node_->Remove(kind, name);
  node.mapped().has_ended = true;
  if (changes_at_ == 0) {
    Remove(kind, node.mapped());
  } else {
    endings_.push_back({changes_at_, kind, std::move(node)});
  }
  Publish(session, client->second);
  if (session->listening.subscriptions() > 0) return;
  clients_.erase(client);
  interest_->AddMessages(-1);
}

std::vector<std::string> PubSub::ChannelsOf(const Session* session, ChannelKind kind) const {
  std::vector<std::string> names;
  const auto client = clients_.find(session);
  if (client == clients_.end()) return names;
  for (const auto& [name, subscription] : client->second[IndexOf(kind)]) names.emplace_back(name);
  return names;
}

std::vector<Session*> PubSub::SubscribersWithout(const MayListen& may_listen) const {
  std::vector<Session*> found;
  for (const auto& [session, client] : clients_) {
    bool may = true;
    for (size_t kind = 0; kind < kChannelKinds; ++kind) {
      for (const auto& [name, subscription] : client[kind]) {
        may = may && may_listen(*session, static_cast<ChannelKind>(kind), name);
      }
    }
    if (!may) found.push_back(const_cast<Session*>(session));
  }
  return found;
}

void PubSub::Forget(Session* session) {
  std::erase_if(endings_, [&](const Ending& ending) {
    if (ending.node.mapped().session != session) return false;
    Remove(ending.kind, ending.node.mapped());
    return true;
  });
  for (ChannelKind kind : {ChannelKind::kPlain, ChannelKind::kPattern, ChannelKind::kShard}) {
    for (const std::string& name : ChannelsOf(session, kind)) Unsubscribe(session, kind, name);
  }
}

size_t PubSub::DropShardChannels(const std::function<bool(std::string_view channel)>& has_moved) {
  std::vector<std::pair<Session*, std::string>> dropped;
  for (const auto& [name, channel] : channels_[IndexOf(ChannelKind::kShard)]) {
    if (!has_moved(name)) continue;
    for (const Subscription* each : channel->subscriptions) {
      if (!each->has_ended) dropped.emplace_back(each->session, name);
    }
  }
  size_t bytes = 0;
  for (const auto& [session, name] : dropped) {
    Unsubscribe(session, ChannelKind::kShard, name);
    const auto push = std::make_shared<std::string>();
    resp::Writer writer(push.get(), session->protocol);
    writer.Push(3);
    writer.Bulk("sunsubscribe");
    writer.Bulk(name);
    writer.Integer(session->listening.shard_channels);
    bytes += Push(session, engine::Origin(), push);
  }
  return bytes;
}

size_t PubSub::Push(Session* session, const engine::Origin& origin,
                    const std::shared_ptr<const std::string>& bytes) {
  // It has missed something: what would come now must not look as if it had not.
  if (session->cut_off || session->is_closing()) return 0;
  push_(session, origin, bytes);
  // Here and not when it is sent: a turn may bring any number of messages.
  const uint64_t most = settings_->client_output_buffer_limit.pubsub.hard_bytes;
  if (most > 0 && session->replies.reply_bytes() > most) session->cut_off = true;
  return bytes->size();
}

size_t PubSub::SendTo(const Channel& channel, const Event& event,
                      std::initializer_list<std::string_view> parts) {
  std::shared_ptr<const std::string> resp2, resp3;
  size_t bytes = 0;
  for (const Subscription* subscription : channel.subscriptions) {
    if (subscription->from_report > reached_report_) continue;
    Session* const session = subscription->session;
    std::shared_ptr<const std::string>& encoded = session->protocol == 3 ? resp3 : resp2;
    if (encoded == nullptr) encoded = Encode(session->protocol, parts);
    bytes += Push(session, event.origin, encoded);
  }
  return bytes;
}

size_t PubSub::Handle(const Event& event) {
  if (clients_.empty() && endings_.empty()) return 0;
  if (event.kind == EventKind::kLost) {
    CloseAll();
    return 0;
  }
  if (event.kind == EventKind::kSentinel) {
    return Deliver(channels_, event) + Deliver(sentinel_channels_, event);
  }
  const bool is_message =
      event.kind == EventKind::kMessage || event.kind == EventKind::kShardMessage;
  return is_message ? Deliver(channels_, event) : 0;
}

size_t PubSub::Deliver(const std::array<Channels, kChannelKinds>& all, const Event& event) {
  const bool shard = event.kind == EventKind::kShardMessage;
  const std::string_view name = event.key;
  size_t bytes = 0;
  const Channels& channels = all[IndexOf(shard ? ChannelKind::kShard : ChannelKind::kPlain)];
  if (const auto it = channels.find(name); it != channels.end()) {
    bytes += SendTo(*it->second, event, {shard ? "smessage" : "message", name, event.message});
  }
  if (shard) return bytes;
  for (const auto& [pattern, channel] : all[IndexOf(ChannelKind::kPattern)]) {
    if (!GlobMatch(pattern, name)) continue;
    bytes += SendTo(*channel, event, {"pmessage", pattern, name, event.message});
  }
  return bytes;
}

// Their clients must know that messages are missing.
void PubSub::CloseAll() {
  for (const auto& [session, client] : clients_) {
    Session* closed = const_cast<Session*>(session);
    closed->Dismiss("this node has missed messages of the connection's subscriptions");
    mark_dirty_(closed);
  }
}

}  // namespace metastore::server
