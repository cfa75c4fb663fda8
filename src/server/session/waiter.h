// Waiter: a client in a blocking command, and the states that its wait passes through. Waits
// (server/dispatch/waits.h) drives the transitions. Owning loop only.
//
//   replicated:  Unqueued -> Joining -> Queued -> Leaving -> Unqueued
//   repeated:    Untried -> Queued, in a resting wait, or else -> Joining
//   local:       Trying <-> Watching
//   WAIT:        CopiesWait
//
// A try is one run of the command, in the log or on a View. A replicated wait becomes a local one
// if the queues refuse it; the reverse never happens.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "commands/blocking.h"
#include "commands/core/command_table.h"
#include "server/session/copies.h"
#include "server/session/reply_queue.h"
#include "types/core/lookups.h"

namespace metastore::server {

class Session;

namespace waiting {

// Pops and XREADGROUP wait in the replicated queues (server/dispatch/queued_waits.h), where the
// write that brings an element serves them.
struct Untried {};   // It has not run yet, and so cannot time out.
struct Unqueued {};  // The next try will ask for a place.
struct Joining {     // That try is in flight.
  uint64_t id = 0;
  // The events of a commit come before its replies, so a wait can end before its try does.
  std::optional<std::string> early_reply = {};
};
struct Queued {
  uint64_t id = 0;
};
struct Leaving {  // Until its cancellation is applied, a write can still serve it.
  uint64_t id = 0;
  uint64_t cancellation = 0;  // the serial number
};

// XREAD, LOCK ACQUIRE and commands that the queues refuse try again after a key event (blocked.h).
struct Trying {
  bool stale = false;  // A key has changed since the try began.
};
struct Watching {};

// The client is gone. Its last try is in flight and still takes effect.
struct Orphaned {};

using State = std::variant<Trying, Watching, Untried, Unqueued, Joining, Queued, Leaving,
                           CopiesWait, Orphaned>;

}  // namespace waiting

struct Waiter {
  // With kInputEnded there is no reply: the connection is closed.
  // kCutOff and kClosing are for a client that is dismissed (Waits::EndDismissed).
  enum class End : uint8_t { kNone, kTimeout, kError, kCutOff, kClosing, kInputEnded };

  template <class... States>
  bool Is() const {
    return (std::holds_alternative<States>(state) || ...);
  }
  bool in_flight() const { return Is<waiting::Trying, waiting::Joining, waiting::Orphaned>(); }
  bool is_local() const { return Is<waiting::Trying, waiting::Watching>(); }
  // 0: it is in no replicated queue, nor on its way there.
  uint64_t wait_id() const {
    if (const auto* joining = std::get_if<waiting::Joining>(&state)) return joining->id;
    if (const auto* queued = std::get_if<waiting::Queued>(&state)) return queued->id;
    return Is<waiting::Leaving>() ? std::get<waiting::Leaving>(state).id : 0;
  }
  bool for_lock() const { return blocking != nullptr && blocking->lock != nullptr; }
  std::string_view lock_owner() const { return args[blocking->lock->owner_at]; }

  waiting::State state;
  End end = End::kNone;  // takes effect once the command certainly has none

  Session* session = nullptr;  // the owner
  const Command* command = nullptr;
  const commands::Blocking* blocking = nullptr;  // null for WAIT, which has no keys and no tries
  int db = 0;
  ReplySlot slot;
  std::vector<std::string> args;             // as the client sent them
  std::map<size_t, std::string> other_args;  // for later tries, by position
  std::vector<std::string> keys;
  // See machine/presence/variations.h. The shape is empty unless the state machine knows shapes.
  std::string shape;
  std::string variation;
  std::string joined_variation;  // with which its wait entered the queues
  uint64_t bytes = 0;            // approximate memory use
  bool track = false;            // for a client-side cache
  int64_t ran_ns = 0;            // all tries together
  types::LookupCounts lookups;   // of the last try
  uint64_t number = 0;           // in order of arrival
  int64_t deadline_ns = 0;       // boot time; 0: none
  std::string timeout_reply;
};

}  // namespace metastore::server
