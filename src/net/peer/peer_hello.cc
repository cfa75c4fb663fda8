#include "net/peer/peer_hello.h"

#include <fmt/format.h>
#include <openssl/crypto.h>

#include <algorithm>
#include <tuple>

#include "base/log.h"

namespace metastore::net {

constexpr int64_t kRepeatWarningNs = 600'000'000'000;
constexpr size_t kMaxWarnings = 64;  // in that time

std::string PeerHello::To(raft::NodeId peer, replica::wire::Channel channel,
                          const std::string& nonce, const std::string& url) const {
  const PeerTransportOptions& options = loop_->options;
  peer::Hello hello;
  hello.set_cluster_id(options.cluster_id);
  hello.set_from(options.id);
  hello.set_to(peer);
  hello.set_to_url(url);
  hello.set_disk_incarnation(options.disk_incarnation);
  hello.set_channel(static_cast<uint32_t>(channel));
  const replica::Greeting greeting = loop_->handler->GreetingTo(peer);
  if (greeting.added) {
    hello.set_to_added_index(greeting.added->index);
    hello.set_to_added_term(greeting.added->term);
  }
  hello.set_membership_index(greeting.membership_index);
  hello.set_from_url(greeting.url);
  hello.set_machine_version(greeting.machine_version);
  hello.set_holds(greeting.holds);
  hello.set_pings(true);
  hello.set_nonce(nonce);
  hello.set_wants_secrets(!url.empty());
  hello.set_has_history(greeting.has_history);
  hello.set_has_met(greeting.has_met);
  if (greeting.has_met && !url.empty() && !options.guard->NeedsProof()) {
    for (std::string& claim : options.guard->Claims()) hello.add_claims(std::move(claim));
  }
  hello.set_has_leader(greeting.has_leader);
  hello.set_history_id(greeting.history_id);
  hello.set_from_added_index(greeting.own_added.index);
  hello.set_from_added_term(greeting.own_added.term);
  return replica::wire::MakeFrame(replica::wire::FrameType::kHello, hello);
}

peer::Refusal PeerHello::NewRefusal(const std::string& reason) const {
  peer::Refusal refusal;
  refusal.set_reason(reason);
  refusal.set_log_is_empty(!loop_->handler->GreetingTo(raft::kNoNode).has_history);
  return refusal;
}

std::optional<peer::Refusal> PeerHello::CheckRelease(const peer::Hello& hello) const {
  if (hello.machine_version() >= engine::kOldestPeerVersion) return std::nullopt;
  return NewRefusal(fmt::format(
      "node {} runs a release before 0.8.0, which cannot be in one cluster with node {}; upgrade "
      "node by node to 0.8.0 first, or stop all members and start them all with the new binary",
      hello.from(), loop_->options.id));
}

bool PeerHello::Admits(const PeerAuth& auth, int fd, const peer::Hello& hello) const {
  PeerGuard& guard = *loop_->options.guard;
  if (auth.proven() || guard.NeedsProof()) return auth.proven();
  const bool is_known = loop_->handler->Recognizes(hello.from(), hello.disk_incarnation());
  return guard.AdmitsOldMember(hello.from(), hello.disk_incarnation(), is_known) ||
         guard.AdmitsAnonymous(IsFromLoopback(fd));
}

void PeerHello::HeedClaim(const peer::Hello& hello) const {
  const uint64_t history_id = loop_->handler->GreetingTo(hello.from()).history_id;
  if (!hello.has_met() || !replica::HistoriesDiffer(history_id, hello.history_id())) return;
  for (const std::string& own : loop_->options.guard->Claims()) {
    for (const std::string& claim : hello.claims()) {
      if (claim.size() == own.size() && CRYPTO_memcmp(claim.data(), own.data(), own.size()) == 0) {
        std::ignore = Check(hello);
      }
    }
  }
}

std::optional<peer::Refusal> PeerHello::Check(const peer::Hello& hello) const {
  const PeerTransportOptions& options = loop_->options;
  const std::string from = "node " + std::to_string(hello.from());
  peer::Refusal refusal = NewRefusal();
  const replica::Greeting own = loop_->handler->GreetingTo(hello.from());
  const bool founded_apart = replica::HistoriesDiffer(own.history_id, hello.history_id());
  if (hello.cluster_id() != options.cluster_id || founded_apart) {
    // This node may merely have the former address of a member of an unrelated cluster.
    if (!hello.to_url().empty() && !own.url.empty() && hello.to_url() != own.url) {
      refusal.set_reason("it belongs to another cluster, and has reached " + own.url +
                         " instead of its member; check that member's name and address");
      return refusal;
    }
    refusal.set_other_history(own.has_history && hello.has_history() && hello.to() == options.id);
    loop_->handler->OnContact(
        hello.from(),
        {.other_history = refusal.other_history(),
         .has_met = hello.has_met() && hello.has_history() && hello.to() == options.id,
         .has_leader = hello.has_leader(),
         .same_origin = own.history_id != 0 && own.history_id == hello.history_id()});
    if (!own.has_history && !hello.has_history()) {
      refusal.set_reason(
          "the two nodes have different lists in --cluster; restart the one with the wrong list. "
          "All founders need the same URLs in the same order");
      return refusal;
    }
    refusal.set_reason(
        "it belongs to another cluster (founded separately, or made by "
        "new-cluster); to join, it needs --join and an empty data directory");
    return refusal;
  }
  const std::optional<raft::Index> without_it =
      loop_->handler->NotAMember(hello.from(), hello.membership_index());
  if (without_it) {
    refusal.set_not_a_member(true);
    refusal.set_membership_index(*without_it);
  }
  // This node missed the sender's replacement, and may have to catch up from it. The sender's log
  // is ahead, so it neither votes for this node nor follows it.
  const bool replaced =
      own.added && own.history_id != 0 && own.history_id == hello.history_id() &&
      raft::Position{hello.from_added_term(), hello.from_added_index()} > *own.added;
  // A member that was added while this node was away cannot notice that its disk is another one.
  const bool is_new_founder = !own.has_history && loop_->handler->GreetingTo(options.id).added;
  if (hello.to() != options.id) {
    refusal.set_reason("it expects node " + std::to_string(hello.to()) +
                       " at the address of node " + std::to_string(options.id));
  } else if (is_new_founder && hello.from_added_index() > 0 && !hello.has_met()) {
    refusal.set_reason("an empty founder cannot enter a cluster that has changed its members");
    loop_->handler->OnContact(hello.from(), {.has_met = true});
  } else if (without_it) {
    refusal.set_reason(from + " is not a member of the cluster (RAFT ADD makes it one)");
  } else if (!replaced && !loop_->handler->KnowsDisk(hello.from(), hello.disk_incarnation())) {
    // A history from before version 9 has no id to compare.
    refusal.set_other_history(own.has_history && own.history_id == 0 && hello.has_history());
    if (refusal.other_history()) loop_->handler->OnContact(hello.from(), {.other_history = true});
    refusal.set_reason(
        from +
        " has another disk than before: it may have lost votes and entries that it "
        "promised; remove it from the cluster and add it again" +
        (own.has_history ? ""
                         : ", or if no cluster is founded yet, empty all nodes' data directories"));
  } else {
    return std::nullopt;
  }
  return refusal;
}

void PeerHello::Accept(const peer::Hello& hello) const {
  replica::Greeting greeting;
  if (hello.has_to_added_index()) {
    greeting.added = raft::Position{hello.to_added_term(), hello.to_added_index()};
  }
  greeting.membership_index = hello.membership_index();
  greeting.url = hello.from_url();
  greeting.history_id = hello.history_id();
  greeting.holds = hello.holds();
  greeting.machine_version =
      static_cast<uint8_t>(std::min<uint32_t>(hello.machine_version(), engine::kMachineVersion));
  loop_->handler->OnGreeting(hello.from(), greeting);
}

void PeerHello::Warn(std::string_view what, const std::string& reason) {
  if (loop_->now_ns >= forget_at_ns_) {
    forget_at_ns_ = loop_->now_ns + kRepeatWarningNs;
    warnings_.clear();
  }
  if (warnings_.size() < kMaxWarnings && warnings_.insert(reason).second) {
    log::warn("{}: {}", what, reason);
  }
}

}  // namespace metastore::net
