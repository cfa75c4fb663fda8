#include "tests/shard_simulator/shard_node.h"

#include <fmt/format.h>

#include <set>
#include <utility>

#include "commands/core/command_table.h"
#include "features/sharding/node/duties.h"
#include "features/sharding/node/messages.h"
#include "machine/shards/items.h"
#include "machine/shards/move_records.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/published.h"

namespace metastore::sharding {
namespace {

constexpr int64_t kTickMs = 10;
constexpr int64_t kRequestTimeoutMs = 2000;

Status NoAnswer() { return {Code::kUnavailable, "no answer"}; }

bool IsPrepare(std::string_view message) {
  const std::optional<LogMessage> item = AsLogMessage(message);
  return item && item->kind == shards::kMoveItem &&
         item->request.starts_with(static_cast<char>(shards::MoveRequest::kPrepare));
}

}  // namespace

class ShardNode::TaskPort final : public Port {
 public:
  explicit TaskPort(ShardNode* node) : node_(*node), world_(node->world_), tasks_(node->tasks_) {}

  Result<std::string> Propose(replica::ItemKind kind, std::string_view request) override {
    if (tasks_.stopped()) return NoAnswer();
    replica::BatchBuilder batch;
    batch.Add(kind, 2, 0, {&request, 1});
    const Awaited<replica::BatchReply> reply = node_.Submit(std::move(batch));
    if (!Arrives(reply, 2 * kRequestTimeoutMs)) return NoAnswer();
    if ((*reply)->outcome != replica::BatchOutcome::kApplied) return NoAnswer();
    return shards::ParseItemReply((*reply)->bytes);
  }

  Result<std::unique_ptr<engine::View>> Read() override {
    if (tasks_.stopped()) return NoAnswer();
    const Awaited<std::unique_ptr<engine::View>> view = node_.Read();
    if (!Arrives(view, 2 * kRequestTimeoutMs) || **view == nullptr) return NoAnswer();
    return std::move(**view);
  }

  std::unique_ptr<engine::View> Peek() override { return node_.Peek(); }

  CallId Send(ShardId to, std::string message) override {
    const auto reply = std::make_shared<std::optional<Result<std::string>>>();
    const CallId call = ++last_call_;
    calls_[call] = {to, reply};
    if (tasks_.stopped() || node_.detached()) return call;
    if (world_.options().announces_release_early && IsPrepare(message)) AnnounceRelease(to);
    ++world_.traffic().messages;
    world_.traffic().bytes += message.size();
    const auto answer = [message = std::move(message), reply,
                         caller = node_.address_](ShardNode& receiver) {
      if (receiver.detached()) return;
      receiver.Spawn([message, reply, caller, &receiver](Port& port) {
        const Result<std::string> result = Answer(port, message);
        if (receiver.tasks_.stopped()) return;
        World& world = receiver.world_;
        world.traffic().bytes += result.ok() ? result->size() : result.status().message().size();
        world.Send(
            receiver.address_, caller, [reply, result](ShardNode&) { *reply = result; }, false);
      });
    };
    world_.Send(node_.address_, MemberOf(to), answer, /*repeats=*/true);
    return call;
  }

  Result<std::string> Await(CallId id, int64_t timeout_ms) override {
    const OpenCall call = calls_.extract(id).mapped();
    if (call.reply->has_value() || (timeout_ms > 0 && Arrives(call.reply, timeout_ms))) {
      return **call.reply;
    }
    if (timeout_ms > 0) silent_.insert(call.to);
    return NoAnswer();
  }

  bool Leads() override { return !tasks_.stopped() && node_.leads() && !node_.detached(); }
  bool Sleep(int64_t ms) override {
    tasks_.Wait(ms);
    return Leads();
  }
  bool AwaitChange(uint64_t seen, int64_t ms) override {
    const shards::Published& published = shards::PublishedOf(interest());
    tasks_.Wait(ms, [&published, seen] { return published.version() != seen; });
    return Leads();
  }
  int64_t now_ns() override { return node_.BootNs(); }
  const engine::Interest& interest() override { return node_.interest_; }
  NodeFacts facts() override {
    NodeFacts facts;
    facts.move_batch_bytes = world_.options().move_batch_bytes;
    return facts;
  }

 private:
  struct OpenCall {
    ShardId to = 0;
    Awaited<Result<std::string>> reply;
  };

  template <class T>
  bool Arrives(const Awaited<T>& answer, int64_t ms) {
    return tasks_.Wait(ms, [&answer] { return answer->has_value(); });
  }

  // The leader that the map names, or any member after a call has gone unanswered.
  Address MemberOf(ShardId to) {
    const std::shared_ptr<const shards::ShardMap> map = shards::PublishedOf(interest()).map();
    const shards::Shard* const shard = map == nullptr ? nullptr : map->Find(to);
    if (silent_.erase(to) > 0 || shard == nullptr || shard->topology.leader == raft::kNoNode) {
      return world_.AnyMember(to);
    }
    return {to, shard->topology.leader};
  }

  void AnnounceRelease(ShardId to) {
    node_.Spawn([to](Port& port) {
      std::optional<shards::Outgoing> move = shards::ReadOutgoing(*port.Peek());
      if (!move) return;
      move->phase = shards::Outgoing::Phase::kReleased;
      port.Await(port.Send(to, MessageFor(shards::kMoveItem,
                                          shards::EncodeFields(shards::MoveRequest::kDecide,
                                                               move->Encode()))),
                 kTickMs)
          .ok();
    });
  }

