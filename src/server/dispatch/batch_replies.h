// BatchReplies: splits the replica's reply to a batch among the sessions whose commands were in it.
// io role.
#pragma once

#include <string>
#include <string_view>

#include "resp/refusal.h"
#include "server/dispatch/batches.h"
#include "server/dispatch/executor.h"
#include "server/dispatch/presence_reporter.h"
#include "server/dispatch/slot_router.h"
#include "server/dispatch/waits.h"
#include "server/session/loop_sessions.h"

namespace metastore::server {

class Reads;

class BatchReplies {
 public:
  // The pointers outlive the object.
  BatchReplies(replica::Replica* replica, LoopSessions* sessions, Batches* batches,
               PresenceReporter* presence, Waits* waits, Executor* executor, Reads* reads,
               SlotRouter* router)
      : replica_(replica),
        sessions_(sessions),
        batches_(batches),
        presence_(presence),
        waits_(waits),
        executor_(executor),
        reads_(reads),
        router_(router) {}

  void Handle(replica::BatchReply& reply, int64_t now_ns);
  // A Batches::Refuse.
  void GiveUp(Batches::Target target, const resp::Refusal& refusal);

 private:
  void HandleApplied(Batches::Batch& batch, replica::BatchReply& reply, int64_t elapsed_ns);
  void HandleFailed(Batches::Batch& batch, const replica::BatchReply& reply,
                    const resp::Refusal& failure, int64_t elapsed_ns);
  // Passes on a read that apply has deferred. `item` is what the log had of it.
  void Defer(Batches::Target* target, std::string_view item,
             std::shared_ptr<const engine::View> view);
  // For a command that has not run.
  void Refuse(Batches::Target& target, const replica::BatchReply& batch, std::string_view error,
              resp::Cause cause);
  // `cause` decides about the session's later writes. `whole` is null, or a string that consists of
  // `reply` and may be moved from.
  void Answer(Batches::Target& target, const replica::BatchReply& batch, std::string_view reply,
              resp::Cause cause, std::string* whole = nullptr);
  void Fill(Batches::Target& target, const replica::BatchReply& batch, std::string_view reply,
            std::string* whole);

  replica::Replica* const replica_;
  LoopSessions* const sessions_;
  Batches* const batches_;
  PresenceReporter* const presence_;
  Waits* const waits_;
  Executor* const executor_;
  Reads* const reads_;
  SlotRouter* const router_;
};

}  // namespace metastore::server
