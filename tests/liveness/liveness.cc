#include "tests/liveness/liveness.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <numeric>
#include <tuple>

#include "base/log.h"
#include "replica/may_stop.h"
#include "tests/liveness/sickness.h"
#include "tests/liveness/witnesses.h"
#include "tests/support/backlog.h"
#include "tests/support/timed_node.h"

namespace metastore::replica::timed {
namespace {

// So long without any node receiving, storing or applying an entry, and so long for one phase of a
// seed.
constexpr int64_t kStuckNs = 120 * kSecond;
constexpr int64_t kMaxPhaseNs = 3600 * kSecond;
// All clients pause while a node is this many entries behind. A majority that outruns a node
// forever would make that node's answers later and later. Snapshots hide the lag, so each one after
// the healing halves this limit.
constexpr raft::Index kMaxLag = 20;
// Each client of the majority must get this many replies while the others keep working.
constexpr int kRepliesPerClient = 2;
// The most writes that a loader sends at once.
constexpr int kMaxBurst = 24;
// A client that has waited for this many writes of others is starved.
constexpr int64_t kMaxOvertakes = 5000;
// A sick leader is replaced within this time and this many commit latencies, plus the time that
// the entries in flight need.
constexpr int64_t kReplaceNs = 15 * kSecond;
constexpr int64_t kReplaceSteps = 30;
// Only the next padded probe may reveal a fault. Until then, the sick member can become the leader.
constexpr int64_t kUnnoticedNs = 7 * kSecond;
// From the start of a sickness to the end of the seed, for each sick or killed member.
constexpr size_t kMaxLeaders = 6;
constexpr int kSettledExaminations = 3;

enum Client : uint8_t { kWriter, kReader, kLoader, kClients };

struct Request {
  Client client = kWriter;
  size_t bytes = 0;
  int64_t began_ns = 0;
  int64_t at_least = 0;  // the counter as others had seen it by then
};

// The clients of one run of a node.
struct Clients {
  std::map<uint64_t, Request> open;
  std::array<int, kClients> in_flight = {};
  std::array<int, kClients> replies = {};  // to requests made after the healing
  std::array<int64_t, kClients> next_ns = {};
  size_t bytes = 0;
  int burst = 0;  // the writes that the loader has yet to send
  std::tuple<raft::Index, raft::Index, int64_t> progress;  // at the last tick
  raft::Index committed = 0;                               // likewise
  bool was_cut_off = false;
  uint64_t absences = 0;
  int64_t returned_ns = 0;  // when the node heard that it had been away before the healing
  bool has_failed = false;  // with an excuse, and no later write has succeeded
};

size_t NodesOf(uint64_t seed) { return seed % 8 == 0 ? 1 : seed % 8 == 1 ? 5 : 3; }

class Liveness final : public World {
 public:
  explicit Liveness(uint64_t seed) : World(seed, NodesOf(seed)), clients_(size() + 1) {
    DrawLinks();
    DrawMachines();
    snapshot_ns = Draw(8000) * kMs;
    value_bytes_ = DrawSize(random, 8 << 10);
    max_inflight_bytes_ = value_bytes_ * DrawSize(random, 32);
    runs_scripts_ = random.OneIn(3);
    expires_ = random.OneIn(8);
    result_.conditions += fmt::format(", values of {} bytes", value_bytes_);
  }

  LivenessResult Run() {
    for (const raft::NodeId id : Ids()) Start(id);
    RunUntil("the cluster is not founded", [this] { return counter_ > 0; });
    for (uint64_t faults = random.Uniform(5); faults > 0; --faults) {
      RunFor(Draw(4000) * kMs + step_ns_);
      InjectFault();
    }
    RunFor(Draw(4000) * kMs);
    if (size() > 1 && random.OneIn(3)) {
      HealAllButTheSick();
    } else {
      Heal();
    }
    Serve();
    if (2 * (majority_.size() - 1) > size() && !HasPartners() && random.OneIn(2)) KillLeader();
    stopped_ = true;
    RunUntil("a backlog does not drain", [this] { return IsDrained(); });
    if (!sick_.empty()) AwaitLastLeader();
    if (is_stuck_) return result_;
    Judge();
    if (!sick_.empty() || random.OneIn(4)) CheckProbes();
    return result_;
  }

