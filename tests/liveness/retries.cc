#include "tests/liveness/retries.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "base/log.h"
#include "tests/support/timed_node.h"

namespace metastore::replica::timed {
namespace {

// Once a later write is acknowledged, an attempt takes effect within this time or never.
constexpr int64_t kLateBoundNs = 2 * kSecond;
constexpr size_t kCallers = 8;
constexpr std::array<std::string_view, 11> kRetryEvents = {
    "paused leader", "paused follower", "partition",   "held links",
    "held forwards", "hung disk",       "lost quorum", "transfer",
    "killed leader", "held appends",    "mixed stalls"};

struct Attempt {
  size_t caller = 0;
  uint64_t write = 0;  // shared by all attempts of one call
  int64_t sent_ns = 0;
  uint64_t absences = 0;  // of its node at that time
  bool is_closed = false;
  bool was_held = false;
  bool is_refused = false;
  int64_t acknowledged_ns = INT64_MAX;
};

struct Caller {
  raft::NodeId node = 0;
  int64_t timeout_ns = 0;
  bool closes = false;
  bool follows_sentinel = false;
  std::optional<size_t> attempt = std::nullopt;  // the one that it waits for
};

class Retries final : public World {
 public:
  Retries(uint64_t seed, bool is_unprotected, RetryResults* results)
      : World(seed, seed % 5 == 0 ? 5 : 3),
        seed_(seed),
        event_(kRetryEvents[seed % kRetryEvents.size()]),
        result_((*results)[std::string(event_)]) {
    drops_absences = is_unprotected;
    RaftRoleOptions options = DefaultOptions();
    if (is_unprotected) options.driver.cut_off_timeout_ns = INT64_MAX;
    for (raft::NodeId id = 1; id <= size(); ++id) {
      Configure(id, options);
      machine(id).sync_ns = Between(1, 8);
      for (raft::NodeId to = 1; to <= size(); ++to) {
        link(id, to).latency_ns = Between(0, 5);
        link(id, to).max_queue_bytes = 64 << 20;
      }
    }
  }

  void Run() {
    for (raft::NodeId id = 1; id <= size(); ++id) {
      Start(id);
      if (!drops_absences) node(id)->intake().loops.emplace_back().wake = [] {};
    }
    while (master_ == raft::kNoNode) Pass(kSecond);
    for (size_t i = 0; i < kCallers; ++i) {
      // Only timeouts of 3 s or more are promised an answer in time.
      const int64_t least_ms = event_ == "lost quorum" || event_ == "transfer" ? 3000 : 500;
      const bool follows = i < 3 && event_ != "lost quorum";
      callers_.push_back({follows ? master_ : 1 + i % size(), Between(least_ms, least_ms + 2000),
                          follows || random.OneIn(2), follows});
      Send(i, ++writes_);
    }
    Pass(Between(1000, 2000));
    Disturb(Between(1500, 9000));
    Pass(3 * kSecond);
    is_ending_ = true;
    Pass(6 * kSecond);
    Judge();
  }

 private:
  int64_t Between(int64_t least_ms, int64_t most_ms) {
    return (least_ms + static_cast<int64_t>(random.Uniform(most_ms - least_ms + 1))) * kMs;
  }
  void Pass(int64_t ns) {
    for (const int64_t end_ns = time.now_ns() + ns; time.now_ns() < end_ns;) time.RunNext();
  }

