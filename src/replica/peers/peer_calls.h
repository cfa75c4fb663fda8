// PeerCalls: asks every reachable peer one question, outside the log, and collects the answers. It
// needs no quorum. A peer that is slow, dead or too old to know the frame is left out of the
// result.
//
//   frame := ('q' | 'a') call:be64 bytes       a request, or the answer to it
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/mailbox.h"
#include "base/os/thread.h"
#include "raft/types.h"
#include "replica/replica.h"

namespace metastore::replica {

class PeerRouter;  // replica/peers/peer_router.h
class Transport;   // replica/peers/transport.h

class PeerCalls {
 public:
  static constexpr int64_t kTimeoutNs = 1'000'000'000;
  // Of this node's calls in flight, and of the peers' requests that wait for the responder.
  static constexpr size_t kMaxCalls = 1024;
  static constexpr size_t kMaxRequestBytes = 64 << 10;
  // Half of a link's queue, which the answer shares with log entries.
  static constexpr size_t kMaxAnswerBytes = 32 << 20;

  using Answers = std::map<raft::NodeId, std::string>;
  using Done = std::function<void(const Answers&)>;
  using Responder = std::function<std::string(std::string_view request)>;

  struct Options {
    // Differs between runs, so that an answer to an earlier run is not taken for this one's.
    uint64_t first_call = 0;
    std::function<void(std::function<void()>)> post;  // runs work in the raft role; any thread
    std::function<ReplicaInfo()> info;                // names the linked peers
    std::function<int64_t()> round_ns;                // Replica::RoundNs
  };

  // Registers its frames with the router. The pointers outlive the object.
  PeerCalls(Options options, const Clock* clock, Transport* transport, PeerRouter* router);
  ~PeerCalls() { Stop(); }

  // --- main thread -----------------------------------------------------------------------------
  // The responder gets a thread of its own, because a long answer must not delay heartbeats.
  void Start(Responder responder);
  void Stop();

  // --- any thread ------------------------------------------------------------------------------
  // `done` is called once, in the raft role, within kTimeoutNs and two rounds. False, and no
  // call of `done`: kMaxCalls are in flight.
  bool Call(std::string request, Done done);

  // --- raft role -------------------------------------------------------------------------------
  void OnTurn(int64_t now_ns);

 private:
  struct OpenCall {
    int64_t deadline_ns = 0;
    std::set<raft::NodeId> awaited;
    Answers answers;
    Done done;
  };
  struct Request {
    raft::NodeId from = raft::kNoNode;
    uint64_t call = 0;
    int64_t deadline_ns = 0;
    std::string bytes;
  };

  // False: the frame is malformed.
  bool OnFrame(raft::NodeId from, std::string_view frame);
  std::set<raft::NodeId> ReachablePeers() const;
  void Send(raft::NodeId to, std::string_view frame);
  void Begin(std::string_view request, Done done);
  int64_t Deadline() const { return clock_->BootNs() + kTimeoutNs + 2 * options_.round_ns(); }
  void Finish(uint64_t call);
  void Respond(const Responder& responder);

  const Options options_;
  const Clock* const clock_;
  Transport* const transport_;
  std::atomic<size_t> calls_in_flight_{0};
  std::atomic<size_t> requests_waiting_{0};
  Mailbox<Request> requests_;
  os::Thread thread_;

  // raft role
  uint64_t next_call_;
  std::map<uint64_t, OpenCall> open_;  // oldest first
};

}  // namespace metastore::replica
