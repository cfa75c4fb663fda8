#include "machine/presence/presence.h"

#include <string>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/parse.h"
#include "commands/blocking.h"
#include "commands/core/keys.h"
#include "commands/core/write_rules.h"
#include "commands/scripting.h"
#include "commands/streams/claim_times.h"
#include "engine/core/save_point.h"
#include "engine/core/system_keys.h"
#include "machine/command_totals.h"
#include "machine/presence/variations.h"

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

Status CheckWait(const ItemToCheck& item) {
  const std::optional<WaitRequest> request = DecodeWaitRequest(item.args);
  if (!request) return Status::Corruption("a malformed wait");
  if (request->command.empty()) return Status::Ok();
  const commands::CommandSpec* spec = item.find_command(request->command[0]);
  const bool blocks = spec != nullptr && commands::UsesWaitQueue(*spec) &&
                      commands::ArityFits(*spec, request->command);
  return blocks ? Status::Ok() : Status::Corruption("a wait whose command cannot block");
}

Status CheckClientReport(const ItemToCheck& item) {
  if (DecodeReport(item.args)) return Status::Ok();
  return Status::Corruption("a malformed report on a node's clients");
}

}  // namespace

Status CheckPresence(const engine::View& view) {
  std::map<uint64_t, uint64_t> runs;
  engine::SubscriberCounts subscribers;
  RETURN_IF_ERROR(ReadPresence(view, &runs, &subscribers));
  Result<WaitRecords> records = ReadWaitRecords(view, FindCollectionCommand);
  RETURN_IF_ERROR(records.status());
  for (const Wait& shape : records->shapes) {
    if (!runs.contains(shape.id.node)) return Status::Corruption("a shape belongs to no node");
  }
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

std::vector<std::string> Presence::Check(const engine::View& view) const {
  const Status status = CheckPresence(view);
  if (status.ok()) return {};
  return {status.message()};
}

std::vector<ItemType> Presence::ItemTypes() const {
  return {{ItemKind::kWait, Touches::kEveryArgument, CheckWait},
          {ItemKind::kPresence, Touches::kNoKeys, CheckClientReport, /*has_reply=*/false}};
}

void Presence::Attach(Host* host) {
  Feature::Attach(host);
  status_.emplace(host->node);
  waits_.emplace(
      &host->engine, host->find_command, &status_->contested(),
      [this](const Wait& wait, const WaitQueues::Keep& keep) { return RunQueued(wait, keep); });
  host->scripting.set_subscribers(&status_->subscribers());
}

void Presence::Load() {
  runs_.clear();
  status_->subscribers().Clear();
  CHECK_OK(ReadPresence(txn(), &runs_, &status_->subscribers()));
  waits_->Reload();
  published_order_.reset();
  waits_->set_own_node(IsThisRun() ? host().node : 0);
  ++resets_;
  Publish();
}

bool Presence::IsThisRun() const {
  const auto run = runs_.find(host().node);
  return run != runs_.end() && run->second == host().incarnation;
}

void Presence::BeginEntry() {
  txn().events().set_subscribers(&status_->subscribers());
  if (!waits_->empty() || status_->readers().any()) WatchKeys();
  status_->readers().BeginEntry();
  waits_->BeginEntry(txn().entry_index());
  vouches_ = false;
}

void Presence::WatchKeys() {
  txn().observers().Add(this);
  WatchItems();
}

bool Presence::Serve() {
  if (status_->readers().has_woken()) status_->readers().Serve(txn());
  return waits_->Serve(vouches_ ? batch_node_ : 0);
}

void Presence::OnTouch(int db, std::string_view key) {
  waits_->OnTouch(db, key);
  status_->readers().OnTouch(db, key);
}

void Presence::BeginBatch(const BatchHeader& header) {
  batch_node_ = header.node;
  batch_incarnation_ = header.incarnation;
  batch_origin_ = {.lane = header.lane, .ticket = header.ticket};
  vouches_ = false;
  const auto run = runs_.find(header.node);
  if (run == runs_.end() || run->second == header.incarnation) return;
  Forget(header.node);
  runs_.erase(run);
  RecordRun();
  Serve();
}

void Presence::RecordRun() {
  if (!runs_.emplace(batch_node_, batch_incarnation_).second) return;
  PutNumber(txn(), RunKey(batch_node_), batch_incarnation_);
  waits_->set_own_node(IsThisRun() ? host().node : 0);
}

Wait Presence::ToWait(const WaitRequest& request, const commands::CommandSpec& spec,
                      const Item& item) const {
  return {.id = {batch_node_, request.id},
          .db = item.db,
          .protocol = item.protocol,
          .user = std::string(request.user),
          .args = {request.command.begin(), request.command.end()},
          .spec = &spec};
}

bool Presence::AddWait(Wait wait) {
  if (txn().machine_version() < engine::kCurrentRedis) return false;
  RecordRun();
  WatchKeys();
  return waits_->Add(std::move(wait));
}

void Presence::Apply(const Item& item, bool own, std::string* reply) {
  if (item.kind == ItemKind::kWait) return RunOrQueue(item, own, reply);
  const PresenceReport report = *DecodeReport(item.args);
  ApplyReport(report);
  const engine::Interest* const interest = txn().events().listeners();
  if (own && report.op == PresenceOp::kSubscribers && interest != nullptr && interest->messages()) {
    txn().events().Reported(batch_origin_);
  }
}

bool Presence::Expand(WaitRequest* request, std::vector<std::string_view>* args) const {
  const Wait* shape = waits_->FindShape({batch_node_, request->shape});
  if (shape == nullptr) return false;
  *args = shape->Args();
  ApplyVariation(*shape->spec, request->variation, args);
  request->user = shape->user;
  request->command = *args;
  return true;
}

std::vector<std::string_view> Presence::CommandOf(const Item& wait) const {
  const std::optional<WaitRequest> request = DecodeWaitRequest(wait.args);
  if (!request) return {};
  if (!request->command.empty()) return {request->command.begin(), request->command.end()};
  // A variation changes no key.
  const Wait* shape = waits_->FindShape({batch_node_, request->shape});
  return shape == nullptr ? std::vector<std::string_view>() : shape->Args();
}

void Presence::OnDecided(const shards::Outgoing& move) {
  if (move.phase == shards::Outgoing::Phase::kReleased) waits_->CancelUnservable();
}

void Presence::RunOrQueue(const Item& item, bool own, std::string* out) {
  WaitRequest request = *DecodeWaitRequest(item.args);
  std::vector<std::string_view> expanded;
  if (request.command.empty() && !Expand(&request, &expanded)) {
    out->append(kUnknownShapeReply);
    return;
  }
  const commands::CommandSpec& spec = *host().find_command(request.command[0]);
  const bool is_shape = request.shape != 0 && request.shape == request.id;
  if (is_shape && txn().machine_version() >= engine::kBoundedWork) {
    RecordRun();
    waits_->AddShape(ToWait(request, spec, item));
  }
  const Item command = {.protocol = item.protocol,
                        .db = item.db,
                        .args = {request.command.begin(), request.command.end()}};
  const size_t start = out->size();
  host().run_command(command, spec, own, out);
  if (!commands::FoundNothing(std::string_view(*out).substr(start))) return;
  if (AddWait(ToWait(request, spec, item))) out->resize(start);
}

std::optional<std::string> Presence::RunQueued(const Wait& wait, const WaitQueues::Keep& keep) {
  if (txn().weight().bytes() >= engine::kMaxEntryWeight / 2 || host().totals.budget.half_spent())
    return {};
  Item command = {.protocol = wait.protocol, .db = wait.db, .args = wait.Args()};
  ApplyVariation(*wait.spec, wait.variation, &command.args);
  // It was admitted when it began to wait.
  commands::RulesOf(txn()).out_of_memory = false;
  commands::RulesOf(txn()).full_databases = 0;
  const CommandTotals before = host().totals;
  engine::SavePoint save_point(&txn());
  std::string reply;
  host().run_command(command, *wait.spec, /*own=*/false, &reply);
  if (keep(reply)) {
    save_point.Keep();
  } else {
    host().totals = before;
  }
  return reply;
}

void Presence::ApplyReport(const PresenceReport& report) {
  if (txn().machine_version() < engine::kCurrentRedis) return;
  switch (report.op) {
    case PresenceOp::kVouch:
      vouches_ = true;
      [[fallthrough]];
    case PresenceOp::kCancel:
      for (const uint64_t id : report.numbers) waits_->Cancel({batch_node_, id});
      return;
    case PresenceOp::kRenew:
      if (txn().machine_version() < engine::kBoundedWork) return;
      for (const Renewal& renewal : report.renewals) waits_->Renew(batch_node_, renewal);
      return;
    case PresenceOp::kConfirm:
      return waits_->Confirm(batch_node_, report.numbers[0]);
    case PresenceOp::kGiveUp:
      return waits_->GiveUp(report.numbers[0]);
    case PresenceOp::kForget:
      for (const uint64_t node : report.numbers) Forget(node);
      return;
    case PresenceOp::kResetSubscribers:
      return DropSubscribers(batch_node_);
    case PresenceOp::kSubscribers:
      for (const ChannelCount& count : report.counts) SetSubscribers(count);
      return;
    case PresenceOp::kPause:
      if (const engine::Interest* interest = txn().events().listeners()) {
        const uint64_t extra_ms =
            report.numbers.empty() ? 0 : std::min(report.numbers[0], kMaxExtraPauseLeaseMs);
        interest->PauseExpiryForPeer(txn().wall_ms() + kPauseLeaseMs +
                                     static_cast<int64_t>(extra_ms));
      }
      return;
  }
}

void Presence::SetSubscribers(const ChannelCount& count) {
  if (!status_->subscribers().Set(batch_node_, count)) return;
  RecordRun();
  changed_ = true;
  const std::string key = SubscribersKey(batch_node_, count);
  if (count.clients == 0) return txn().Delete(Family::kSystem, key);
  PutNumber(txn(), key, count.clients);
}

void Presence::DropSubscribers(uint64_t node) {
  for (const ChannelCount& count : status_->subscribers().Remove(node)) {
    txn().Delete(Family::kSystem, SubscribersKey(node, count));
  }
  changed_ = true;
}

void Presence::Forget(uint64_t node) {
  waits_->CancelAll(node);
  waits_->DropShapes(node);
  DropSubscribers(node);
  if (node == host().node && IsThisRun()) ++resets_;
}

void Presence::EndEntry() {
  Serve();
  engine::Events& events = txn().events();
  events.set_subscribers(nullptr);
  changed_ |= waits_->TakeChanged();
  // During a live import, a pop gets an error instead of waiting.
  std::optional<uint64_t> order;
  if (!commands::RulesOf(txn()).follows_source) order = waits_->last_order();
  if (std::exchange(published_order_, order) != order) status_->contested().SetOrder(order);
  bool urgent = std::exchange(changed_, false) && Publish();
  urgent |= std::exchange(commands::ClaimTimesOf(txn()).moved_forward, false);
  if (urgent && events.listeners() != nullptr) events.PresenceChanged();
}

bool Presence::Publish() {
  PresenceStatus::Summary summary;
  summary.oldest_round = waits_->oldest_round();
  summary.newest_round = waits_->newest_round();
  summary.calls = waits_->calls();
  summary.ended_waits = waits_->ended_waits();
  summary.shared_keys = waits_->shared_keys();
  summary.resets = resets_;
  summary.has_own_waits = waits_->Has(host().node);
  for (const auto& [node, incarnation] : runs_) {
    if (!waits_->Has(node) && !waits_->HasShapes(node) && !status_->subscribers().Has(node))
      continue;
    if (node != host().node) summary.occupied.push_back(node);
    if (node == host().node) summary.has_earlier_run = incarnation != host().incarnation;
  }
  if (summary == published_) return false;
  const bool round_ended =
      published_.oldest_round != 0 && summary.oldest_round != published_.oldest_round;
  const bool urgent = round_ended || summary.calls != published_.calls ||
                      summary.shared_keys != published_.shared_keys;
  published_ = std::move(summary);
  status_->Publish(published_);
  return urgent;
}

}  // namespace metastore::replica
