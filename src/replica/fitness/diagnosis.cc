#include "replica/fitness/diagnosis.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <string_view>

#include "raft/membership.h"
#include "raft/quorum.h"
#include "replica/pace.h"

namespace metastore::replica {
namespace {

using wire::Channel;

constexpr int64_t kMs = 1'000'000;

// A member is slow if a delay exceeds `factor` times the majority's by `slow_ns`. It also fails its
// probes if the delay exceeds four times the majority's by `sick_ns`.
struct Limit {
  int64_t factor;
  int64_t slow_ns;
  int64_t sick_ns;
  std::string_view symptom;
  std::string_view remedy;
};
// Old syncs fail no probe: the disk may have recovered, and no client would come to show that.
constexpr int64_t kStaleSyncsNs = 10'000 * kMs;
// A leader is slow only while it writes, or the last syncs of one burst could depose it.
constexpr int64_t kIdleLeaderNs = 1000 * kMs;
constexpr int64_t kSickFactor = 4;
constexpr std::array<Limit, kResources> kLimits = {{
    {2, 8 * kMs, 20 * kMs, "its messages are late by",
     "Check its CPU limit, other load on its machine, and its network for packet loss."},
    {2, 3 * kMs, 100 * kMs, "a sync of its disk takes", "Check the disk that holds data-dir."},
    // Under overload a leader lags a few times as much as its followers. A member that is behind
    // needs no alarm to fail its probes, because its reads wait.
    {10, 5000 * kMs, INT64_MAX, "it applies committed entries after", ""},
}};

constexpr std::array<std::string_view, wire::kChannels> kChannelUses = {
    "heartbeats", "forwarded writes", "snapshots", "entries"};

// The shortest delay within which a majority of the voters stays.
template <class DelayOf>
int64_t MajorityDelayNs(const raft::Membership& membership, DelayOf delay_ns) {
  const auto inverted = [&](raft::NodeId id) { return ~static_cast<uint64_t>(delay_ns(id)); };
  return static_cast<int64_t>(~raft::QuorumValue(membership, inverted));
}

// How late the links to the best majority are. It is 0 if no majority can be reached.
int64_t LatenessNs(const raft::Membership& membership, const Links& links, raft::NodeId self,
                   int64_t Delay::*estimate) {
  const int64_t ns = MajorityDelayNs(membership, [&](raft::NodeId id) -> int64_t {
    if (id == self) return 0;
    return links.at(id).works() ? links.at(id).lateness.*estimate : INT64_MAX;
  });
  return ns == INT64_MAX ? 0 : ns;
}

void CompareDelays(const raft::Membership& membership, const Links& links, const Vitals& vitals,
                   Diagnosis* result) {
  const std::array<Delay, kResources> own = {{
      {LatenessNs(membership, links, vitals.self, &Delay::low_ns),
       LatenessNs(membership, links, vitals.self, &Delay::high_ns)},
      {vitals.syncs.low_ns, std::max(vitals.syncs.high_ns, vitals.syncing_ns)},
      {vitals.apply_lag_ns, vitals.apply_lag_ns},
  }};
  for (size_t resource = 0; resource < kResources; ++resource) {
    const Limit& limit = kLimits[resource];
    result->delays_ns[resource] = own[resource].high_ns;
    const int64_t usual_ns = MajorityDelayNs(membership, [&](raft::NodeId id) {
      if (id == vitals.self) return own[resource].high_ns;
      const std::optional<Fitness>& fitness = links.at(id).fitness;
      return fitness ? fitness->delays_ns[resource] : vitals.round_ns;
    });
    const bool hangs =
        resource == kSyncs && vitals.syncing_ns - kSickFactor * usual_ns > vitals.hung_ns;
    const int64_t ns = hangs ? vitals.syncing_ns : own[resource].low_ns;
    if (!hangs && ns - limit.factor * usual_ns <= limit.slow_ns) continue;
    const int64_t age_ns = resource == kSyncs && !hangs ? vitals.idle_ns : 0;
    const bool is_sick = age_ns < kStaleSyncsNs && ns - kSickFactor * usual_ns > limit.sick_ns;
    if (!is_sick && age_ns > kIdleLeaderNs && vitals.leader == vitals.self) continue;
    const std::string cause = fmt::format("{} {} ms, against {} ms on a majority", limit.symptom,
                                          ns / kMs, usual_ns / kMs);
    Condition condition = is_sick ? Condition::kSick : Condition::kSlow;
    if (hangs) condition = Condition::kUnable;
    if (condition < result->condition) {
      result->condition = condition;
      result->cause = cause;
    }
    if (hangs || is_sick) {
      result->slow_alarm = {"member_slow",
                            fmt::format("This node is slow: {}. {}", cause, limit.remedy)};
    }
  }
}

// Names one stalled connection for each peer. A peer that is not heard at all is down instead.
std::string DescribeStalls(const Links& links) {
  std::string text;
  for (const auto& [id, link] : links) {
    if (link.works() || link.is_silent()) continue;
    const bool is_outgoing = link.stalled_out > link.stalled_in;
    const uint32_t stalled = is_outgoing ? link.stalled_out : link.stalled_in;
    text += fmt::format(
        "{}{} {} node {}", text.empty() ? "" : ", ",
        stalled == kAllChannels ? "everything" : kChannelUses[std::bit_width(stalled) - 1],
        is_outgoing ? "to" : "from", id);
  }
  return text;
}

// Whether stalled connections keep this node's clients from being served. Other stalls must not
// fail the probes: they may affect all members of a cluster that still works.
bool IsUnserved(const raft::Membership& membership, const Links& links, const Vitals& vitals,
                bool reaches_majority) {
  if (vitals.leader == vitals.self) {
    return !raft::IsQuorum(membership, [&](raft::NodeId id) {
      if (id == vitals.self) return true;
      const LinkState& link = links.at(id);
      return !link.is_silent() && (link.stalled_out & BitOf(Channel::kAppend)) == 0;
    });
  }
  const auto leader = links.find(vitals.leader);
  if (leader == links.end() || leader->second.is_silent()) return false;
  const LinkState& link = leader->second;
  const bool is_own_fault = !link.works() && !reaches_majority && link.fitness &&
                            link.fitness->condition != Condition::kUnable;
  return is_own_fault || (link.stalled_in & BitOf(Channel::kAppend)) != 0 ||
         (link.stalled_out & BitOf(Channel::kForward)) != 0;
}

}  // namespace

Diagnosis Diagnose(const raft::Membership& membership, const Links& links, const Vitals& vitals) {
  Diagnosis result;
  for (const auto& [id, link] : links) {
    if (link.works() && raft::IsVoter(membership, id)) ++result.working_links;
  }
  const bool reaches_majority = raft::IsQuorum(
      membership, [&](raft::NodeId id) { return id == vitals.self || links.at(id).works(); });
  if (!reaches_majority) {
    result.condition = Condition::kUnable;
    result.cause = "its links to a majority do not work";
  } else if (vitals.lacks_storage) {
    // As the leader it therefore resigns, which needs neither a read of its log nor a write.
    result.condition = Condition::kUnable;
    result.cause = "its storage is unavailable";
  } else if (vitals.is_damaged) {
    // It is not unable, because it may have the only log that can win an election.
    result.condition = Condition::kDiskFull;
    result.cause = "one of its files is damaged";
  } else if (vitals.is_disk_full) {
    result.condition = Condition::kDiskFull;
    result.cause = "its free disk space is below disk-reserve";
  }
  CompareDelays(membership, links, vitals, &result);
  if (const std::string stalls = DescribeStalls(links); !stalls.empty()) {
    result.link_alarm = {
        "link_stalled",
        fmt::format("Connections between members deliver nothing: {}. Check the MTU, the firewalls "
                    "and the proxies between them.",
                    stalls),
        IsUnserved(membership, links, vitals, reaches_majority)};
  }
  return result;
}

bool IsSickPeer(const LinkState& link, const Diagnosis& own) {
  if (!link.fitness) return !link.is_unprobed || link.is_silent();
  const Fitness& peer = *link.fitness;
  const bool lags =
      peer.condition != Condition::kFit && peer.delays_ns[kApply] > kLimits[kApply].slow_ns;
  // Disks that hang together are no slower than a majority, so their members call themselves fit.
  const bool hangs = peer.delays_ns[kSyncs] > Pace::kMaxSyncNs;
  return peer.condition == Condition::kUnable || peer.condition == Condition::kSick || lags ||
         hangs || peer.working_links < own.working_links;
}

}  // namespace metastore::replica
