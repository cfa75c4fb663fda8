// A cluster in simulated time: an event queue, links that behave like the peer connections, and a
// replica whose disk, apply and scripts are slow.
#pragma once

#include <array>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "replica/scripts/supervisor.h"
#include "tests/support/simulated_replica.h"

namespace metastore::replica::timed {

inline constexpr int64_t kMs = 1'000'000;
inline constexpr int64_t kSecond = 1000 * kMs;
// An entry that contains this holds apply like a long script, and needs a verdict.
inline constexpr std::string_view kLongScript = "LONG SCRIPT";

class Timeline {
 public:
  int64_t now_ns() const { return now_ns_; }
  void After(int64_t ns, std::function<void()> event) {
    events_.emplace(now_ns_ + ns, std::move(event));
  }
  void RunNext() {
    const auto next = events_.extract(events_.begin());
    now_ns_ = next.key();
    next.mapped()();
  }

 private:
  int64_t now_ns_ = kSecond;
  std::multimap<int64_t, std::function<void()>> events_;
};

// One direction between two nodes. Each channel delivers in order, or the whole link breaks.
struct Link {
  int64_t latency_ns = 0;
  int64_t ns_per_byte = 0;  // of entries and forwarded batches; other frames are small
  size_t max_queue_bytes = 0;
  bool cut = false;
  bool up = false;                    // as its sender believes
  uint64_t epoch = 0;                 // what was sent in an earlier one is lost
  size_t max_frame_bytes = SIZE_MAX;  // a larger one is lost, and stalls its connection
  uint32_t blocked = 0;               // the channels that never deliver
  std::array<int64_t, wire::kChannels> held_until_ns = {};  // frames arrive only then
  struct Queue {
    std::deque<std::pair<int64_t, size_t>> frames;  // when each has left, and its size
    size_t bytes = 0;
    int64_t stalled_until_ns = 0;  // when the transport has replaced the connection
    // Bytes arrive without a gap during this time, unless the link has broken since that epoch.
    int64_t flows_from_ns = 0;
    int64_t flows_until_ns = 0;
    uint64_t flows_in = 0;
  };
  std::array<Queue, wire::kChannels> queues;
};

class Node;

// What outlives the runs of a node.
struct Machine {
  SimulatedDisk disk;
  RaftRoleOptions options;
  int64_t sync_ns = 0;  // a sync takes between half of this and all of it
  int64_t apply_ns_per_byte = 0;
  int64_t script_ns = 0;
  int64_t period_ns = 0;  // if set, it runs only at the start of each such period
  int64_t disk_hangs_until_ns = 0;
  int64_t apply_lags_until_ns = 0;  // an entry that begins before then computes until then
  uint64_t turns = 0;               // of the raft role
  uint64_t applies = 0;             // how often it has given entries to apply
  Replica* front = nullptr;         // see SimulatedReplica
  std::optional<std::vector<std::function<void()>>> missed;  // the events of a pause
  std::unique_ptr<Node> run;
};

// With the server's default timers.
RaftRoleOptions DefaultOptions();

// The machines and the links between them. Node IDs start at 1.
class World {
 public:
  World(uint64_t seed, size_t nodes)
      : random(seed), machines_(nodes), links_(nodes, std::vector<Link>(nodes)) {}
  virtual ~World() = default;

  size_t size() const { return machines_.size(); }
  Machine& machine(raft::NodeId id) { return machines_[id - 1]; }
  Node* node(raft::NodeId id) { return machine(id).run.get(); }
  Link& link(raft::NodeId from, raft::NodeId to) { return links_[from - 1][to - 1]; }

  void RunFor(int64_t ns);
  // Makes the machine a founder of the cluster.
  void Configure(raft::NodeId id, const RaftRoleOptions& options);
  void Start(raft::NodeId id);
  // Without `closes`, as after a power loss, the peers notice only the silence.
  void Crash(raft::NodeId id, bool closes);
  void Pause(raft::NodeId id, int64_t for_ns);
  void SetCut(raft::NodeId from, raft::NodeId to, bool cut);
  // Runs `event` and then a turn of the node, unless this run of it has ended by then.
  void At(raft::NodeId id, int64_t after_ns, std::function<void(Node&)> event, bool turns = true);

