// PubSub: the subscribers among one io loop's clients, and what is sent to them. Messages come from
// the log (engine/core/events.h), so every node delivers them in the same order.
//
// A change of subscriptions counts at once. It also applies to messages at once, unless commands of
// its client are still in the log. Then it applies from the place of its report in the log on, so
// that a pipeline gets the messages that it would get one command at a time. io role.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <initializer_list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/node/subscriptions.h"
#include "server/session/event_listener.h"
#include "server/session/session.h"

namespace metastore::server {

struct Settings;

class PubSub : public EventListener {
 public:
  // How the owner is told that a session is to be closed.
  using MarkDirty = std::function<void(Session*)>;
  // How a session is sent a message that this command caused.
  using PushMessage = std::function<void(Session*, const engine::Origin&,
                                         const std::shared_ptr<const std::string>&)>;
  // The pointers outlive the object; `limits` are looked at whenever something is sent.
  PubSub(Subscriptions* node, engine::Interest* interest, const Settings* settings,
         MarkDirty mark_dirty, PushMessage push);
  ~PubSub() override;

  // Called after each change of a session's subscriptions.
  void set_on_change(std::function<void(Session*)> on_change) { on_change_ = std::move(on_change); }

  // Changes apply to messages from the report of this number on; 0: at once. Numbers only rise.
  void ApplyChangesAt(uint64_t report);
  // The log has reached that report, or it has failed.
  void OnReached(uint64_t report);

  // Nothing when it is subscribed already, or is not.
  void Subscribe(Session* session, ChannelKind kind, std::string_view channel);
  void Unsubscribe(Session* session, ChannelKind kind, std::string_view channel);
  // In the order of their bytes.
  std::vector<std::string> ChannelsOf(const Session* session, ChannelKind kind) const;
  // The client is gone, or said RESET.
  void Forget(Session* session);

  // Unsubscribes all clients from these shard channels, and tells them. Returns the bytes sent.
  size_t DropShardChannels(const std::function<bool(std::string_view channel)>& has_moved);

  // Clients with a subscription for which that is false.
  using MayListen =
      std::function<bool(const Session& session, ChannelKind kind, std::string_view channel)>;
  std::vector<Session*> SubscribersWithout(const MayListen& may_listen) const;

  size_t Handle(const engine::Event& event) override;

 private:
  struct Subscription;
  struct Channel {
    std::string name;
    std::vector<Subscription*> subscriptions;
  };
  struct Subscription {
    Session* session;
    Channel* channel;
    size_t position;  // in channel->subscriptions
    uint64_t from_report;
    bool has_ended = false;
  };
  using Channels = std::map<std::string, std::unique_ptr<Channel>, std::less<>>;
  // By the name within the Channel.
  using OfClient = std::map<std::string_view, Subscription>;
  using Client = std::array<OfClient, kChannelKinds>;

  // A subscription that its client has ended, and that still gets the messages before a report.
  struct Ending {
    uint64_t report;
    ChannelKind kind;
    OfClient::node_type node;
  };

  Channels& ChannelsFor(const Session& session, ChannelKind kind);
  size_t Deliver(const std::array<Channels, kChannelKinds>& all, const engine::Event& event);
  // `parts` of a push, the first one its type.
  size_t SendTo(const Channel& channel, const engine::Event& event,
                std::initializer_list<std::string_view> parts);
  size_t Push(Session* session, const engine::Origin& origin,
              const std::shared_ptr<const std::string>& bytes);
  void Remove(ChannelKind kind, const Subscription& subscription);
  void Publish(Session* session, const Client& client);
  void CloseAll();

  Subscriptions* const node_;
  engine::Interest* const interest_;
  const Settings* const settings_;
  const MarkDirty mark_dirty_;
  const PushMessage push_;
  std::function<void(Session*)> on_change_;
  std::array<Channels, kChannelKinds> channels_;
  // Those of the Sentinel port get only failover events, so no other message is compared with them.
  std::array<Channels, kChannelKinds> sentinel_channels_;
  std::unordered_map<const Session*, Client> clients_;
  std::deque<Ending> endings_;
  uint64_t changes_at_ = 0;
  uint64_t awaited_report_ = 0;  // the last one for which a change waits; 0: none does
  uint64_t reached_report_ = 0;
};

}  // namespace metastore::server
