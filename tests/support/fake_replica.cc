#include "tests/support/fake_replica.h"

#include "acl/user_store.h"
#include "base/check.h"
#include "machine/state_machine.h"
#include "tests/support/fake_clock.h"
#include "tests/support/local_commands.h"
#include "tests/support/memory_engine.h"

namespace metastore::test {
namespace {

using testing_support::MemoryView;
using testing_support::Tables;

constexpr raft::NodeId kThisNode = 1;
constexpr raft::NodeId kOtherNode = 2;
constexpr uint64_t kIncarnation = 1;

commands::CommandFinder FinderOf(const server::CommandTable* table) {
  if (table == &server::CommandTable::All()) return server::FindCommandSpec;
  CHECK(table == &TestCommands());
  return [](std::string_view name) {
    const server::Command* command = TestCommands().Find(name);
    return command == nullptr ? nullptr : command->spec;
  };
}

std::string Line(const replica::Item& item) {
  std::string line = item.kind == replica::ItemKind::kRead ? "read" : "write";
  if (item.kind == replica::ItemKind::kTransaction) {
    line = "transaction:";
    std::string_view items = item.args[1];
    for (replica::Item inner; replica::TakeItem(&items, &inner).ok();) {
      line += " " + Line(inner) + ";";
    }
    return line;
  }
  for (std::string_view arg : item.args) line.append(" ").append(arg);
  return line;
}

template <class Visit>
void Read(const std::string& body, uint32_t count, Visit visit) {
  replica::BatchHeader header;
  header.count = count;
  std::string entry;
  replica::BeginEntry(1, 1, &entry);
  entry += replica::EncodeBatch(header, body);
  replica::EntryReader reader(entry);
  CHECK_OK(reader.ReadHeader());
  CHECK_OK(reader.NextBatch(&header));
  replica::Item item;
  uint32_t seen = 0;
  for (; reader.NextItem(&item).ok(); ++seen) visit(item);
  CHECK_EQ(seen, count);
}

}  // namespace

struct FakeReplica::State {
  explicit State(commands::CommandFinder find_command)
      : machine(&engine, kThisNode, kIncarnation, find_command, &clock) {}

  std::vector<replica::LaneReply> Commit(std::string_view batches) {
    const raft::Index index = machine.applied().index + 1;
    std::string data;
    replica::BeginEntry(clock.WallMs(), /*seed=*/index, &data);
    data += batches;
    std::vector<replica::LaneReply> replies;
    machine.Apply(
        {.term = 1, .index = index, .data = std::make_shared<const std::string>(std::move(data))},
        &replies);
    CHECK(machine.Commit());
    machine.OnRepliesDelivered();
    visible.reset();
    return replies;
  }