  ShardNode& node_;
  World& world_;
  Tasks& tasks_;
  CallId last_call_ = 0;
  std::map<CallId, OpenCall> calls_;
  std::set<ShardId> silent_;
};

ShardNode::ShardNode(World* world, Address address, replica::SimulatedDisk* disk, int64_t skew_ms)
    : SimulatedReplica(address.node, disk, server::FindCommandSpec),
      world_(*world),
      address_(address),
      skew_ms_(skew_ms),
      tasks_(&world->now_ms()) {
  state_machine_.set_interest(&interest_);
  replica::RaftRoleOptions options;
  options.driver.script_limits = {.steps = 100'000, .memory_bytes = 8 << 20};
  options.driver.raft.seed = world->random().Next();
  options.driver.raft.election_ticks = 30;
  options.driver.raft.heartbeat_ticks = 5;
  options.driver.raft.lease_ticks = 27;
  options.driver.request_timeout_ns = kRequestTimeoutMs * 1'000'000;
  options.driver.log_retain_bytes = 4000;
  options.topology.own = {id_, fmt::format("{:020x}{:020x}", address.shard, id_),
                          fmt::format("10.0.{}.{}", address.shard, id_), 6379, false};
  Start(options);
}

int64_t ShardNode::WallMs() const { return WallMsAt(world_.now_ms()) + skew_ms_; }

bool ShardNode::detached() const {
  const std::shared_ptr<const shards::ShardMap> map = shards::PublishedOf(interest_).map();
  return map != nullptr && map->detached;
}

void ShardNode::Rouse() {
  roused_ = true;
  role().ReadClock();
}

void ShardNode::Advance() {
  const bool ticks = world_.now_ms() % kTickMs == 0;
  Random& random = world_.random();
  if (!tasks_.Run() && !std::exchange(roused_, false) && !ticks && !HasWork()) return;
  role().ReadClock();
  SyncSome(random);
  ApplySome(random);
  if (ticks && leads()) RunJobs(random);
  if (ticks && random.OneIn(100)) FlushState();
  OnTurn();
  if (ticks && leads()) StartDuties();
}

void ShardNode::StartDuties() {
  if (shards::PublishedOf(interest_).map() == nullptr || detached()) return;
  for (const Duty& duty : Duties()) {
    if (!running_duties_.insert(duty.name).second) continue;
    Spawn([this, &duty](Port& port) {
      duty.run(port);
      running_duties_.erase(duty.name);
    });
  }
}

void ShardNode::Spawn(std::function<void(Port&)> function) {
  tasks_.Spawn([this, function = std::move(function)] {
    TaskPort port(this);
    function(port);
  });
}

void ShardNode::Greet(ShardNode& peer) {
  Rouse();
  greeted_.insert(peer.id_);
  const replica::Greeting hello = peer.role().GreetingTo(id_);
  role().OnContact(peer.id_, {true, true, hello.has_history});
  role().OnGreeting(peer.id_, hello);
  role().OnLinkUp(peer.id_, replica::wire::Channel::kRaft);
  role().OnLinkUp(peer.id_, replica::wire::Channel::kForward);
}

Awaited<replica::BatchReply> ShardNode::Submit(replica::BatchBuilder batch) {
  Rouse();
  const uint64_t ticket = next_ticket_++;
  auto reply = writes_[ticket] = std::make_shared<std::optional<replica::BatchReply>>();
  SubmitBatch(ticket, &batch);
  return reply;
}

Awaited<std::unique_ptr<engine::View>> ShardNode::Read() {
  Rouse();
  auto view = std::make_shared<std::optional<std::unique_ptr<engine::View>>>();
  if (role().gate().MayReadNow(*this)) {
    *view = Peek();
    return view;
  }
  const uint64_t ticket = next_ticket_++;
  reads_[ticket] = view;
  AskToRead(ticket);
  return view;
}

std::unique_ptr<engine::View> ShardNode::Peek() {
  return disk_->engine.NewView(role().gate().ViewTimeMs());
}

void ShardNode::Deliver(replica::BatchReply reply) {
  const auto waiting = writes_.extract(reply.ticket);
  if (waiting.empty()) return world_.Fail("two answers to one batch");
  *waiting.mapped() = std::move(reply);
}

void ShardNode::Deliver(replica::ReadPermission permission) {
  const auto waiting = reads_.extract(permission.ticket);
  if (waiting.empty()) return world_.Fail("two answers to one read");
  *waiting.mapped() = permission.granted ? Peek() : nullptr;
}

void ShardNode::SendFrame(raft::NodeId to, std::string frame) {
  const auto receive = [from = id_, frame = std::move(frame)](ShardNode& node) {
    ShardNode* const sender = node.world_.Find({node.address_.shard, from});
    if (sender != nullptr && !node.greeted_.contains(from)) node.Greet(*sender);
    if (!node.Receive(from, frame)) node.world_.Fail("a frame was refused");
  };
  world_.Send(address_, {address_.shard, to}, receive, /*repeats=*/false);
}

void ShardNode::SendState(raft::NodeId to, const raft::SnapshotMetadata& snapshot) {
  world_.Send(
      address_, {address_.shard, to},
      [snapshot, tables = disk_->engine.Share()](ShardNode& node) {
        node.ReceiveSnapshot(snapshot, *tables);
      },
      /*repeats=*/false);
  tasks_.Spawn([this, to, index = snapshot.index] {
    tasks_.Wait(kTickMs);
    if (!tasks_.stopped()) driver().OnSnapshotSent(to, true, index);
  });
}

}  // namespace metastore::sharding
