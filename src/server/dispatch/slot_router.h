// SlotRouter: decides whether a command that arrives is taken, redirected, or has to wait for the
// end of a slot move. A command that waits stays in its connection's input, so that it keeps its
// place and costs no memory here. Owning loop only.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

#include "commands/slots/script_slots.h"
#include "server/dispatch/batches.h"
#include "server/dispatch/held_commands.h"
#include "server/node/server.h"
#include "server/pubsub/pubsub.h"
#include "server/routing/catch_up.h"
#include "server/routing/failover_redirects.h"
#include "server/routing/known_slots.h"
#include "server/session/event_listener.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

class SlotRouter : public EventListener {
 public:
  // The pointers outlive the object.
  SlotRouter(Server* server, const Settings* settings, const TurnClock* turn, Batches* batches,
             PubSub* pubsub, std::function<uint64_t()> request_read);

  const KnownSlots& slots() const { return slots_; }
  // False for a node without `cluster-enabled` that has never seen `cluster-strict`.
  bool active() const { return active_; }

  // The error for the client, or Code::kBusy: offer the command again when Stalls is false.
  Status Route(Session* session, const Command& command, commands::Args args);
  bool Stalls(const Session& session) const;
  // For each command that is taken.
  void CountViolation(const Session& session, const Command& command, commands::Args args);
  // For a command that apply has held. `item` is its reply.
  void Hold(Batches::Target&& target, std::string_view item, int64_t since_ns);
  bool holds_commands() const { return !held_.empty(); }
  void Close(const Session& session);

  void Refresh();
  void EndOfTurn();
  int64_t next_deadline_ns() const;
  void Handle(const replica::ReadPermission& permission);
  size_t Handle(const engine::Event& event) override;

 private:
  // Of the command that a session offers.
  struct Stall {
    uint64_t changes = 0;   // as of its last offer
    uint64_t catch_up = 0;  // the request that it has joined, if any
    uint64_t bytes_in = 0;  // of the session at that time
    int64_t deadline_ns = INT64_MAX;
  };

  Status Decide(Session* session, const Command& command, commands::Args args);
  bool UsesData(const Session& session, const Command& command, commands::Args args) const;
  bool HasCaughtUp(Session* session);
  Status AwaitDecision(const Session& session);
  int64_t TimeoutFromNow() const;

  Server* const server_;
  const Settings* const settings_;
  const TurnClock* const turn_;
  Batches* const batches_;
  PubSub* const pubsub_;
  commands::StrictViolations& violations_;
  KnownSlots slots_;
  CatchUp catch_up_;
  HeldCommands held_;
  FailoverRedirects redirects_{server_, &slots_, turn_};
  std::unordered_map<const Session*, Stall> stalled_;
  // They have waited in vain since the slots last changed, and do not wait again. Otherwise each
  // command of a pipeline would delay those for other slots by a whole timeout.
  std::unordered_set<const Session*> timed_out_;
  uint64_t changes_ = 0;  // after each, the stalled commands are offered again
  uint64_t seen_version_ = 0;
  bool active_ = false;
};

}  // namespace metastore::server