  // `reply` is null for a read, whose `failed` is meaningful instead.
  virtual void OnAnswer(raft::NodeId id, uint64_t ticket, const BatchReply* reply, bool failed) = 0;
  virtual void OnSnapshot(raft::NodeId to, int64_t took_ns) = 0;
  // Called before each periodic turn.
  virtual void OnTick(Node& node) = 0;

  Random random;
  Timeline time;
  int64_t snapshot_ns = 0;
  bool drops_probes = false;    // as between nodes of a release without them
  bool drops_absences = false;  // likewise
  const bool traces = std::getenv("TRACE") != nullptr;  // logs every frame

 private:
  void Break(raft::NodeId from, raft::NodeId to, bool closes);
  void Dial(raft::NodeId from, raft::NodeId to);
  void Tick(Node& node);

  std::vector<Machine> machines_;
  std::vector<std::vector<Link>> links_;
};

class Node final : public SimulatedReplica {
 public:
  Node(World* world, raft::NodeId id);

  raft::NodeId id() const { return id_; }
  using SimulatedReplica::AskToRead;
  using SimulatedReplica::SubmitBatch;
  void Read(uint64_t ticket);
  // From the visible state; empty if the key is missing.
  std::string Get(std::string_view key) const;
  // A turn of the raft role, which also starts the disk and apply if they have work.
  void Turn();
  // Flushes the state and truncates the log, as far as snapshots in flight allow.
  void FlushAndTruncate();
  void OnLink(raft::NodeId peer, bool up);
  raft::Index readable() const override {
    return std::max(shown(), scripts_.log().readable_through());
  }
  int64_t LastSlowFrameNs() const override { return std::min(BootNs(), slow_frame_until_ns_); }

 private:
  int64_t BootNs() const override { return world_->time.now_ns(); }
  int64_t WallMs() const override { return 1'700'000'000'000 + BootNs() / kMs; }
  bool HasListeners() const override { return front_ != nullptr; }
  void Deliver(BatchReply reply) override { world_->OnAnswer(id_, reply.ticket, &reply, false); }
  void Deliver(ReadPermission permission) override {
    world_->OnAnswer(id_, permission.ticket, nullptr, !permission.granted);
  }

  bool HasCapacity(raft::NodeId to, wire::Channel channel, size_t bytes) const override;
  void Send(raft::NodeId to, wire::Channel channel, std::string frame,
            std::shared_ptr<const std::string> rest) override;
  void SendFrame(raft::NodeId /*to*/, std::string /*frame*/) override {}
  void AcceptForwards(bool accept) override { accepts_forwards_ = accept; }
  int64_t LastArrivalNs(raft::NodeId peer, wire::Channel channel) const override;
  void SendState(raft::NodeId to, const raft::SnapshotMetadata& snapshot) override;

  void Apply(std::vector<raft::Entry> entries) override;
  void Install(const raft::SnapshotMetadata& snapshot) override;
  void OnStateReplaced() override { scripts_.log().Resume(); }
  void LookAhead(const std::vector<raft::Entry>& entries) override {
    scripts_.log().OnCommitted(entries, shown());
  }
  bool AwaitsVerdict() const override { return scripts_.log().IsHeld(); }
  int64_t ApplyCpuNs() override;
  Link::Queue& QueueTo(raft::NodeId to, wire::Channel channel) const;
  // Whether a fault of the link swallows the frame.
  bool IsLost(raft::NodeId to, wire::Channel channel, size_t bytes);
  int64_t& ArrivalNs(raft::NodeId from, wire::Channel channel) const {
    return arrivals_ns_[from - 1][static_cast<size_t>(channel)];
  }
  void StartSync();
  void ContinueApply();

  World* const world_;
  const Machine& machine_;
  ScriptSupervisor scripts_;
  int64_t slow_frame_until_ns_ = 0;
  mutable std::vector<std::array<int64_t, wire::kChannels>> arrivals_ns_{world_->size()};
  bool syncing_ = false;
  std::optional<int64_t> computes_until_ns_;  // set while apply is inside an entry
  bool in_script_ = false;
  bool accepts_forwards_ = true;
  std::deque<std::pair<raft::NodeId, std::string>> unread_forwards_;
  std::map<raft::NodeId, raft::Term> sending_in_;  // the term of each transfer in flight
  // The snapshots that this node has sent lately: their index, and until when it is kept.
  std::map<raft::NodeId, std::pair<raft::Index, int64_t>> snapshots_;
};

}  // namespace metastore::replica::timed
