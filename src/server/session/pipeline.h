// Pipeline: the commands of one client that have arrived and are not taken yet, and what the node
// remembers in order to decide whether they may still run (server/dispatch/late_writes.h).
// Owning loop only.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/published.h"

namespace metastore::server {

// Why the Dispatcher has not taken a client's next command. Each needs a row in tests/crossing.
enum class WaitsFor : uint8_t {
  kNothing,
  kReads,
  kLog,
  kPause,
  kReplies,
  kUsers,
  kSpace,
  kRoomInLog,
  kSettings,
  kSlots,
  kIntake,
  kResumption,
  kRace
};

// Set by HeldReplies: nothing is sent to the client, and with kAll no command is taken either.
enum class Hold : uint8_t { kNone, kOutput, kAll };

// For the rest of a pipeline of which a part has taken effect. Libraries and programs answer
// CLUSTERDOWN, LOADING, TRYAGAIN and a closed connection by repeating the whole pipeline, so this
// has the one prefix after which they must not.
inline std::string PartialPipelineError(std::string_view cause) {
  return "UNKNOWNOUTCOME " + std::string(cause) +
         "; earlier commands of the pipeline may have been applied, but this one was not applied";
}

struct Pipeline {
  // Libraries repeat a whole pipeline after some errors, so its later writes must not run.
  void RefuseWritesAfter(std::string_view reply) {
    if (!refusal.empty()) return;
    if (reply.starts_with("-CLUSTERDOWN ") || reply.starts_with("-UNKNOWNOUTCOME ")) {
      refusal =
          "CLUSTERDOWN an earlier command of the pipeline failed; the command was not applied";
    } else if (reply.starts_with("-TRYAGAIN ")) {
      refusal = "TRYAGAIN an earlier command of the pipeline failed; the command was not applied";
    }
  }

  WaitsFor waits_for = WaitsFor::kNothing;
  Hold hold = Hold::kNone;
  bool input_is_drained = false;   // nothing has arrived after the command that is offered
  bool has_written = false;        // ever
  bool had_replies = false;        // when its write began to wait
  bool in_write_pipeline = false;  // more input follows a write that was taken
  // A write has or may have been applied since the client last had all its replies.
  bool has_effect = false;
  int64_t waits_since_ns = 0;                // 0: no command waits for this node
  Published<uint64_t> absences{UINT64_MAX};  // that this node had had when the client connected
  uint64_t caught_up_bytes_in = 0;  // the node has caught up with the log since it had read these
  // Unless it is empty, the error for all writes that have arrived. The connection clears it.
  std::string_view refusal;
  std::string_view dismissal;  // the cause that Session::Dismiss was given, if any
};

}  // namespace metastore::server