  void Disturb(int64_t ns) {
    const raft::NodeId leader = master_;
    const raft::NodeId follower = 1 + leader % size();
    const raft::NodeId any = random.OneIn(2) ? leader : follower;
    const int64_t until_ns = time.now_ns() + ns;
    log::warn("at {} ms, {} for {} ms; leader {}, victim {}", time.now_ns() / kMs, event_, ns / kMs,
              leader, any);
    const auto cut = [&](bool is_cut) {
      for (raft::NodeId peer = 1; peer <= size(); ++peer) {
        SetCut(any, peer, is_cut);
        SetCut(peer, any, is_cut);
      }
    };
    if (event_ == "paused leader") Pause(leader, ns);
    if (event_ == "paused follower") Pause(follower, ns);
    if (event_ == "partition") cut(true);
    if (event_ == "hung disk") machine(any).disk_hangs_until_ns = until_ns;
    if (event_ == "transfer") node(leader)->driver().TransferLeadership(follower);
    if (event_ == "killed leader") Crash(leader, /*closes=*/random.OneIn(2));
    const bool both_ways = random.OneIn(2);
    for (raft::NodeId peer = 1; peer <= size(); ++peer) {
      if (event_ == "held links") link(any, peer).held_until_ns.fill(until_ns);
      if (event_ == "held links" && both_ways) link(peer, any).held_until_ns.fill(until_ns);
      if (event_ == "held forwards") {
        link(follower, peer).held_until_ns[static_cast<size_t>(wire::Channel::kForward)] = until_ns;
      }
      for (raft::NodeId to = 1; event_ == "lost quorum" && to <= size(); ++to) {
        link(peer, to).held_until_ns.fill(until_ns);
      }
    }
    if (event_ == "held appends" || event_ == "mixed stalls") {
      HoldWhileOthersCommit(leader, follower, until_ns);
    }
    const int64_t abandoned = result_.abandoned;
    Pass(ns);
    if (event_ == "lost quorum" && result_.abandoned > abandoned)
      Violate("an error comes too late");
    cut(false);
  }

  // Some connections that commits do not need stall, so that there may be no better leader. Then
  // the leader no longer reaches `victim`, and clients move there.
  void HoldWhileOthersCommit(raft::NodeId leader, raft::NodeId victim, int64_t until_ns) {
    using enum wire::Channel;
    const auto stalls = [&](raft::NodeId from, raft::NodeId to, wire::Channel channel) {
      if (from == leader ? channel == kAppend : to == leader && channel == kRaft) return false;
      if (event_ == "mixed stalls") return random.OneIn(3);
      return from == victim ? to != leader : to == leader && channel == kForward;
    };
    for (raft::NodeId from = 1; from <= size(); ++from) {
      for (raft::NodeId to = 1; to <= size(); ++to) {
        for (const wire::Channel channel : {kRaft, kForward, kSnapshot, kAppend}) {
          if (!stalls(from, to, channel)) continue;
          link(from, to).held_until_ns[static_cast<size_t>(channel)] = until_ns;
        }
      }
    }
    Pass(Between(0, 700));
    link(leader, victim).held_until_ns.fill(until_ns);
    for (Caller& caller : callers_) {
      if (caller.follows_sentinel) continue;
      time.After(Between(0, 1500), [this, &caller, victim] { MoveTo(&caller, victim); });
    }
  }

  void Send(size_t number, uint64_t write) {
    Caller& caller = callers_[number];
    while (node(caller.node) == nullptr) caller.node = 1 + caller.node % size();
    const size_t id = attempts_.size();
    caller.attempt = id;
    attempts_.push_back({number, write, time.now_ns(), node(caller.node)->intake().absences});
    inputs_[caller.node].push_back(id);
    At(caller.node, 0, [this](Node& node) { TakeInput(node); });
    time.After(caller.timeout_ns, [this, &caller, id] {
      if (caller.attempt == id) MoveTo(&caller, 1 + caller.node % size());
    });
  }

  void MoveTo(Caller* caller, raft::NodeId to) {
    if (std::exchange(caller->node, to) == to || !caller->attempt) return;
    ++result_.abandoned;
    Attempt& attempt = attempts_[*caller->attempt];
    attempt.is_closed = caller->closes;
    Send(attempt.caller, attempt.write);
  }

  void TakeInput(Node& node) {
    Intake& intake = node.intake();
    const bool holds =
        time.now_ns() >= intake.open_until_ns || intake.handover != HandoverPhase::kNone;
    for (const size_t id : std::exchange(inputs_[node.id()], {})) {
      Attempt& attempt = attempts_[id];
      const bool must_wait = holds && !drops_absences;
      if (must_wait && attempt.sent_ns > intake.timed_out_ns) {
        attempt.was_held = true;
        inputs_[node.id()].push_back(id);
      } else if (must_wait || (attempt.was_held && attempt.is_closed)) {
        Reply(id, BatchOutcome::kNotApplied);
      } else {
        const std::string text = std::to_string(id) + " ";
        BatchBuilder batch;
        batch.Add(ItemKind::kWrite, 2, 0, std::vector<std::string_view>{"APPEND", "order", text});
        ++in_flight_[node.id()];
        node.SubmitBatch(id, &batch, drops_absences ? UINT64_MAX : attempt.absences);
      }
    }
    for (Intake::Loop& loop : intake.loops) {
      loop.idle_in = in_flight_[node.id()] == 0 ? intake.handover.load() : HandoverPhase::kNone;
    }
  }

