#include "tests/support/timed_node.h"

#include <algorithm>

#include "base/log.h"
#include "commands/core/command_table.h"
#include "replica/peer.pb.h"

namespace metastore::replica::timed {
namespace {

// The server turns every 10 ms. Fewer turns make a seed cheaper, and only delay the timers.
constexpr int64_t kTurnNs = 30 * kMs;
// The time after which the transport replaces a silent connection.
constexpr int64_t kSilenceNs = 4 * kSecond;
// Of each period, a throttled machine runs for this long.
constexpr int64_t kSliceNs = 10 * kMs;
constexpr size_t kSocketBufferBytes = 512;
constexpr int64_t kSnapshotHoldNs = 60 * kSecond;

std::string DescribeFrame(std::string_view bytes) {
  size_t wanted = 0;
  const wire::Frame frame = *wire::TakeFrame(&bytes, &wanted);
  if (frame.type != wire::FrameType::kRaft) {
    return fmt::format("frame {}", static_cast<int>(frame.type));
  }
  const raft::Message message = *wire::DecodeRaft(frame.body);
  return fmt::format("message {} term {} index {} entries {} commit {}{}",
                     static_cast<int>(message.type), message.term, message.log_index,
                     message.entries.size(), message.commit_index, message.reject ? " reject" : "");
}

// False: nothing remains of the frame.
bool RemoveAbsences(std::string* bytes) {
  std::string_view rest = *bytes;
  size_t wanted = 0;
  const wire::Frame frame = *wire::TakeFrame(&rest, &wanted);
  if (frame.type == wire::FrameType::kForward) {
    peer::Forward forward;
    CHECK(forward.ParseFromString(std::string(frame.body)));
    forward.set_absences(UINT64_MAX);
    *bytes = wire::MakeFrame(frame.type, forward);
  }
  return frame.type != wire::FrameType::kAbsences;
}

}  // namespace

RaftRoleOptions DefaultOptions() {
  RaftRoleOptions options;
  options.driver.cut_off_timeout_ns = 2 * kSecond;
  raft::Config& raft = options.driver.raft;
  raft.election_ticks = 55;
  raft.heartbeat_ticks = 5;
  raft.lease_ticks = 45;
  raft.promise_ticks = raft::ShortPromiseTicks(raft);
  return options;
}

void World::RunFor(int64_t ns) {
  bool over = false;
  time.After(ns, [&over] { over = true; });
  while (!over) time.RunNext();
}

void World::Configure(raft::NodeId id, const RaftRoleOptions& options) {
  Machine& founder = machine(id);
  for (raft::NodeId member = 1; member <= size(); ++member) {
    founder.disk.membership.voters.push_back(member);
    founder.disk.membership.peers.push_back(
        {member, "http://node:" + std::to_string(member), false, {}});
  }
  founder.disk.number = id;
  founder.options = options;
  founder.options.topology.own = {id, std::string(kNodeNameSize, static_cast<char>('a' + id)),
                                  "host", 1, false};
}

void World::Start(raft::NodeId id) {
  Machine& started = machine(id);
  ++started.disk.runs;
  started.options.driver.raft.seed = random.Next();
  started.run = std::make_unique<Node>(this, id);
  for (raft::NodeId peer = 1; peer <= size(); ++peer) {
    Dial(id, peer);
    Dial(peer, id);
  }
  Tick(*started.run);
}

void World::Tick(Node& node) {
  OnTick(node);
  // An idle node gets a turn only when it has asked for one, or its clients have brought work.
  At(
      node.id(), kTurnNs,
      [this](Node& later) {
        const bool is_due = time.now_ns() >= later.role().IdleUntilNs();
        if (is_due) later.role().ReadClock();
        Tick(later);
        if (is_due || later.HasWork() || later.driver().IdleUntilNs() == 0) later.Turn();
      },
      /*turns=*/false);
}

void World::Crash(raft::NodeId id, bool closes) {
  node(id)->LosePower(random);
  machine(id).run.reset();
  machine(id).disk.engine.Crash();
  for (raft::NodeId peer = 1; peer <= size(); ++peer) {
    Break(id, peer, closes);
    link(id, peer).up = false;
    Break(peer, id, closes);
  }
}

void World::SetCut(raft::NodeId from, raft::NodeId to, bool cut) {
  if (std::exchange(link(from, to).cut, cut) == cut) return;
  if (cut) {
    Break(from, to, /*closes=*/false);
  } else {
    Dial(from, to);
  }
}

void World::Break(raft::NodeId from, raft::NodeId to, bool closes) {
  Link& broken = link(from, to);
  const uint64_t epoch = ++broken.epoch;
  if (node(from) == nullptr) return;
  At(from, closes ? broken.latency_ns : kSilenceNs, [=, &broken](Node& sender) {
    if (broken.epoch != epoch || !broken.up) return;
    if (closes) sender.role().OnDisconnected(to);
    sender.OnLink(to, false);
  });
}

void World::Dial(raft::NodeId from, raft::NodeId to) {
  Link& dialled = link(from, to);
  if (from == to || dialled.cut || node(from) == nullptr || node(to) == nullptr) return;
  const uint64_t epoch = ++dialled.epoch;
  if (dialled.up) node(from)->OnLink(to, false);
  // The TCP handshake and the Hello take a round trip each.
  At(from, 4 * dialled.latency_ns + kMs, [=, this, &dialled](Node& sender) {
    if (dialled.epoch != epoch) return;
    const Greeting answer = node(to)->role().GreetingTo(from);
    node(to)->role().OnGreeting(from, sender.role().GreetingTo(to));
    sender.role().OnContact(to, {true, true, answer.has_history});
    sender.role().OnGreeting(to, answer);
    sender.OnLink(to, true);
  });
}

void World::At(raft::NodeId id, int64_t after_ns, std::function<void(Node&)> event, bool turns) {
  if (const int64_t period_ns = machine(id).period_ns; period_ns > 0) {
    const int64_t phase_ns = (time.now_ns() + after_ns) % period_ns;
    if (phase_ns >= kSliceNs) after_ns += period_ns - phase_ns;
  }
  auto happen = [this, id, turns, run = machine(id).disk.runs, event = std::move(event)] {
    if (node(id) == nullptr || machine(id).disk.runs != run) return;
    if (turns) node(id)->role().ReadClock();
    event(*node(id));
    if (turns) node(id)->Turn();
  };
  time.After(after_ns, [&missed = machine(id).missed, happen = std::move(happen)] {
    if (missed) {
      missed->push_back(happen);
    } else {
      happen();
    }
  });
}

void World::Pause(raft::NodeId id, int64_t for_ns) {
  machine(id).missed.emplace();
  time.After(for_ns, [this, id] {
    const auto missed = std::exchange(machine(id).missed, std::nullopt);
    for (const auto& event : *missed) event();
  });
}

Node::Node(World* world, raft::NodeId id)
    : SimulatedReplica(id, &world->machine(id).disk, server::FindCommandSpec,
                       world->machine(id).front),
      world_(world),
      machine_(world->machine(id)),
      scripts_({.wake = [] {},
                .submit = [this](std::string batch) { driver().SubmitVerdict(std::move(batch)); },
                .broadcast = [](std::string_view) {}},
               this) {
  Start(machine_.options);
}

void Node::Read(uint64_t ticket) {
  if (!role().gate().MayReadNow(*this)) return AskToRead(ticket);
  Deliver(ReadPermission{ticket, true});
}

std::string Node::Get(std::string_view key) const {
  const std::unique_ptr<engine::View> view = disk_->engine.NewView(0);
  commands::ReadContext context(*view, 0, /*seed=*/0);
  std::string reply;
  resp::Writer writer(&reply, 2);
  CHECK_OK(server::FindCommandSpec("GET")->handler.read(
      context, std::vector<std::string_view>{"GET", key}, writer));
  reply.erase(0, reply.find('\n') + 1);
  return reply.substr(0, reply.rfind('\r'));
}

void Node::Turn() {
  ++world_->machine(id_).turns;
  ContinueApply();
  scripts_.OnTurn(driver().node(), UINT64_MAX, shown());
  OnTurn();
  while (accepts_forwards_ && !unread_forwards_.empty()) {
    CHECK(Receive(unread_forwards_.front().first, unread_forwards_.front().second));
    unread_forwards_.pop_front();
    OnTurn();
  }
  StartSync();
  ContinueApply();
  ServeGranted();
}

void Node::FlushAndTruncate() {
  raft::Index keep_after = UINT64_MAX;
  for (const auto& [peer, sent] : snapshots_) {
    if (BootNs() < sent.second) keep_after = std::min(keep_after, sent.first);
  }
  FlushState(keep_after);
}

void Node::OnLink(raft::NodeId peer, bool up) {
  Link& link = world_->link(id_, peer);
  link.up = up;
  link.queues = {};
  for (const wire::Channel channel : {wire::Channel::kRaft, wire::Channel::kForward}) {
    if (up) {
      role().OnLinkUp(peer, channel);
    } else {
      role().OnLinkDown(peer, channel);
    }
  }
}

Link::Queue& Node::QueueTo(raft::NodeId to, wire::Channel channel) const {
  Link::Queue& queue = world_->link(id_, to).queues[static_cast<size_t>(channel)];
  while (!queue.frames.empty() && queue.frames.front().first <= BootNs()) {
    queue.bytes -= queue.frames.front().second;
    queue.frames.pop_front();
  }
  return queue;
}

bool Node::HasCapacity(raft::NodeId to, wire::Channel channel, size_t bytes) const {
  const Link::Queue& queue = QueueTo(to, channel);
  return queue.frames.empty() || queue.bytes + bytes <= world_->link(id_, to).max_queue_bytes;
}

int64_t Node::LastArrivalNs(raft::NodeId peer, wire::Channel channel) const {
  const Link& link = world_->link(peer, id_);
  const Link::Queue& queue = link.queues[static_cast<size_t>(channel)];
  int64_t& arrival_ns = ArrivalNs(peer, channel);
  if (queue.flows_in == link.epoch && queue.flows_from_ns <= BootNs()) {
    arrival_ns = std::max(arrival_ns, std::min(BootNs(), queue.flows_until_ns));
  }
  return arrival_ns;
}

bool Node::IsLost(raft::NodeId to, wire::Channel channel, size_t bytes) {
  Link& link = world_->link(id_, to);
  Link::Queue& queue = link.queues[static_cast<size_t>(channel)];
  if (BootNs() < queue.stalled_until_ns) return true;
  if ((link.blocked & BitOf(channel)) == 0 && bytes <= link.max_frame_bytes) return false;
  queue.stalled_until_ns = BootNs() + kSilenceNs + 4 * link.latency_ns;
  world_->At(id_, queue.stalled_until_ns - BootNs(), [&link, to, channel](Node& self) {
    if (!link.up) return;
    self.role().OnLinkDown(to, channel);
    self.role().OnLinkUp(to, channel);
  });
  return true;
}

void Node::Send(raft::NodeId to, wire::Channel channel, std::string frame,
                std::shared_ptr<const std::string> rest) {
  if (rest != nullptr) frame += *rest;
  Link& link = world_->link(id_, to);
  if (!link.up || link.cut || world_->node(to) == nullptr) return;
  const bool is_probe = static_cast<wire::FrameType>(frame[1]) == wire::FrameType::kProbe;
  if ((is_probe && world_->drops_probes) || IsLost(to, channel, frame.size())) return;
  if (world_->drops_absences && !RemoveAbsences(&frame)) return;
  int64_t wait_ns = 0;
  const bool fits = channel == wire::Channel::kRaft ||
                    QueueTo(to, channel).bytes < link.max_queue_bytes + kSocketBufferBytes;
  if (world_->traces && !is_probe) {
    log::info("at {} ms, {} to {}: {}, {} bytes{}", BootNs() / kMs, id_, to, DescribeFrame(frame),
              frame.size(), fits ? "" : ", dropped");
  }
  if (!fits) return;
  const int64_t held_ns = link.held_until_ns[static_cast<size_t>(channel)] - BootNs();
  // A probe is sent only on an idle connection, whose socket takes it at once.
  if (channel != wire::Channel::kRaft && !is_probe && held_ns <= 0) {
    Link::Queue& queue = QueueTo(to, channel);
    if (!queue.frames.empty()) wait_ns = queue.frames.back().first - BootNs();
    const int64_t takes_ns = static_cast<int64_t>(frame.size()) * link.ns_per_byte;
    if (takes_ns > kSlowFrameNs) {
      world_->At(to, wait_ns + link.latency_ns + kSlowFrameNs,
                 [&link, epoch = link.epoch, until_ns = BootNs() + wait_ns + takes_ns](Node& node) {
                   if (link.epoch != epoch) return;
                   node.slow_frame_until_ns_ =
                       std::max(node.slow_frame_until_ns_, until_ns + link.latency_ns);
                 });
    }
    if (queue.frames.empty() || queue.flows_in != link.epoch) {
      queue.flows_from_ns = BootNs() + wait_ns + link.latency_ns;
    }
    wait_ns += takes_ns;
    queue.flows_until_ns = BootNs() + wait_ns + link.latency_ns;
    queue.flows_in = link.epoch;
    queue.frames.emplace_back(BootNs() + wait_ns, frame.size());
    queue.bytes += frame.size();
  }
  // Nothing follows from a probe before the next periodic turn, and turns are what a seed costs.
  world_->At(
      to, std::max(wait_ns + link.latency_ns, held_ns),
      [&link, channel, is_probe, epoch = link.epoch, from = id_,
       frame = std::move(frame)](Node& node) {
        if (link.epoch != epoch) return;
        node.ArrivalNs(from, channel) = node.BootNs();
        if (channel != wire::Channel::kForward || is_probe) {
          CHECK(node.Receive(from, frame));
        } else {
          node.unread_forwards_.emplace_back(from, frame);
        }
      },
      /*turns=*/!is_probe);
}

void Node::SendState(raft::NodeId to, const raft::SnapshotMetadata& snapshot) {
  // As SnapshotSender does, it runs one transfer to a peer at a time.
  const raft::Term term = driver().node().term();
  if (std::exchange(sending_in_[to], term) == term) return;
  const Link& link = world_->link(id_, to);
  const int64_t took_ns = world_->snapshot_ns + 2 * link.latency_ns;
  log::info(
      "at {} ms, sending node {} the snapshot {}; its log ends at {}, and this one starts at {}",
      BootNs() / kMs, to, snapshot.index, world_->machine(to).disk.last_index(),
      disk_->start.index);
  snapshots_[to] = {snapshot.index, BootNs() + took_ns + kSnapshotHoldNs};
  world_->OnSnapshot(to, took_ns);
  world_->At(id_, took_ns,
             [this, &link, to, snapshot, epoch = link.epoch, term,
              tables = disk_->engine.Share()](Node& /*self*/) {
               if (driver().node().term() != term) return;
               sending_in_.erase(to);
               Node* receiver = world_->node(to);
               const uint32_t blocked = link.blocked | world_->link(to, id_).blocked;
               const bool ok = link.epoch == epoch && !link.cut && receiver != nullptr &&
                               link.max_frame_bytes == SIZE_MAX &&
                               (blocked & BitOf(wire::Channel::kSnapshot)) == 0;
               if (ok) receiver->ReceiveSnapshot(snapshot, *tables);
               driver().OnSnapshotSent(to, ok, snapshot.index);
             });
}

// Writes that wait are made durable together, as by the log role.
void Node::StartSync() {
  if (unsynced_writes() == 0 || std::exchange(syncing_, true)) return;
  const auto half_ns = static_cast<uint64_t>(machine_.sync_ns / 2);
  const auto took_ns = static_cast<int64_t>(half_ns + world_->random.Uniform(half_ns + 1));
  world_->At(id_, std::max(took_ns, machine_.disk_hangs_until_ns - BootNs()),
             [count = unsynced_writes()](Node& node) {
               node.syncing_ = false;
               node.Sync(count);
             });
}

void Node::Apply(std::vector<raft::Entry> entries) {
  ++world_->machine(id_).applies;
  scripts_.log().OnCommitted(entries, shown());
  SimulatedReplica::Apply(std::move(entries));
}

void Node::Install(const raft::SnapshotMetadata& snapshot) {
  scripts_.log().Abandon();
  SimulatedReplica::Install(snapshot);
}

int64_t Node::ApplyCpuNs() {
  return apply_cpu_ns_ - std::max<int64_t>(0, computes_until_ns_.value_or(0) - BootNs());
}

void Node::ContinueApply() {
  if (computes_until_ns_) {
    if (BootNs() < *computes_until_ns_) return;
    if (in_script_) {
      const std::optional<Ruling> ruling = scripts_.log().TryEnd({.is_long = true}, "");
      if (!ruling) return;
      if (ruling->abandons) to_apply_.clear();
    }
    computes_until_ns_.reset();
    ApplyEntries(1);
    Show();
  }
  PrepareToApply();
  if (to_apply_.empty()) return;
  const raft::Entry& entry = to_apply_.front();
  int64_t took_ns = static_cast<int64_t>(entry.Size()) * machine_.apply_ns_per_byte;
  took_ns = std::max(took_ns, machine_.apply_lags_until_ns - BootNs());
  in_script_ = entry.Data().find(kLongScript) != std::string_view::npos;
  if (in_script_) {
    took_ns += machine_.script_ns;
    scripts_.log().Begin({.id = {entry.index, 0}, .name = "script", .abortable = true});
    scripts_.log().MayContinue({.is_long = true});
  }
  apply_cpu_ns_ += took_ns;
  computes_until_ns_ = BootNs() + took_ns;
  world_->At(id_, took_ns, [](Node& /*self*/) {});
}

}  // namespace metastore::replica::timed
