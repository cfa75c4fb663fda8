#include "tests/support/fake_replica.h"

#include <optional>

#include "acl/user_store.h"
#include "base/check.h"
#include "commands/core/errors.h"
#include "resp/writer.h"
#include "types/core/keyspace.h"

namespace metastore::test {
namespace {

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

FakeReplica::FakeReplica(const server::CommandTable* commands)
    : commands_(commands), scripting_([this](std::string_view name) {
        const server::Command* command = commands_->Find(name);
        return command == nullptr ? nullptr : command->spec;
      }) {
  txn_.events().set_interest(&interest());
  scripting_.trace().Attach(&txn_.events(), SystemClock());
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

void FakeReplica::SetLane(replica::Lane lane, replica::LaneSink* sink) {
  if (sinks_.size() <= lane) sinks_.resize(lane + 1);
  sinks_[lane] = sink;
}

void FakeReplica::Submit(replica::Lane lane, uint64_t ticket, std::string body, uint32_t count) {
  CHECK_GT(count, 0u);
  ++total_submitted_;
  Batch batch{lane, ticket, std::move(body), count};
  if (!at_once) {
    batches_.push_back(std::move(batch));
    return;
  }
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
  return std::make_unique<MemoryTxn>(txn_);
}

replica::ReplicaInfo FakeReplica::Info() const {
  replica::ReplicaInfo info;
  info.id = 1;
  info.role = raft::Role::kLeader;
  info.leader = 1;
  info.term = 1;
  info.has_lease = may_read_now;
  info.applied_index = applied;
  info.copies = copies;
  return info;
}

replica::BatchReply FakeReplica::RunAndTell(const Batch& batch) {
  replica::BatchReply reply;
  std::shared_ptr<const engine::CommitEvents> events;
  {
    std::lock_guard<std::mutex> lock(mutex_);
    reply = Run(batch);
    events = txn_.events().Take(++applied_);
  }
  Tell(events);
  return reply;
}

replica::BatchReply FakeReplica::Run(const Batch& batch) {
  replica::BatchReply reply;
  reply.ticket = batch.ticket;
  txn_.NextEntry(txn_.now_ms());
  Read(batch.body, batch.count, [this, &batch, &reply](const replica::Item& item) {
    engine::Origin origin;
    if (batch.own) {
      origin = {batch.lane, static_cast<uint32_t>(reply.ends.size()), batch.ticket};
    }
    txn_.events().set_origin(origin);
    if (item.kind == replica::ItemKind::kTransaction) {
      RunTransaction(item, batch.own, &reply.bytes);
    } else {
      RunCommand(item, batch.own, &reply.bytes);
    }
    reply.ends.push_back({.at = reply.bytes.size()});
  });
  reply.script_calls = scripting_.trace().TakeStats();
  return reply;
}

void FakeReplica::RunTransaction(const replica::Item& transaction, bool own, std::string* out) {
  resp::Writer writer(out, transaction.protocol);
  std::string_view keys = transaction.args[0];
  for (replica::WatchedKeyView key; replica::TakeWatchedKey(&keys, &key).ok();) {
    if (types::VersionOf(txn_, key.db, key.key) != key.version) return writer.NullArray();
  }
  std::string replies;
  size_t count = 0;
  std::string_view items = transaction.args[1];
  for (replica::Item item; replica::TakeItem(&items, &item).ok(); ++count) {
    RunCommand(item, own, &replies);
  }
  writer.Array(count);
  writer.Raw(replies);
}

void FakeReplica::RunCommand(const replica::Item& item, bool own, std::string* out) {
  const server::Command* command = commands_->Find(item.args[0]);
  CHECK(command != nullptr);
  if (!command->subcommands.empty()) command = command->FindSubcommand(item.args.at(1));
  const size_t start = out->size();
  resp::Writer writer(out, item.protocol);
  Status status;
  std::optional<commands::User> user;
  if (item.user) {
    user = commands::FindUser(txn_, *item.user, server::FindCommandSpec);
  }
  if (item.kind == replica::ItemKind::kWrite) {
    commands::WriteContext context(txn_, item.db);
    context.set_own(own);
    context.set_scripting(&scripting_);
    context.set_user(user ? &*user : nullptr);
    status = command->spec->handler.write(context, item.args, writer);
  } else {
    commands::ReadContext context(txn_, item.db, ++reads_);
    context.set_scripting(&scripting_);
    context.set_user(user ? &*user : nullptr);
    status = command->spec->handler.read(context, item.args, writer);
    commands::NotifyReads(*command->spec, item.args, &txn_.events());
  }
  if (!status.ok()) {
    out->resize(start);
    commands::WriteError(status, writer);
  }
}

}  // namespace metastore::test
