#include "machine/presence/presence.h"

#include <set>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/parse.h"
#include "engine/core/system_keys.h"

namespace metastore::replica {
namespace {

using engine::ChannelCount;
using engine::Family;

std::string RunKey(uint64_t node) {
  std::string key(engine::kPresencePrefix);
  PutBig64(&key, node);
  return key;
}

std::string SubscribersKey(uint64_t node, const ChannelCount& count) {
  return RunKey(node) + static_cast<char>(count.kind) + count.name;
}

void PutNumber(engine::Txn& txn, const std::string& key, uint64_t number) {
  std::string value;
  PutVarint(&value, number);
  txn.Put(Family::kSystem, key, std::move(value));
}

Status ReadPresence(const engine::View& view, std::map<uint64_t, uint64_t>* runs,
                    engine::SubscriberCounts* subscribers) {
  const std::string_view prefix = engine::kPresencePrefix;
  const auto it = view.NewIterator(Family::kSystem, prefix, engine::PrefixEnd(prefix));
  for (it->Seek(prefix); it->Valid(); it->Next()) {
    std::string_view key = it->key().substr(prefix.size());
    std::string_view value = it->value();
    uint64_t node, number;
    uint8_t kind;
    if (!TakeBig64(&key, &node) || !TakeVarint(&value, &number) || !value.empty()) {
      return Status::Corruption("a record of a node's clients is malformed");
    }
    if (!TakeByte(&key, &kind)) {
      (*runs)[node] = number;
    } else if (kind >= engine::kChannelKinds || number > UINT32_MAX || !runs->contains(node) ||
               !subscribers->Set(node, {static_cast<engine::ChannelKind>(kind), std::string(key),
                                        static_cast<uint32_t>(number)})) {
      return Status::Corruption("a subscriber count is invalid");
    }
  }
  return Status::Ok();
}

// The offline check has no command table.
const commands::CommandSpec* FindCollectionCommand(std::string_view name) {
  for (const auto group :
       {commands::ListCommands(), commands::SortedSetCommands(), commands::StreamCommands()}) {
    for (const commands::CommandSpec& spec : group) {
      if (EqualsIgnoreCase(spec.name, name)) return &spec;
    }
  }
  return nullptr;
}

}  // namespace

Status CheckPresence(const engine::View& view) {
  std::map<uint64_t, uint64_t> runs;
  engine::SubscriberCounts subscribers;
  RETURN_IF_ERROR(ReadPresence(view, &runs, &subscribers));
  Result<WaitRecords> records = ReadWaitRecords(view, FindCollectionCommand);
  RETURN_IF_ERROR(records.status());
  for (const Wait& wait : records->waits) {
    if (!runs.contains(wait.id.node)) return Status::Corruption("a wait belongs to no node");
    const commands::Blocking& blocking = *commands::BlockingOf(*wait.spec);
    for (const std::string& key : commands::KeysWaitedFor(blocking, *wait.spec, wait.Args())) {
      records->rounds.erase({wait.db, key});
    }
  }
  if (records->rounds.empty()) return Status::Ok();
  return Status::Corruption("the wait queues hold a round for a key without waits");
}

Presence::Presence(engine::Engine* engine, uint64_t node, uint64_t incarnation,
                   commands::CommandFinder find_command, WaitQueues::Runner run)
    : engine_(engine),
      node_(node),
      incarnation_(incarnation),
      waits_(engine, find_command, std::move(run)),
      status_(node) {}

void Presence::Reload() {
  runs_.clear();
  status_.subscribers().Clear();
  CHECK_OK(ReadPresence(engine_->txn(), &runs_, &status_.subscribers()));
  waits_.Reload();
  waits_.set_own_node(IsThisRun() ? node_ : 0);
  ++resets_;
  Publish();
}

bool Presence::IsThisRun() const {
  const auto run = runs_.find(node_);
  return run != runs_.end() && run->second == incarnation_;
}

void Presence::BeginEntry(uint64_t index) {
  engine_->txn().events().set_subscribers(&status_.subscribers());
  if (!waits_.empty() || status_.readers().any()) engine_->txn().events().set_key_observer(this);
  status_.readers().BeginEntry();
  waits_.BeginEntry(index);
  vouches_ = false;
}

void Presence::OnTouch(int db, std::string_view key) {
  waits_.OnTouch(db, key);
  status_.readers().OnTouch(db, key);
}

void Presence::BeginBatch(uint64_t node, uint64_t incarnation) {
  batch_node_ = node;
  batch_incarnation_ = incarnation;
  vouches_ = false;
  const auto run = runs_.find(node);
  if (run == runs_.end() || run->second == incarnation) return;
  Forget(node);
  runs_.erase(run);
  RecordRun();
  Serve();
}

void Presence::RecordRun() {
  if (!runs_.emplace(batch_node_, batch_incarnation_).second) return;
  PutNumber(engine_->txn(), RunKey(batch_node_), batch_incarnation_);
  waits_.set_own_node(IsThisRun() ? node_ : 0);
}

bool Presence::AddWait(const WaitRequest& request, const commands::CommandSpec& spec, int db,
                       int protocol) {
  if (engine_->txn().machine_version() < engine::kCurrentRedis) return false;
  RecordRun();
  engine_->txn().events().set_key_observer(this);
  return waits_.Add({.id = {batch_node_, request.id},
                     .db = db,
                     .protocol = protocol,
                     .user = std::string(request.user),
                     .args = {request.command.begin(), request.command.end()},
                     .spec = &spec});
}

void Presence::Apply(const PresenceReport& report) {
  engine::Txn& txn = engine_->txn();
  if (txn.machine_version() < engine::kCurrentRedis) return;
  switch (report.op) {
    case PresenceOp::kVouch:
      vouches_ = true;
      [[fallthrough]];
    case PresenceOp::kCancel:
      for (const uint64_t id : report.numbers) waits_.Cancel({batch_node_, id});
      return;
    case PresenceOp::kConfirm:
      return waits_.Confirm(batch_node_, report.numbers[0]);
    case PresenceOp::kGiveUp:
      return waits_.GiveUp(report.numbers[0]);
    case PresenceOp::kForget:
      for (const uint64_t node : report.numbers) Forget(node);
      return;
    case PresenceOp::kResetSubscribers:
      return DropSubscribers(batch_node_);
    case PresenceOp::kSubscribers:
      for (const ChannelCount& count : report.counts) SetSubscribers(count);
      return;
    case PresenceOp::kPause:
      if (const engine::Interest* interest = txn.events().listeners()) {
        interest->PauseExpiryForPeer(txn.wall_ms() + kPauseLeaseMs);
      }
      return;
  }
}

void Presence::SetSubscribers(const ChannelCount& count) {
  if (!status_.subscribers().Set(batch_node_, count)) return;
  RecordRun();
  changed_ = true;
  const std::string key = SubscribersKey(batch_node_, count);
  if (count.clients == 0) return engine_->txn().Delete(Family::kSystem, key);
  PutNumber(engine_->txn(), key, count.clients);
}

void Presence::DropSubscribers(uint64_t node) {
  for (const ChannelCount& count : status_.subscribers().Remove(node)) {
    engine_->txn().Delete(Family::kSystem, SubscribersKey(node, count));
  }
  changed_ = true;
}

void Presence::Forget(uint64_t node) {
  waits_.CancelAll(node);
  DropSubscribers(node);
  if (node == node_ && IsThisRun()) ++resets_;
}

void Presence::EndEntry() {
  Serve();
  engine::Events& events = engine_->txn().events();
  events.set_subscribers(nullptr);
  events.set_key_observer(nullptr);
  changed_ |= waits_.TakeChanged();
  if (std::exchange(changed_, false) && Publish() && events.listeners() != nullptr)
    events.PresenceChanged();
}

bool Presence::Publish() {
  PresenceStatus::Summary summary;
  summary.oldest_round = waits_.oldest_round();
  summary.newest_round = waits_.newest_round();
  summary.calls = waits_.calls();
  summary.ended_waits = waits_.ended_waits();
  summary.resets = resets_;
  for (const auto& [node, incarnation] : runs_) {
    if (!waits_.Has(node) && !status_.subscribers().Has(node)) continue;
    if (node != node_) summary.occupied.push_back(node);
    if (node == node_) summary.has_earlier_run = incarnation != incarnation_;
  }
  if (summary == published_) return false;
  const bool round_ended =
      published_.oldest_round != 0 && summary.oldest_round != published_.oldest_round;
  const bool urgent = round_ended || summary.calls != published_.calls;
  published_ = std::move(summary);
  status_.Publish(published_);
  return urgent;
}

}  // namespace metastore::replica
