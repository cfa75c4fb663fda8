// Quorums. There is one rule: a group of nodes is a quorum if it holds more than half of the voters
// and, in a joint configuration, also more than half of the outgoing voters (thesis 4.3).
// Elections, commits and leases differ only in the group that they ask about.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "base/check.h"
#include "raft/types.h"

namespace metastore::raft {

// Voters in one set. Larger configurations are refused.
inline constexpr size_t kMaxVoters = 63;

// The rule itself, for two sets of voters or of their values. An empty set demands nothing.
template <class Set, class Predicate>
bool HoldsForMostOfBoth(const Set& current, const Set& outgoing, Predicate holds) {
  const auto most_of = [&holds](const Set& set) {
    const auto count = static_cast<size_t>(std::count_if(set.begin(), set.end(), holds));
    return set.empty() || 2 * count > set.size();
  };
  return most_of(current) && most_of(outgoing);
}

// Whether the nodes for which in_group(id) is true are a quorum.
template <class Predicate>
bool IsQuorum(const Membership& membership, Predicate in_group) {
  return HoldsForMostOfBoth(membership.voters, membership.voters_outgoing, in_group);
}

// The largest N for which the nodes with value(id) >= N are a quorum. With match_index as the
// value, this is the N of the commit rule (Raft, figure 2). UINT64_MAX if there are no voters.
template <class Value>
uint64_t QuorumValue(const Membership& membership, Value value) {
  std::array<uint64_t, 2 * kMaxVoters> storage;
  const size_t count = membership.voters.size() + membership.voters_outgoing.size();
  CHECK_LE(count, storage.size());
  if (count == 0) return UINT64_MAX;
  const std::span<uint64_t> values(storage.data(), count);
  const auto current = values.first(membership.voters.size());
  const auto outgoing = values.subspan(current.size());
  std::transform(membership.voters.begin(), membership.voters.end(), current.begin(), value);
  std::transform(membership.voters_outgoing.begin(), membership.voters_outgoing.end(),
                 outgoing.begin(), value);
  // The group changes only at the value of some voter, so no other N needs to be tried.
  uint64_t largest = 0;
  for (const uint64_t n : values) {
    const auto reaches_n = [n](uint64_t reached) { return reached >= n; };
    if (n > largest && HoldsForMostOfBoth(current, outgoing, reaches_n)) largest = n;
  }
  return largest;
}

enum class VoteResult : uint8_t { kPending, kWon, kLost };
enum class Ballot : uint8_t { kMissing, kGranted, kRefused };

// A vote is won once the nodes that granted it are a quorum, and lost once the nodes that have not
// refused it no longer are.
template <class BallotOf>
VoteResult QuorumVote(const Membership& membership, BallotOf ballot) {
  const auto granted = [&ballot](NodeId id) { return ballot(id) == Ballot::kGranted; };
  const auto may_grant = [&ballot](NodeId id) { return ballot(id) != Ballot::kRefused; };
  if (IsQuorum(membership, granted)) return VoteResult::kWon;
  return IsQuorum(membership, may_grant) ? VoteResult::kPending : VoteResult::kLost;
}

}  // namespace metastore::raft
