// BatchReplies: splits the replica's reply to a batch among the sessions whose commands were in it,
// and records those commands in the statistics and the command logs. io role.
#pragma once

#include <string>
#include <string_view>

#include "server/dispatch/batches.h"
#include "server/dispatch/executor.h"
#include "server/dispatch/presence_reporter.h"
#include "server/dispatch/waits.h"
#include "server/node/server.h"
#include "server/routing/slot_router.h"
#include "server/session/loop_sessions.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

class Reads;

inline constexpr std::string_view kUnknownOutcomeError =
    "UNKNOWNOUTCOME no answer within the request timeout; the command may have been applied or may "
    "still be";

class BatchReplies {
 public:
  // The pointers outlive the object.
  BatchReplies(Server* server, const TurnClock* turn, LoopSessions* sessions, Batches* batches,
               PresenceReporter* presence, Waits* waits, Executor* executor, Reads* reads,
               SlotRouter* router, LoopStats* stats)
      : server_(server),
        turn_(turn),
        sessions_(sessions),
        batches_(batches),
        presence_(presence),
        waits_(waits),
        executor_(executor),
        reads_(reads),
        router_(router),
        stats_(stats) {}

  // The turn must have begun.
  void Handle(replica::BatchReply reply);
  // A Batches::Refuse.
  void GiveUp(Batches::Target target, std::string_view error);

 private:
  // Passes on a read that apply has deferred. `item` is what the log had of it.
  void Defer(Batches::Target* target, std::string_view item,
             std::shared_ptr<const engine::View> view);
  // For a command that has not run.
  void Refuse(Batches::Target& target, const replica::BatchReply& batch, std::string_view error);
  // Counts the commands that ran with an EXEC, by its reply.
  void CountQueued(const Batches::Target& exec, std::string_view reply);
  // `whole` is null, or a string that consists of `reply` and may be moved from.
  void Answer(Batches::Target& target, const replica::BatchReply& batch, std::string_view reply,
              std::string* whole);
  void Fill(Batches::Target& target, const replica::BatchReply& batch, std::string_view reply,
            std::string* whole);

  Server* const server_;
  const TurnClock* const turn_;
  LoopSessions* const sessions_;
  Batches* const batches_;
  PresenceReporter* const presence_;
  Waits* const waits_;
  Executor* const executor_;
  Reads* const reads_;
  SlotRouter* const router_;
  LoopStats* const stats_;
};

}  // namespace metastore::server
