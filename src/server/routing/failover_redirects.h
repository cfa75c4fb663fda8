// FailoverRedirects: makes two cluster clients renew their subscriptions after a member has failed.
// Each waits for something that Redis Cluster always does then, and that a single group does not:
//
//   redis-rs  sends the failed node's commands to any other, until it gets MOVED.
//   fred      waits for a new connection, which `cluster-slots even` never makes it open.
//
// A plain client would fail on either cue, so both are recognized by their handshakes
// (server/session/quirks.h). Owning loop only.
#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "server/node/server.h"
#include "server/node/topology.h"
#include "server/routing/known_slots.h"
#include "server/session/session.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

class FailoverRedirects {
 public:
  // The pointers outlive the object.
  FailoverRedirects(Server* server, const KnownSlots* slots, const TurnClock* turn)
      : server_(server), slots_(slots), turn_(turn) {}

  // For each command that is offered. The error is a redirect.
  Status Check(Session* session, const Command& command, commands::Args args) {
    if (session->usage.commands >= kMaxHandshake && clients_.empty()) return Status::Ok();
    return CheckClient(session, command, args);
  }
  void EndOfTurn();
  void Close(const Session& session) { clients_.erase(&session); }

 private:
  static constexpr uint64_t kMaxHandshake = 6;  // commands

  enum class Cue : uint8_t { kUnknown, kRedirect, kNewConnection };
  struct Client {
    Session* session = nullptr;
    Cue cue = Cue::kUnknown;
    std::string handshake;   // the names of its commands, until the library is known
    uint64_t epoch = 0;      // of the last slots that it can be assumed to know
    int64_t strayed_ns = 0;  // when it first used another node's key without a redirect
    bool has_used_keys = false;
  };

  Status CheckClient(Session* session, const Command& command, commands::Args args);
  void Recognize(Session* session, const Command& command);
  void Refresh();

  Server* const server_;
  const KnownSlots* const slots_;
  const TurnClock* const turn_;
  std::unordered_map<const Session*, Client> clients_;
  ClusterView view_;
  ClusterView before_failure_;
  int64_t stale_at_ns_ = 0;
  uint64_t failure_epoch_ = 0;  // in which the last member that is still down has failed, or 0
};

}  // namespace metastore::server