  FakeClock clock;
  testing_support::MemoryEngine engine;
  replica::StateMachine machine;
  uint64_t own_seq = 0;
  uint64_t other_seq = 0;
  // The Views of one commit share a copy, because other threads read them while the engine writes.
  std::shared_ptr<const Tables> visible;
};

FakeReplica::FakeReplica(const server::CommandTable* commands)
    : state_(std::make_unique<State>(FinderOf(commands))) {
  state_->machine.set_lanes([this](replica::Lane lane) { return sinks_[lane]; });
  // The first entry brings the current version of the state machine into force.
  state_->Commit({});
  state_->machine.set_interest(&interest());
}

FakeReplica::~FakeReplica() = default;

std::vector<std::string> FakeReplica::Waiting() const {
  std::vector<std::string> lines;
  for (const Batch& batch : batches_) {
    Read(batch.body, batch.count,
         [&lines](const replica::Item& item) { lines.push_back(Line(item)); });
  }
  return lines;
}

void FakeReplica::Apply() {
  Batch batch = std::move(batches_.front());
  batches_.pop_front();
  sinks_[batch.lane]->Deliver(RunAndTell(batch));
}

void FakeReplica::ApplyElsewhere(std::initializer_list<std::string_view> args, int db) {
  Batch batch;
  replica::BatchBuilder builder;
  builder.Add(replica::ItemKind::kWrite, 2, db, std::vector<std::string_view>(args));
  batch.count = 1;
  batch.body = builder.Take();
  batch.own = false;
  RunAndTell(batch);
}

void FakeReplica::Tell(const std::shared_ptr<const engine::CommitEvents>& events) {
  if (events == nullptr) return;
  for (replica::LaneSink* sink : sinks_) sink->Deliver(events);
}

void FakeReplica::SetCopies(std::vector<raft::Index> synced) {
  copies = std::move(synced);
  engine::Events events;
  events.Progress();
  Tell(events.Take(0));
}

void FakeReplica::ApplyAll() {
  while (!batches_.empty()) Apply();
}

void FakeReplica::Refuse(size_t at, replica::BatchOutcome why) {
  Batch batch = std::move(batches_[at]);
  batches_.erase(batches_.begin() + static_cast<ptrdiff_t>(at));
  replica::BatchReply reply;
  reply.ticket = batch.ticket;
  reply.outcome = why;
  sinks_[batch.lane]->Deliver(std::move(reply));
}

void FakeReplica::Permit(bool granted) {
  auto [lane, ticket] = asked_.front();
  asked_.pop_front();
  sinks_[lane]->Deliver(replica::ReadPermission{ticket, granted});
}

void FakeReplica::SpendInApply(int64_t ms) { state_->clock.Advance(ms); }

void FakeReplica::SetLane(replica::Lane lane, replica::LaneSink* sink) {
  if (sinks_.size() <= lane) sinks_.resize(lane + 1);
  sinks_[lane] = sink;
}

void FakeReplica::Submit(replica::Lane lane, uint64_t ticket, std::string body, uint32_t count) {
  CHECK_GT(count, 0u);
  Batch batch{lane, ticket, std::move(body), count};
  if (!at_once) {
    batches_.push_back(std::move(batch));
    ++total_submitted_;  // Another thread that sees this may apply the batch.
    return;
  }
  ++total_submitted_;
  replica::BatchReply reply;
  reply.ticket = ticket;
  reply.outcome = outcome;
  if (reply.outcome == replica::BatchOutcome::kApplied) reply = RunAndTell(batch);
  sinks_[lane]->Deliver(std::move(reply));
}

void FakeReplica::ChangeMembership(replica::MembershipChange change,
                                   std::function<void(const replica::ChangeResult&)> done) {
  changes.push_back(std::move(change));
  done(change_result);
}

void FakeReplica::Reply(replica::Lane lane, uint64_t ticket, std::string_view encoded) {
  replica::BatchReply reply;
  reply.ticket = ticket;
  reply.bytes = encoded;
  reply.ends.push_back({.at = reply.bytes.size()});
  sinks_[lane]->Deliver(std::move(reply));
}

void FakeReplica::RequestRead(replica::Lane lane, uint64_t ticket) {
  if (at_once) {
    bool granted = outcome == replica::BatchOutcome::kApplied;
    sinks_[lane]->Deliver(replica::ReadPermission{ticket, granted});
  } else {
    asked_.emplace_back(lane, ticket);
  }
}

std::unique_ptr<engine::View> FakeReplica::NewView() const {
  std::lock_guard<std::mutex> lock(mutex_);
  ++views_;
  if (state_->visible == nullptr)
    state_->visible = std::make_shared<Tables>(state_->engine.tables());
  return std::make_unique<MemoryView>(state_->visible, state_->clock.WallMs());
}

const replica::PresenceStatus* FakeReplica::presence() const {
  return has_presence ? &state_->machine.presence() : nullptr;
}

replica::ReplicaInfo FakeReplica::Info() const {
  replica::ReplicaInfo info;
  info.id = kThisNode;
  info.role = raft::Role::kLeader;
  info.leader = kThisNode;
  info.term = 1;
  info.has_lease = may_read_now;
  info.applied_index = applied;
  info.copies = copies;
  info.peers = peers;
  info.leader_changes = 1;
  return info;
}

void FakeReplica::StoreUser(const commands::User& user) {
  std::lock_guard<std::mutex> lock(mutex_);
  CHECK_OK(commands::StoreUser(state_->engine.txn(), user));
  state_->Commit({});
  state_->machine.TakeEvents();
}

replica::BatchReply FakeReplica::RunAndTell(const Batch& batch) {
  std::vector<replica::LaneReply> replies;
  std::shared_ptr<const engine::CommitEvents> events;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    const replica::BatchHeader header = {.node = batch.own ? kThisNode : kOtherNode,
                                         .incarnation = kIncarnation,
                                         .seq = ++(batch.own ? state_->own_seq : state_->other_seq),
                                         .lane = batch.lane,
                                         .ticket = batch.ticket,
                                         .count = batch.count};
    replies = state_->Commit(replica::EncodeBatch(header, batch.body));
    events = state_->machine.TakeEvents();
  }
  Tell(events);
  CHECK_EQ(replies.size(), batch.own ? 1u : 0u);
  return batch.own ? std::move(replies[0].reply) : replica::BatchReply();
}

}  // namespace metastore::test