 private:
  std::vector<raft::NodeId> Ids() const {
    std::vector<raft::NodeId> ids(size());
    std::iota(ids.begin(), ids.end(), 1);
    return ids;
  }
  int64_t Draw(uint64_t most) { return static_cast<int64_t>(DrawSize(random, most)); }
  int64_t now_ns() const { return time.now_ns(); }
  void Violate(const std::string& what) {
    if (!result_.violations.insert(what).second) return;
    log::warn("at {} ms, violation: {}", now_ns() / kMs, what);
    Describe();
  }

  // In half of the seeds all links, or all disks, are alike.
  int64_t Vary(int64_t most, bool alike) {
    return alike || random.OneIn(2) ? most : Draw(static_cast<uint64_t>(most));
  }

  void DrawLinks() {
    const int64_t round_trip_ms = random.OneIn(8) ? 600 : Draw(600);
    const int64_t ns_per_byte = Draw(200'000);
    const bool alike = random.OneIn(2);
    const size_t queue_bytes = random.OneIn(2) ? 64 << 20 : DrawSize(random, 64 << 10);
    for (const raft::NodeId from : Ids()) {
      for (raft::NodeId to = 1; to < from; ++to) {
        link(from, to).latency_ns = Vary(round_trip_ms, alike) * kMs / 2;
        link(from, to).ns_per_byte = Vary(ns_per_byte, alike);
        link(from, to).max_queue_bytes = queue_bytes;
        link(to, from) = link(from, to);
      }
    }
    ns_per_byte_ = ns_per_byte;
    are_alike_ = alike;
    round_trip_ns_ = step_ns_ = round_trip_ms * kMs;
    result_.conditions = fmt::format("{} nodes, round trip {} ms, {} ns per byte, queues of {}",
                                     size(), round_trip_ms, ns_per_byte, queue_bytes);
  }

  void DrawMachines() {
    RaftRoleOptions options = DefaultOptions();
    DrawLimits(random, &options.driver);
    if (random.OneIn(2)) options.driver.log_retain_bytes = DrawSize(random, 64 << 10);
    const int64_t sync_ms = random.OneIn(16) ? 2000 : Draw(2000);
    const int64_t apply_ns_per_byte = Draw(100'000);
    const int64_t script_ms = Draw(12'000);
    const bool alike = random.OneIn(2);
    const bool has_priorities = random.OneIn(2);
    for (const raft::NodeId id : Ids()) {
      Machine& drawn = machine(id);
      Configure(id, options);
      const Placement placement = {has_priorities ? static_cast<uint32_t>(50 * random.Uniform(3))
                                                  : 100};
      drawn.options.placement = [placement] { return Placement(placement); };
      drawn.sync_ns = Vary(sync_ms, alike) * kMs;
      drawn.apply_ns_per_byte = Vary(apply_ns_per_byte, alike);
      drawn.script_ns = Vary(script_ms, alike) * kMs;
      log::info("node {}: syncs of {} ms, apply {} ns per byte, priority {}", id,
                drawn.sync_ns / kMs, drawn.apply_ns_per_byte, placement.priority);
    }
    are_alike_ = are_alike_ && alike;
    ns_per_byte_ += apply_ns_per_byte;
    script_ns_ = script_ms * kMs;
    step_ns_ += sync_ms * kMs;
    result_.conditions += fmt::format(", syncs of {} ms, apply {} ns per byte, scripts of {} ms",
                                      sync_ms, apply_ns_per_byte, script_ms);
  }

  void RunUntil(const char* otherwise, const std::function<bool()>& done, int64_t extra_ns = 0) {
    const int64_t began_ns = now_ns() + extra_ns;
    const int64_t acknowledged = acknowledged_;
    while (!is_stuck_ && !done()) {
      RunFor(100 * kMs);
      if (now_ns() - std::max(began_ns, progress_ns_) > kStuckNs ||
          now_ns() - began_ns > kMaxPhaseNs || acknowledged_ - acknowledged > kMaxOvertakes) {
        is_stuck_ = true;
        Violate(otherwise);
      }
    }
  }

  void Describe() {
    for (const raft::NodeId id : majority_) {
      const ReplicaInfo info = node(id)->role().Info();
      log::warn("node {}: last {}, committed {}, applied {}, {} pending, {} open, may stop: {}", id,
                info.log_last, info.commit_index, node(id)->applied(), info.pending_batches,
                clients_[id].open.size(), MayStop(info));
      for (const PeerInfo& peer : info.peers) {
        if (peer.behind) log::warn("  peer {} is behind", peer.id);
      }
      for (const Alarm& alarm : info.alarms) log::warn("  alarm: {}", alarm.message);
      const auto& [writes, reads, loads] = clients_[id].replies;
      log::warn("  replies: {} writes, {} reads, {} loads", writes, reads, loads);
    }
  }

  bool HasLaggard() {
    std::set<raft::Index> applied;
    for (const raft::NodeId id : majority_) {
      if (node(id) != nullptr) applied.insert(node(id)->applied());
    }
    return *applied.rbegin() - *applied.begin() > max_lag_;
  }

  Node* Leader() {
    for (const raft::NodeId id : Ids()) {
      if (node(id) != nullptr && node(id)->leads() && (!healed_ns_ || majority_.contains(id))) {
        return node(id);
      }
    }
    return nullptr;
  }

  void Kill(raft::NodeId id) {
    log::warn("at {} ms, killing node {}", now_ns() / kMs, id);
    for (const auto& [ticket, request] : clients_[id].open) unknown_ += request.client != kReader;
    clients_[id] = {};
    Crash(id, /*closes=*/!random.OneIn(3));
  }

  void InjectFault() {
    const Node* leader = Leader();
    const raft::NodeId id =
        leader != nullptr && random.OneIn(2) ? leader->id() : 1 + random.Uniform(size());
    if (node(id) == nullptr) return Start(id);
    if (!random.OneIn(3)) return Kill(id);
    clients_[id].was_cut_off = true;
    const bool both = random.OneIn(2);
    for (const raft::NodeId peer : Ids()) {
      SetCut(id, peer, true);
      if (both) SetCut(peer, id, true);
    }
  }

  // The others stay as they are: down, cut off or working.
  void Heal() {
    const size_t healed = random.OneIn(3) ? size() / 2 + 1 : size();
    while (majority_.size() < healed) majority_.insert(1 + random.Uniform(size()));
    for (const raft::NodeId id : Ids()) {
      if (majority_.contains(id) && node(id) == nullptr) Start(id);
    }
    for (const raft::NodeId from : Ids()) {
      for (const raft::NodeId to : Ids()) {
        const bool inside = majority_.contains(from) && majority_.contains(to);
        if (inside || majority_.contains(from) != majority_.contains(to)) SetCut(from, to, !inside);
      }
    }
    healed_ns_ = now_ns();
    log::warn("at {} ms, healed", now_ns() / kMs);
  }

  // Every member runs, and a minority falls sick. It includes the leader in most seeds.
  void HealAllButTheSick() {
    for (const raft::NodeId id : Ids()) {
      if (node(id) == nullptr) Start(id);
      for (const raft::NodeId peer : Ids()) SetCut(id, peer, false);
    }
    if (random.OneIn(2)) RunFor(Draw(8000) * kMs + 4 * step_ns_);
    if (const Node* leader = Leader(); leader != nullptr && !random.OneIn(4)) {
      sick_[leader->id()];
      ++result_.sick_leaders;
    }
    const size_t count = 1 + random.Uniform(size() / 2);
    while (sick_.size() < count) sick_[1 + random.Uniform(size())];
    for (const raft::NodeId id : Ids()) {
      if (!sick_.contains(id)) majority_.insert(id);
    }
    for (auto& [id, sickness] : sick_) {
      // A third member can make up for one bad link only if it is as fast as the other two.
      sickness = Sicken(*this, id, are_alike_ ? majority_ : std::set<raft::NodeId>());
      result_.conditions += ", " + sickness.description;
      log::warn("at {} ms, {}", now_ns() / kMs, sickness.description);
    }
    int64_t deadline_ns = now_ns() + ReplaceWithinNs();
    RunFor(kUnnoticedNs + 4 * round_trip_ns_);
    // Leadership goes only to a member that keeps up, so the load eventually pauses, and the time
    // without such a member does not count.
    const int64_t pause_ns = HasPartners() ? (now_ns() + deadline_ns) / 2 : deadline_ns;
    int64_t polled_ns = now_ns();
    RunUntil("a sick member leads for too long", [&] {
      stopped_ = now_ns() >= pause_ns;
      if (!HasLevelSuccessor()) deadline_ns += now_ns() - polled_ns;
      polled_ns = now_ns();
      return HasHealthyLeader() || now_ns() > deadline_ns;
    });
    stopped_ = false;
    if (!is_stuck_ && !HasHealthyLeader()) {
      is_stuck_ = true;
      Violate("a sick member leads for too long");
    }
    healed_ns_ = now_ns();
  }

  int64_t ReplaceWithinNs() {
    const auto batches = static_cast<int64_t>(size()) * (kMaxBurst + 2);
    int64_t batch_ns = static_cast<int64_t>(value_bytes_ + 100) * ns_per_byte_;
    const raft::Config& limits = machine(1).options.driver.raft;
    if (limits.max_inflight_bytes < raft::Config().max_inflight_bytes ||
        limits.max_inflight_appends < raft::Config().max_inflight_appends) {
      batch_ns += step_ns_ + kMaxPeriodNs;  // it may need an acknowledgement of its own
    }
    // An earlier transfer has raised the patience if leadership first moves to the second sick
    // member, or has moved away from a slow disk. A throttled node counts up to twice as slowly.
    const int64_t patiences = are_alike_ ? (sick_.size() > 1 ? 1 : 0) : 2;
    const int64_t second_ns =
        patiences * Succession::kPatienceFactor * Succession::kLeastPatienceNs;
    return kReplaceNs + kReplaceSteps * step_ns_ + batches * batch_ns +
           2 * (script_ns_ + snapshot_ns) + second_ns;
  }

  bool HasPartners() const {
    return std::ranges::any_of(
        sick_, [](const auto& sick) { return sick.second.partner != raft::kNoNode; });
  }

  bool MayLead(raft::NodeId id) const {
    return majority_.contains(id) && std::ranges::none_of(sick_, [id](const auto& sick) {
             return sick.second.partner == id;
           });
  }

  bool HasLevelSuccessor() {
    raft::Index most = 0;
    for (const raft::NodeId id : Ids()) most = std::max(most, node(id)->applied());
    return std::ranges::any_of(majority_, [&](raft::NodeId id) {
      const std::vector<Alarm> alarms = node(id)->role().Info().alarms;
      return MayLead(id) && node(id)->applied() + 1 >= most &&
             std::ranges::count(alarms, "member_slow", &Alarm::name) == 0;
    });
  }

  bool HasHealthyLeader() {
    const raft::NodeId leader = node(*majority_.begin())->driver().node().leader();
    return MayLead(leader) && std::ranges::all_of(majority_, [&](raft::NodeId id) {
             return node(id)->driver().node().leader() == leader;
           });
  }

  // A member may have failed in each term that it has led.
  int64_t LongestProbationNs() const {
    size_t failures = 0;
    for (const auto& [id, terms] : terms_by_leader_) failures = std::max(failures, terms.size());
    int64_t ns = FailedLeaders::kLeastProbationNs;
    for (; failures > 1; --failures) ns = std::min(Probation::kFactor * ns, Probation::kLongestNs);
    return ns;
  }

  // Among equal machines, links and priorities alone decide.
  void AwaitLastLeader() {
    const auto rank = [this](raft::NodeId id) {
      const uint32_t priority = machine(id).options.placement().priority;
      return std::pair(MayLead(id), priority == 0 ? 0 : 1000 - priority);
    };
    const auto best_leads = [&] {
      const Node* leader = Leader();
      return leader != nullptr && HasHealthyLeader() &&
             (!are_alike_ || rank(leader->id()) == rank(std::ranges::max(majority_, {}, rank)));
    };
    RunUntil("the best member does not come to lead", best_leads, LongestProbationNs());
    RunUntil("a sick member's probes succeed", [this] {
      return std::ranges::all_of(sick_, [this](const auto& sick) {
        const ReplicaInfo info = node(sick.first)->role().Info();
        return !sick.second.is_noticed || info.leader == raft::kNoNode ||
               std::ranges::any_of(info.alarms, &Alarm::fails_probes);
      });
    });
    RunUntil("clients are sent to a member that hears no leader", [this] {
      const ReplicaInfo info = node(*majority_.begin())->role().Info();
      return std::ranges::all_of(sick_, [&](const auto& sick) {
        const TopologyNode* listed = FindNode(info.cluster->topology, sick.first);
        return listed == nullptr || listed->down ||
               node(sick.first)->driver().node().leader() == info.leader;
      });
    });
    if (is_stuck_) return;
    RunFor(100 * kMs);  // the leader's next tick records its term
    const size_t most = are_alike_ ? led_terms_.size() : led_terms_.size() + majority_.size();
    for (size_t leaders = 0; leaders != led_terms_.size() && leaders <= most;) {
      leaders = led_terms_.size();
      RunFor(2 * Succession::kLeastPatienceNs + 6 * step_ns_);
    }
    if (led_terms_.size() > most) Violate("leadership keeps moving");
    if (led_terms_.size() > kMaxLeaders * (sick_.size() + static_cast<size_t>(result_.failovers))) {
      Violate("leadership moves too often");
    }
  }

  void Serve() {
    for (Clients& clients : clients_) clients.replies = {};
    RunUntil("a request is not answered", [this] {
      return std::ranges::all_of(majority_, [this](raft::NodeId id) {
        return std::ranges::min(clients_[id].replies) >= kRepliesPerClient;
      });
    });
  }

  void KillLeader() {
    const Node* leader = Leader();
    if (leader == nullptr) return;
    majority_.erase(leader->id());
    Kill(leader->id());
    ++result_.failovers;
    snapshot_in_flight_.clear();
    Serve();
  }

  // Only a node that was cut off may drop its writes, and only when its links come back.
  void NoteAbsences(Node& node) {
    Clients& clients = clients_[node.id()];
    const uint64_t absences = node.intake().absences;
    if (std::exchange(clients.absences, absences) == absences || !clients.was_cut_off) return;
    if (healed_ns_ && now_ns() < *healed_ns_ + kSecond + 6 * round_trip_ns_)
      clients.returned_ns = now_ns();
  }

  // When a leader that was cut off returns, it may serve before its slowest link is up again. The
  // member behind that link has then been cut off from a serving cluster.
  void NoteLateLinks(Node& node) {
    Clients& clients = clients_[node.id()];
    const raft::Index committed = node.driver().node().commit_index();
    if (std::exchange(clients.committed, committed) == committed) return;
    if (!healed_ns_ || !node.leads() || !clients.was_cut_off) return;
    for (const raft::NodeId peer : majority_) {
      if (peer != node.id() && !link(node.id(), peer).up) clients_[peer].was_cut_off = true;
    }
  }

  void OnTick(Node& node) override {
    NoteLateLinks(node);
    NoteAbsences(node);
    Clients& clients = clients_[node.id()];
    const std::tuple progress(node.applied(), machine(node.id()).disk.last_index(),
                              node.LastSlowFrameNs());
    if (std::exchange(clients.progress, progress) != progress) progress_ns_ = now_ns();
    if (node.driver().awaits_install()) {
      snapshot_end_ns_[node.id()] = std::max(snapshot_end_ns_[node.id()], now_ns() + 100 * kMs);
    }
    if (!sick_.empty() && node.leads()) led_terms_.insert(node.driver().node().term());
    if (node.leads()) terms_by_leader_[node.id()].insert(node.driver().node().term());
    if (random.OneIn(10)) node.FlushAndTruncate();
    if (expires_ && random.OneIn(3)) node.RunJobs(random);
    if (healed_ns_ && sick_.empty() && !checks_probes_) CheckMayStop(node);
    if (stopped_ || (healed_ns_ && !majority_.contains(node.id()))) return;
    if (healed_ns_ && HasLaggard()) return;
    for (const Client client : {kWriter, kReader, kLoader}) {
      if (clients.in_flight[client] > 0 || now_ns() < clients.next_ns[client]) continue;
      clients.next_ns[client] = now_ns() + Draw(1000) * kMs + step_ns_ / 2;
      if (client != kLoader) Ask(node, client);
      if (client == kLoader && clients.burst == 0)
        clients.burst = static_cast<int>(Draw(kMaxBurst));
    }
    while (clients.burst > 0 &&
           (clients.in_flight[kLoader] == 0 ||
            clients.bytes < std::min<uint64_t>(max_inflight_bytes_, node.role().window_bytes()))) {
      --clients.burst;
      Ask(node, kLoader);
    }
  }

  void Ask(Node& node, Client client) {
    Clients& clients = clients_[node.id()];
    const uint64_t ticket = ++tickets_;
    const size_t bytes = client == kLoader ? value_bytes_ : 0;
    clients.open[ticket] = {client, bytes, now_ns(), counter_};
    ++clients.in_flight[client];
    clients.bytes += bytes;
    if (client == kReader) return node.Read(ticket);
    std::string value(bytes, 'v');
    if (client == kWriter && runs_scripts_ && random.OneIn(3 * size())) {
      value = kLongScript;
      ++result_.scripts;
    }
    const std::string key = "key" + std::to_string(ticket % 4);
    std::vector<std::string_view> set = {"SET", key, value};
    if (expires_) set.insert(set.end(), {"PX", "500"});
    BatchBuilder batch;
    batch.Add(ItemKind::kWrite, 2, 0, std::vector<std::string_view>{"INCR", "n"});
    batch.Add(ItemKind::kWrite, 2, 0, set);
    node.SubmitBatch(ticket, &batch);
  }

  int64_t CounterAt(raft::NodeId id) { return std::stoll("0" + node(id)->Get("n")); }

  void OnAnswer(raft::NodeId id, uint64_t ticket, const BatchReply* reply, bool failed) override {
    if (witnesses_.OnAnswer(ticket, reply, failed)) return;
    Clients& clients = clients_[id];
    const auto open = clients.open.extract(ticket);
    CHECK(!open.empty());
    const Request& request = open.mapped();
    --clients.in_flight[request.client];
    clients.bytes -= request.bytes;
    const bool counts = healed_ns_ && request.began_ns >= *healed_ns_ && majority_.contains(id);
    if (reply != nullptr ? reply->outcome != BatchOutcome::kApplied : failed) {
      unknown_ += reply != nullptr && reply->outcome == BatchOutcome::kUnknown;
      NoteAbsences(*node(id));
      const bool was_dropped = reply != nullptr && request.began_ns <= clients.returned_ns;
      if (!counts || was_dropped || request.began_ns <= SnapshotsEndNs()) {
        clients.has_failed = true;
        return;
      }
      // A node that has reached its limit of overdue requests refuses others until those are
      // settled.
      if (request.began_ns == now_ns() && clients.has_failed) return;
      log::warn("node {} fails a request from {} ms", id, request.began_ns / kMs);
      return Violate(reply != nullptr ? "a write fails" : "a read fails");
    }
    const int64_t seen = reply != nullptr ? std::stoll(reply->bytes.substr(1)) : CounterAt(id);
    if (seen < request.at_least + (reply != nullptr ? 1 : 0)) Violate("a reply is stale");
    counter_ = std::max(counter_, seen);
    acknowledged_ += reply != nullptr;
    if (!counts) return;
    if (reply != nullptr) clients.has_failed = false;
    ++clients.replies[request.client];
    ++result_.answered;
    result_.slow_replies += now_ns() - request.began_ns > DriverOptions().request_timeout_ns;
  }

  // A snapshot replaces the entries that would have produced replies, and its receiver cannot vote
  // for a commit.
  int64_t SnapshotsEndNs() const {
    int64_t end_ns = 0;
    for (const auto& [id, ns] : snapshot_end_ns_) {
      if (majority_.contains(id)) end_ns = std::max(end_ns, ns);
    }
    return end_ns;
  }

  void OnSnapshot(raft::NodeId to, int64_t took_ns) override {
    ++result_.snapshots;
    if (healed_ns_) max_lag_ = std::max<raft::Index>(max_lag_ / 2, 1);
    snapshot_end_ns_[to] = now_ns() + took_ns;
    // The other nodes need a moment to hear of it.
    snapshot_in_flight_.erase(to);
    if (healed_ns_ && NeedsSnapshot(to))
      snapshot_in_flight_[to] = now_ns() + 500 * kMs + round_trip_ns_;
  }

  // A late acknowledgement can make a snapshot unnecessary.
  bool NeedsSnapshot(raft::NodeId id) {
    const Node* leader = Leader();
    return leader != nullptr &&
           machine(id).disk.last_index() < machine(leader->id()).disk.start.index;
  }

  void CheckMayStop(Node& node) {
    std::erase_if(snapshot_in_flight_, [this](const auto& to) { return !NeedsSnapshot(to.first); });
    const bool is_linked = std::ranges::all_of(majority_, [&](raft::NodeId peer) {
      return peer == node.id() || link(node.id(), peer).up;
    });
    // A node publishes the state of its links a moment after it changes.
    if (!is_linked) unlinked_ns_[node.id()] = now_ns();
    if (now_ns() - unlinked_ns_[node.id()] < 200 * kMs || !majority_.contains(node.id())) return;
    for (const auto& [id, known_ns] : snapshot_in_flight_) {
      const bool in_flight = now_ns() >= known_ns && now_ns() < snapshot_end_ns_[id];
      if (in_flight && id != node.id() && majority_.contains(id) && MayStop(node.role().Info())) {
        Violate("a node may stop while another voter receives a snapshot");
      }
    }
  }

  bool IsDrained() {
    Node* leader = Leader();
    if (leader == nullptr) return false;
    const raft::Index last = leader->driver().node().last_index();
    const auto view = machine(leader->id()).disk.engine.NewView(0);
    if (expires_ && !types::CollectExpired(*view, INT64_MAX / 2, 1).empty()) return false;
    const auto is_expected = [this](const Alarm& alarm) {
      if (alarm.name == "member_slow") return !are_alike_;
      return alarm.name == "link_stalled" && !alarm.fails_probes && !sick_.empty();
    };
    return std::ranges::all_of(majority_, [&](raft::NodeId id) {
      const ReplicaInfo info = node(id)->role().Info();
      const TopologyNode* announced = FindNode(info.cluster->topology, id);
      return clients_[id].open.empty() && node(id)->applied() == last &&
             node(id)->driver().pending().size() == 0 &&
             std::ranges::all_of(info.alarms, is_expected) && announced != nullptr &&
             !announced->down && (majority_.size() < size() || MayStop(info));
    });
  }

  void Judge() {
    for (const raft::NodeId id : Ids()) {
      for (const auto& [ticket, request] : clients_[id].open) unknown_ += request.client != kReader;
    }
    for (const raft::NodeId id : majority_) {
      const int64_t counter = CounterAt(id);
      if (counter < acknowledged_) Violate("a write is lost");
      if (counter > acknowledged_ + unknown_) Violate("a write is applied twice, or was refused");
    }
  }

  // In half of the seeds, any number of disks hang for good.
  void CheckProbes() {
    checks_probes_ = true;
    const bool disks_hang = random.OneIn(2);
    for (const raft::NodeId id : Ids()) {
      if (!disks_hang || random.OneIn(2)) continue;
      log::warn("at {} ms, the disk of node {} hangs", now_ns() / kMs, id);
      machine(id).disk_hangs_until_ns = INT64_MAX / 2;
    }
    const auto is_true = [this](const Witnesses::Findings& found) {
      return std::ranges::includes(found.serving, found.ready) &&
             std::ranges::all_of(found.serving, [&](raft::NodeId id) {
               return found.ready.contains(id) || ServesBadly(id);
             });
    };
    const auto has_majority = [this](const Witnesses::Findings& found) {
      return 2 * found.serving.size() > size();
    };
    const Witnesses::Findings found =
        Settle("a probe does not tell whether a node serves", is_true);
    if (!has_majority(found)) {
      result_.outages += disks_hang;
      return;
    }
    // A node that does not serve is the least likely to be missed, so it is stopped last.
    std::vector<raft::NodeId> spare;
    for (const raft::NodeId id : Ids()) {
      if (size() > 1 && node(id) != nullptr && MayStop(node(id)->role().Info()))
        spare.push_back(id);
    }
    const auto is_idle = [&](raft::NodeId id) { return !found.serving.contains(id); };
    if (!std::ranges::all_of(spare, is_idle)) std::erase_if(spare, is_idle);
    if (spare.empty()) return;
    const raft::NodeId stopped = spare[random.Uniform(spare.size())];
    majority_.erase(stopped);
    Kill(stopped);
    ++result_.stops;
    Settle("a node that may stop leaves no serving majority", has_majority);
  }

  // A member that is much slower than the others, or has lost a connection to most of them, fails
  // its probes although its requests may succeed.
  bool ServesBadly(raft::NodeId id) {
    if (sick_.contains(id) && sick_.at(id).is_noticed) return true;
    const bool is_slower = !are_alike_ || machine(id).disk_hangs_until_ns > 0;
    return is_slower &&
           std::ranges::count(node(id)->role().Info().alarms, "member_slow", &Alarm::name) > 0;
  }

  // Within a bounded time, several examinations in a row must give findings for which `holds`.
  Witnesses::Findings Settle(const char* otherwise,
                             const std::function<bool(const Witnesses::Findings&)>& holds) {
    const int64_t patience_ns = 6 * kSecond + 12 * step_ns_;
    const int64_t deadline_ns = now_ns() + ReplaceWithinNs() + 4 * patience_ns;
    Witnesses::Findings found;
    for (int in_a_row = 0; in_a_row < kSettledExaminations;) {
      RunFor(kSecond);
      const std::set<raft::NodeId> served = found.serving;
      found = witnesses_.Examine(patience_ns);
      log::info("at {} ms, serving: {}; ready: {}", now_ns() / kMs, fmt::join(found.serving, " "),
                fmt::join(found.ready, " "));
      in_a_row = !holds(found) ? 0 : found.serving == served ? in_a_row + 1 : 1;
      if (in_a_row > 1 || now_ns() < deadline_ns) continue;
      if (in_a_row == 1 && now_ns() < deadline_ns + 4 * patience_ns) continue;
      Violate(otherwise);
      return {};
    }
    return found;
  }

  LivenessResult result_;
  Witnesses witnesses_{this};
  bool checks_probes_ = false;
  int64_t round_trip_ns_ = 0;  // the longest
  int64_t step_ns_ = 0;        // that and the longest sync
  int64_t ns_per_byte_ = 0;    // of the slowest link and the slowest apply together
  int64_t script_ns_ = 0;
  bool are_alike_ = false;  // all links, and all machines
  size_t value_bytes_ = 0;
  size_t max_inflight_bytes_ = 0;
  bool runs_scripts_ = false;
  bool expires_ = false;

  std::vector<Clients> clients_;  // by node ID
  std::set<raft::NodeId> majority_;
  std::map<raft::NodeId, Sickness> sick_;
  std::set<raft::Term> led_terms_;  // since they fell sick
  std::map<raft::NodeId, std::set<raft::Term>> terms_by_leader_;
  std::optional<int64_t> healed_ns_;
  bool stopped_ = false;  // the clients have
  bool is_stuck_ = false;
  std::map<raft::NodeId, int64_t> snapshot_end_ns_;
  std::map<raft::NodeId, int64_t> snapshot_in_flight_;  // from when the others must know it
  std::map<raft::NodeId, int64_t> unlinked_ns_;         // when it last lacked a link
  raft::Index max_lag_ = kMaxLag;
  uint64_t tickets_ = 0;
  int64_t progress_ns_ = 0;
  int64_t counter_ = 0;  // the highest value that a client has seen
  int64_t acknowledged_ = 0;
  int64_t unknown_ = 0;
};

}  // namespace
}  // namespace metastore::replica::timed

namespace metastore::replica {

LivenessResult RunLivenessSimulation(uint64_t seed, bool drops_probes) {
  timed::Liveness simulation(seed);
  simulation.drops_probes = drops_probes;
  return simulation.Run();
}

}  // namespace metastore::replica
