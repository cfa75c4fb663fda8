// Intake: tells the I/O loops whether this node takes its clients' writes now. A write that waits
// in its connection can still be withdrawn, unlike one in a log. README.md in this folder has the
// rules. The raft role publishes, and any thread reads.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>

namespace metastore::replica {

enum class HandoverPhase : uint8_t {
  kNone,
  kDraining,  // only pipelines that have begun to write may continue
  kHolding,   // no write is taken, and no blocked client is served
};

struct Intake {
  struct Loop {
    std::function<void()> wake;
    // The phase in which the loop has sent the replies to all writes that it took.
    std::atomic<HandoverPhase> idle_in{HandoverPhase::kNone};
  };

  void WakeLoops() const {
    for (const Loop& loop : loops) loop.wake();
  }

  std::deque<Loop> loops;  // complete before the replica starts
  // A time and not a flag, because after a pause a loop may run before the raft role does.
  std::atomic<int64_t> open_until_ns{INT64_MAX};
  std::atomic<bool> is_resuming{false};  // from a pause, so news of an absence may be unread
  // The log has stood still for a second, and this node has few commands. Threads that poll may
  // then sleep longer. The loops are woken when it ends.
  std::atomic<bool> is_idle{false};
  std::atomic<HandoverPhase> handover{HandoverPhase::kNone};
  std::atomic<uint64_t> absences{0};             // how often this run of the node has been away
  std::atomic<int64_t> cut_off_ns{0};            // when it last had no majority to work with
  std::atomic<int64_t> catching_up_ns{0};        // when it last lagged behind one, after an absence
  std::atomic<int64_t> timed_out_ns{INT64_MIN};  // writes that have waited since then fail
  std::atomic<uint64_t> timeouts{0};             // of such writes; the loops count them
  // A larger request must not enter the log, because some member could not receive it.
  std::atomic<uint64_t> max_request_bytes{UINT64_MAX};
  // Here or on a majority (NearFloorBytes in replica/roles/disk_room.h).
  std::atomic<bool> disk_is_near_floor{false};
  // This node leads a cluster without any other voter or learner.
  std::atomic<bool> is_alone{false};
  // Something on this node passes on the messages that apply publishes.
  std::atomic<bool> messages_are_recorded{false};
};

}  // namespace metastore::replica
