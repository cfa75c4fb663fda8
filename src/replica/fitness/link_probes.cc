#include "replica/fitness/link_probes.h"

#include <algorithm>
#include <numeric>
#include <string>

#include "base/text/encodings.h"
#include "raft/membership.h"
#include "replica/peer.pb.h"

namespace metastore::replica {
namespace {

using wire::Channel;

constexpr int64_t kSecondNs = 1'000'000'000;
// The intervals are random, or probes could stay in step with the periods of a CPU limit.
constexpr int64_t kLeastIntervalNs = 100'000'000;
constexpr uint64_t kIntervalSpreadNs = 200'000'000;
// Some probes fill a jumbo frame, which reveals a wrong MTU. They use the snapshot channel, because
// a lost one stalls its connection, and small writes may still pass on the others.
constexpr size_t kPaddingBytes = 9000;
constexpr int64_t kPaddingIntervalNs = 5 * kSecondNs;
// Bounds all times that a peer reports, so that sums of them cannot overflow.
constexpr int64_t kMaxDelayNs = 100'000 * kSecondNs;
constexpr size_t kMaxReportedZoneBytes = 128;
// A member that does not probe yet still sends one report per second.
constexpr int64_t kStallsWithoutProbes = 3;

int64_t Bounded(int64_t ns) { return std::clamp<int64_t>(ns, 0, kMaxDelayNs); }

Fitness FitnessIn(const peer::Probe& probe) {
  Fitness fitness = {
      .condition = static_cast<Condition>(
          std::min(probe.condition(), static_cast<uint32_t>(Condition::kFit))),
      .working_links = probe.working_links(),
      .placement = {probe.priority(), PrintableAscii(probe.zone(), kMaxReportedZoneBytes)},
      .applied_index = probe.applied_index(),
      .patience_ns = Bounded(probe.patience_ns()),
      .state_health = static_cast<StateHealth>(
          std::min(probe.state_health(), static_cast<uint32_t>(StateHealth::kMissing)))};
  for (int i = 0; i < std::min<int>(kResources, probe.delays_ns_size()); ++i) {
    fitness.delays_ns[static_cast<size_t>(i)] = Bounded(probe.delays_ns(i));
  }
  return fitness;
}

void AddFitness(const Fitness& fitness, peer::Probe* probe) {
  probe->set_condition(static_cast<uint32_t>(fitness.condition));
  probe->set_working_links(fitness.working_links);
  probe->set_priority(fitness.placement.priority);
  if (!fitness.placement.zone.empty()) probe->set_zone(fitness.placement.zone);
  probe->set_applied_index(fitness.applied_index);
  probe->mutable_delays_ns()->Add(fitness.delays_ns.begin(), fitness.delays_ns.end());
  probe->set_patience_ns(fitness.patience_ns);
  probe->set_state_health(static_cast<uint32_t>(fitness.state_health));
}

}  // namespace

void Lateness::Add(int64_t transit_ns, int64_t now_ns) {
  if (count_ == 0 || now_ns - began_ns_ >= kSecondNs) {
    if (count_ > 0) seconds_ns_[seconds_++ % seconds_ns_.size()] = sum_ns_ / count_ - least_ns_;
    began_ns_ = now_ns;
    first_transit_ns_ = transit_ns;
    sum_ns_ = least_ns_ = count_ = 0;
  }
  const int64_t ns = std::clamp(transit_ns - first_transit_ns_, -kSecondNs, kSecondNs);
  sum_ns_ += ns;
  least_ns_ = std::min(least_ns_, ns);
  ++count_;
}

Delay Lateness::Get() const {
  auto sorted = seconds_ns_;
  std::ranges::sort(sorted);
  const auto mean_of_best = [&sorted](int64_t count) {
    return std::accumulate(sorted.begin(), sorted.begin() + count, int64_t{0}) / count;
  };
  return {mean_of_best(std::ssize(sorted) - 2), mean_of_best(std::ssize(sorted))};
}

void LinkProbes::SendDue(const Fitness& own, int64_t now_ns) {
  if (now_ns < next_ns()) return;
  for (size_t channel = 0; channel < due_ns_.size(); ++channel) {
    if (now_ns < due_ns_[channel] && !is_together_) continue;
    due_ns_[channel] =
        now_ns + kLeastIntervalNs + static_cast<int64_t>(random_.Uniform(kIntervalSpreadNs));
    for (const auto& [id, peer] : peers_) Send(id, static_cast<Channel>(channel), own, now_ns);
  }
  if (is_together_) due_ns_.fill(due_ns_[0]);
}

void LinkProbes::Send(raft::NodeId to, Channel channel, const Fitness& own, int64_t now_ns) {
  // Frames that are already queued serve as well as a probe.
  if (channel != Channel::kRaft && !transport_->HasCapacity(to, channel, SIZE_MAX / 2)) return;
  Peer& peer = peers_.at(to);
  peer::Probe probe;
  probe.set_channel(static_cast<uint32_t>(channel));
  probe.set_sent_ns(now_ns);
  if (channel == Channel::kRaft) {
    const Delay lateness = peer.lateness_in.Get();
    probe.set_stalled(peer.stalled_in);
    probe.set_low_lateness_ns(lateness.low_ns);
    probe.set_high_lateness_ns(lateness.high_ns);
    AddFitness(own, &probe);
  }
  if (channel == Channel::kSnapshot && now_ns >= peer.pad_at_ns) {
    peer.pad_at_ns = now_ns + kPaddingIntervalNs;
    probe.set_padding(std::string(kPaddingBytes, '\0'));
  }
  transport_->Send(to, channel, wire::MakeFrame(wire::FrameType::kProbe, probe));
}

void LinkProbes::OnLinkUp(raft::NodeId peer, Channel channel) {
  due_ns_[static_cast<size_t>(channel)] = 0;
  // A connection that replaces a stalled one must not pass for working because of small probes.
  if (const auto found = peers_.find(peer); found != peers_.end()) found->second.pad_at_ns = 0;
}

void LinkProbes::OnDisconnected(raft::NodeId peer) {
  if (const auto found = peers_.find(peer); found != peers_.end()) found->second.reported_ns = 0;
}

bool LinkProbes::OnProbe(raft::NodeId from, std::string_view body, raft::NodeId leader,
                         int64_t now_ns) {
  peer::Probe probe;
  if (!probe.ParseFromArray(body.data(), static_cast<int>(body.size()))) return false;
  if (probe.sent_ns() < 0 || probe.sent_ns() > INT64_MAX / 4) return false;
  const auto found = peers_.find(from);
  if (found == peers_.end() || probe.channel() >= due_ns_.size()) return true;
  Peer& peer = found->second;
  peer.probed_ns = now_ns;
  const auto channel = static_cast<Channel>(probe.channel());
  if (channel == Channel::kRaft) {
    peer.reported_ns = now_ns;
    peer.fitness = FitnessIn(probe);
    peer.stalled_out = probe.stalled() & kAllChannels;
    peer.lateness_out = {Bounded(probe.low_lateness_ns()), Bounded(probe.high_lateness_ns())};
    return true;
  }
  // Waiting behind entries or batches would make whichever member leads look slow.
  const bool carries_load = (channel == Channel::kAppend && leader == from) ||
                            (channel == Channel::kForward && leader == self_);
  if (!carries_load && probe.padding().empty()) {
    peer.lateness_in.Add(now_ns - probe.sent_ns(), now_ns);
  }
  return true;
}

Links LinkProbes::Judge(const raft::Membership& membership, int64_t stall_ns, int64_t now_ns) {
  std::erase_if(peers_, [&](const auto& peer) { return !raft::IsMember(membership, peer.first); });
  const auto is_within = [now_ns](int64_t at_ns, int64_t ns) {
    return at_ns != 0 && now_ns - at_ns < ns;
  };
  Links links;
  for (const raft::NodeId id : raft::Members(membership)) {
    if (id == self_) continue;
    Peer& peer = peers_[id];
    LinkState& link = links[id];
    const int64_t contact_ns = transport_->LastContactNs(id);
    link.silent_ns = now_ns - contact_ns;
    if (contact_ns - peer.probed_ns > stall_ns) {
      // A joining member sends no probes until it knows the membership. Its connections are assumed
      // to work as long as it is heard.
      if (is_within(contact_ns, kStallsWithoutProbes * stall_ns)) link.stalled_in = 0;
      peer.stalled_in = link.stalled_in;
      link.is_unprobed = true;
      continue;
    }
    for (int i = 0; i < wire::kChannels; ++i) {
      const auto channel = static_cast<Channel>(i);
      if (is_within(transport_->LastArrivalNs(id, channel), stall_ns)) {
        link.stalled_in &= ~BitOf(channel);
      }
    }
    peer.stalled_in = link.stalled_in;
    const Delay in = peer.lateness_in.Get();
    link.lateness = {in.low_ns + peer.lateness_out.low_ns, in.high_ns + peer.lateness_out.high_ns};
    link.stalled_out = peer.stalled_out;
    if (is_within(peer.reported_ns, stall_ns)) link.fitness = peer.fitness;
  }
  return links;
}

}  // namespace metastore::replica
