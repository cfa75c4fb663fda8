// LinkProbes: finds out which connections to the other members deliver, and how late.
//
// Every member sends small probes on all of its connections, so a connection on which nothing
// arrives is stalled and not merely idle. One that is busy with a backlog still delivers bytes, and
// counts as working. The receiver measures, and reports the result to the sender. Raft role.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "base/random.h"
#include "replica/fitness/fitness.h"
#include "replica/peers/transport.h"

namespace metastore::replica {

// By how much the messages of a second take longer than the fastest of them. That leaves out the
// distance and the difference between the clocks, and keeps lost packets and waits for a processor.
class Lateness {
 public:
  // `transit_ns` is the receiver's clock minus the sender's.
  void Add(int64_t transit_ns, int64_t now_ns);
  // The mean of the last seconds. The low estimate omits the worst two, which one pause can cause.
  Delay Get() const;

 private:
  std::array<int64_t, 8> seconds_ns_ = {};
  size_t seconds_ = 0;
  int64_t began_ns_ = 0;
  int64_t first_transit_ns_ = 0;  // the other figures are relative to it
  int64_t sum_ns_ = 0;
  int64_t least_ns_ = 0;
  int64_t count_ = 0;
};

constexpr uint32_t BitOf(wire::Channel channel) { return 1U << static_cast<uint32_t>(channel); }
inline constexpr uint32_t kAllChannels = (1U << wire::kChannels) - 1;

// All connections between this node and one peer.
struct LinkState {
  bool works() const { return (stalled_in | stalled_out) == 0; }
  // Whether all that a leader and its follower need works, if this node is the leader.
  bool lets_lead() const {
    using enum wire::Channel;
    return (stalled_in & (BitOf(kRaft) | BitOf(kForward))) == 0 &&
           (stalled_out & (BitOf(kRaft) | BitOf(kAppend))) == 0;
  }
  // The part of that which carries entries and their acknowledgements.
  bool lets_commit() const {
    using enum wire::Channel;
    return (stalled_in & BitOf(kRaft)) == 0 && (stalled_out & BitOf(kAppend)) == 0;
  }
  bool is_silent() const { return stalled_in == kAllChannels; }

  uint32_t stalled_in = kAllChannels;  // the channels from the peer that deliver nothing
  uint32_t stalled_out = 0;            // those to the peer, as it reports
  Delay lateness = {};                 // of both directions together
  bool is_unprobed = false;            // it is heard, but sends no probes yet
  // Nothing if its reports do not arrive.
  std::optional<Fitness> fitness = std::nullopt;
  int64_t silent_ns = 0;  // since its last message
};
using Links = std::map<raft::NodeId, LinkState>;

class LinkProbes {
 public:
  LinkProbes(raft::NodeId self, Transport* transport, uint64_t seed)
      : self_(self), transport_(transport), random_(seed) {}

  // Sends the probes that are due. Those on the Raft channel carry `own`.
  void SendDue(const Fitness& own, int64_t now_ns);
  // An idle node probes all channels at the same time, so that both ends wake less often.
  void set_together(bool is_together) { is_together_ = is_together; }
  int64_t next_ns() const { return *std::ranges::min_element(due_ns_); }
  // Makes the channel's next probes due at once.
  void OnLinkUp(raft::NodeId peer, wire::Channel channel);
  // The peer may have died, so its last report no longer counts.
  void OnDisconnected(raft::NodeId peer);
  // False: the probe is malformed.
  bool OnProbe(raft::NodeId from, std::string_view body, raft::NodeId leader, int64_t now_ns);
  // The links to all other members. A connection is stalled after `stall_ns` without a byte.
  Links Judge(const raft::Membership& membership, int64_t stall_ns, int64_t now_ns);

 private:
  struct Peer {
    int64_t probed_ns = 0;    // when its last probe arrived
    int64_t reported_ns = 0;  // and its last one on the Raft channel
    Fitness fitness;
    uint32_t stalled_in = 0;
    uint32_t stalled_out = 0;
    Lateness lateness_in;
    Delay lateness_out;
    int64_t pad_at_ns = 0;
  };

  void Send(raft::NodeId to, wire::Channel channel, const Fitness& own, int64_t now_ns);

  const raft::NodeId self_;
  Transport* const transport_;
  Random random_;
  std::array<int64_t, wire::kChannels> due_ns_ = {};
  bool is_together_ = false;
  std::map<raft::NodeId, Peer> peers_;  // the members as of the last Judge
};

}  // namespace metastore::replica