  void Reply(size_t id, BatchOutcome outcome) {
    Attempt& attempt = attempts_[id];
    attempt.is_refused = outcome == BatchOutcome::kNotApplied;
    if (outcome == BatchOutcome::kApplied) attempt.acknowledged_ns = time.now_ns();
    if (callers_[attempt.caller].attempt != id) return;
    callers_[attempt.caller].attempt.reset();
    if (is_ending_) return;
    const uint64_t next = attempt.is_refused ? attempt.write : ++writes_;
    time.After(Between(1, 150), [this, caller = attempt.caller, next] { Send(caller, next); });
  }

  void OnAnswer(raft::NodeId id, uint64_t ticket, const BatchReply* reply,
                bool /*failed*/) override {
    --in_flight_[id];
    Reply(ticket, reply->outcome);
  }
  void OnSnapshot(raft::NodeId /*to*/, int64_t /*took_ns*/) override {}
  void OnTick(Node& node) override {
    TakeInput(node);
    const auto cluster = node.role().Info().cluster;
    if (cluster->topology.term <= announced_term_) return;
    announced_term_ = cluster->topology.term;
    master_ = cluster->topology.leader;
    for (Caller& caller : callers_) {
      if (caller.follows_sentinel) MoveTo(&caller, master_);
    }
  }

  void Violate(std::string_view what) {
    result_.violations.insert(fmt::format("seed {}: {}", seed_, what));
  }

  void Judge() {
    ++result_.runs;
    // For each attempt, when the first one that was sent after it was acknowledged.
    std::vector<int64_t> overtaken_ns(attempts_.size(), INT64_MAX);
    for (size_t id = attempts_.size() - 1; id > 0; --id) {
      overtaken_ns[id - 1] = std::min(overtaken_ns[id], attempts_[id].acknowledged_ns);
    }
    std::set<size_t> applied;
    std::set<uint64_t> writes;
    int64_t newest_ns = 0;
    std::istringstream order(node(master_)->Get("order"));
    for (size_t id = 0; order >> id;) {
      const Attempt& attempt = attempts_.at(id);
      if (!applied.insert(id).second || attempt.is_refused) Violate("a refused or repeated effect");
      result_.doubled += !writes.insert(attempt.write).second;
      newest_ns = std::max(newest_ns, attempt.sent_ns);
      if (newest_ns - overtaken_ns[id] <= kLateBoundNs) continue;
      log::warn("an attempt from {} ms follows one from {} ms", attempt.sent_ns / kMs,
                newest_ns / kMs);
      ++result_.late;
      Violate("a late write");
    }
    for (size_t id = 0; id < attempts_.size(); ++id) {
      if (attempts_[id].acknowledged_ns != INT64_MAX && !applied.contains(id))
        Violate("a lost write");
    }
    for (const Caller& caller : callers_) {
      if (caller.attempt) Violate("a client is not answered");
    }
  }

  const uint64_t seed_;
  const std::string_view event_;
  RetryResult& result_;
  std::deque<Caller> callers_;
  std::deque<Attempt> attempts_;
  std::map<raft::NodeId, std::vector<size_t>> inputs_;  // unread or held
  std::map<raft::NodeId, int> in_flight_;
  raft::NodeId master_ = raft::kNoNode;
  raft::Term announced_term_ = 0;
  uint64_t writes_ = 0;
  bool is_ending_ = false;
};

}  // namespace
}  // namespace metastore::replica::timed

namespace metastore::replica {

void RunRetrySimulation(uint64_t seed, bool is_unprotected, RetryResults* results) {
  timed::Retries(seed, is_unprotected, results).Run();
}

}  // namespace metastore::replica
