#include "machine/state_machine.h"

#include <algorithm>

#include "acl/user_store.h"
#include "base/algorithms/elementary.h"
#include "base/coding.h"
#include "base/dry_run.h"
#include "base/glob.h"
#include "base/last_words.h"
#include "base/memory_budget.h"
#include "base/unwind.h"
#include "commands/core/errors.h"
#include "commands/core/idle_polls.h"
#include "commands/core/notify.h"
#include "commands/core/write_rules.h"
#include "commands/run/admission.h"
#include "commands/run/bounded_read.h"
#include "commands/run/run_command.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/save_point.h"
#include "engine/core/system_keys.h"
#include "engine/core/uncharged.h"
#include "machine/cluster_options.h"
#include "machine/prefix.h"
#include "machine/routing/gate.h"
#include "machine/settings_item.h"
#include "raft/membership.h"
#include "resp/writer.h"
#include "types/core/key_uses.h"
#include "types/core/keyspace.h"
#include "types/core/logical_size.h"
#include "types/core/watch.h"
#include "types/legacy/conversion.h"

namespace metastore::replica {
namespace {

using engine::Family;

// session value    := incarnation:be64 seq:be64 ended:(nothing | 0x01)
// membership value := index:be64 membership      (the entry that brought it; 0: the first one)

}  // namespace

StateMachine::StateMachine(engine::Engine* engine, raft::NodeId node, uint64_t incarnation,
                           CommandFinder find_command, const Clock* clock)
    : engine_(engine),
      node_(node),
      incarnation_(incarnation),
      find_command_(find_command),
      clock_(clock),
      scripting_(find_command),
      read_seeds_(incarnation),
      statistics_{CommandTimer(clock)},
      host_{*engine,
            node,
            incarnation,
            find_command,
            *clock,
            scripting_,
            totals_,
            statistics_,
            membership_,
            features_,
            [this](const Item& item, const commands::CommandSpec& spec, bool own,
                   std::string* out) { ApplyCommand(item, spec, own, /*earlier_bytes=*/0, out); }} {
  for (Feature* feature : features_) feature->Attach(&host_);
  // The engine may outlive an earlier state machine and its Interest, to which Reload publishes.
  engine_->txn().events().set_interest(nullptr);
  Reload();
}

StateMachine::~StateMachine() = default;

bool AppliedMembership::IsWithout(raft::NodeId id, raft::Position added) const {
  const raft::Peer* member = raft::FindPeer(membership, id);
  return index > added.index && (member == nullptr || member->added != added);
}

raft::Position StateMachine::DecodeApplied(std::string_view record) {
  std::optional<engine::Applied> applied = engine::DecodeApplied(record);
  CHECK(applied.has_value());
  return {applied->term, applied->index};
}

AppliedMembership StateMachine::DecodeMembership(std::string_view record) {
  AppliedMembership applied;
  CHECK(TakeBig64(&record, &applied.index));
  Result<raft::Membership> membership = raft::DecodeMembership(record);
  CHECK_OK(membership.status());
  applied.membership = std::move(*membership);
  return applied;
}

void StateMachine::AdoptMembership(const raft::Membership& membership) {
  if (!membership_.membership.voters.empty() || membership.voters.empty()) return;
  membership_ = {0, membership};
  membership_dirty_ = true;
}

void StateMachine::Reload() {
  CHECK_EQ(uncommitted_bytes(), 0u);
  applied_ = {};
  entry_time_ms_ = 0;
  membership_ = {};
  sessions_.clear();
  digest_points_.clear();
  touched_sessions_.clear();
  host_.must_commit = storing_reply_ = shares_reads_ = false;
  engine_->txn().digest().Restore(0);
  const engine::Txn& txn = engine_->txn();
  settings_ = engine::ReadEntrySettings(txn);
  if (const Status released = CheckReleased(settings_.machine_version); !released.ok()) {
    EndProcess(EXIT_FAILURE, released.message());
  }
  for (Feature* feature : features_) feature->Load();
  gate_.dropped().Load(txn);
  types::ForgetScriptOrder(engine_->txn());
  engine_->txn().events().PublishMachineVersion(settings_.machine_version);
  scripting_.trace().Attach(&engine_->txn().events(), clock_);
  std::string record;
  if (!txn.Get(Family::kSystem, engine::kAppliedKey, &record)) return;
  applied_ = DecodeApplied(record);
  const engine::Applied applied = *engine::DecodeApplied(record);
  entry_time_ms_ = applied.now_ms;
  engine_->txn().digest().Restore(applied.digest);
  if (txn.Get(Family::kSystem, engine::kMembershipKey, &record)) {
    membership_ = DecodeMembership(record);
  }
  const std::string first(engine::kSessionPrefix);
  auto it = txn.NewIterator(Family::kSystem, first, engine::PrefixEnd(first));
  for (it->Seek(first); it->Valid(); it->Next()) {
    std::string_view key = it->key().substr(first.size());
    std::string_view value = it->value();
    raft::NodeId node;
    CHECK(TakeBig64(&key, &node));
    SessionState& session = sessions_[node];
    CHECK(TakeBig64(&value, &session.incarnation));
    CHECK(TakeBig64(&value, &session.seq));
    session.ended = !value.empty();
  }
  auto own = sessions_.find(node_);
  if (own != sessions_.end() && own->second.incarnation == incarnation_) {
    own_seq_ = std::max(own_seq_, own->second.seq);
  }
  abandoned_.erase(abandoned_.begin(), abandoned_.upper_bound(own_seq_));
}

bool StateMachine::Abandon(uint64_t seq) { return seq > own_seq_ && abandoned_.insert(seq).second; }

void StateMachine::Apply(const raft::Entry& entry, std::vector<LaneReply>* replies) {
  engine_->txn().digest().Entry(entry.index);
  const uint64_t own_seq = own_seq_;
  try {
    ApplyEntry(entry, replies);
  } catch (const unwind::Abandoned&) {
    own_seq_ = own_seq;  // its batches remain unanswered
    engine_->txn().Discard();
    engine_->txn().observers().Clear();
    throw;
  }
  engine_->txn().observers().Clear();
  if (entry.index % kDigestInterval == 0) {
    digest_points_.push_back({entry.index, engine_->txn().digest().value()});
  }
}

void StateMachine::ApplyEntry(const raft::Entry& entry, std::vector<LaneReply>* replies) {
  CHECK_EQ(entry.index, applied_.index + 1);
  CHECK_GE(entry.term, applied_.term);
  applied_ = {entry.term, entry.index};
  dirty_ = true;
  if (entry.type == raft::EntryType::kConfChange) {
    membership_ = {entry.index, raft::MembershipOf(entry)};
    membership_dirty_ = true;
    for (Feature* feature : features_) feature->OnMembershipChanged();
    EndSessionsOfStrangers();
    return;
  }
  std::string_view data = entry.Data();
  if (data.empty()) return;  // the no-op of a term
  EntryReader reader(data);
  reader.ReadHeaderOrEnd();
  // The leader's clock may be behind that of the leader before it; time in the log never goes
  // back, or a key that had expired could live again.
  entry_time_ms_ = std::max(entry_time_ms_, reader.now_ms());
  CHECK(!host_.must_commit);
  engine_->txn().BeginEntry(entry.index, entry_time_ms_, reader.seed());
  engine_->txn().set_machine_version(reader.version());
  engine_->txn().digest().set_covers_system(reader.version() >= engine::kGuardedApply);
  ApplySettings(reader);
  const MathScope math(reader.version() >= engine::kPortableMath ? PortableMath() : LegacyMath());
  totals_.budget = commands::EntryBudget(reader.command_memory_bytes());
  totals_.shared_reads = 0;
  scripting_.set_limits(reader.script_limits().Within(reader.command_memory_bytes()));
  const engine::DatabaseMap databases = engine_->txn().databases();
  scripting_.SetMachineVersion(reader.version());
  scripting_.set_limits_weight(totals_.budget.limits_weight(engine_->txn()));
  host_.item_watchers.clear();
  for (Feature* feature : features_) feature->BeginEntry();
  gate_.BeginEntry(entry.index, reader.version());
  if (dry_run_) return dry_run_(&reader);
  const WorkWatch::Scope watched(gate_.watch());
  const GlobPoll glob_poll(WorkWatch::Poll);
  ApplyBatches(&reader, replies);
  was_published_ = false;
  gate_.dropped().EndEntry(engine_->txn(), [this](const Drop& drop) { return IsPast(drop); });
  for (Feature* feature : features_) feature->EndEntry();
  types::JournalRemovals(engine_->txn());
  gate_.Settle();
  engine_->txn().digest().State(engine::EncodeDatabases(engine_->txn().databases()));
  if (reader.version() >= engine::kCurrentRedis) {
    engine_->txn().digest().State(std::to_string(types::LogicalBytes(engine_->txn())));
  }
  if (engine_->txn().databases().prefix != databases.prefix) host_.must_commit = true;
}

void StateMachine::ApplySettings(const EntryReader& reader) {
  const engine::EntrySettings settings = reader.SettingsAfter(settings_);
  if (reader.version() < engine::kGuardedApply || settings == settings_) return;
  engine::Txn& txn = engine_->txn();
  if (settings_.machine_version < engine::kPagedCollections) {
    types::RequestConversion(txn);
    types::BeginCensus(txn);
  }
  if (settings_.machine_version < engine::kBoundedWork &&
      settings.machine_version >= engine::kRuleSets) {
    StartWithRedisRules(txn);
    features_.Get<ClusterOptions>().TellNode();
  }
  settings_ = settings;
  txn.events().PublishMachineVersion(settings.machine_version);
  txn.set_expiry_offset_ms(settings.expiry_offset_ms);
  txn.Put(Family::kSystem, engine::kEntrySettingsKey, engine::EncodeEntrySettings(settings));
}

void StateMachine::EndSessionsOfStrangers() {
  for (auto& [node, session] : sessions_) {
    if (session.ended || raft::IsMember(membership_.membership, node)) continue;
    session.ended = true;
    Touch(node);
  }
}

bool StateMachine::IsPast(const Drop& drop) const {
  const auto found = sessions_.find(drop.node);
  if (found == sessions_.end()) return false;
  const SessionState& session = found->second;
  if (session.incarnation != drop.incarnation) return session.incarnation > drop.incarnation;
  return session.seq >= drop.seq || session.ended;
}

void StateMachine::ApplyBatches(EntryReader* reader, std::vector<LaneReply>* replies) {
  for (;;) {
    BatchHeader header;
    Status next = reader->NextBatch(&header);
    if (next.code() == Code::kNotFound) return;
    CHECK_OK(next);
    SessionState& session = sessions_[header.node];
    const bool own = header.node == node_ && header.incarnation == incarnation_;
    if (header.incarnation < session.incarnation && !session.ended) {  // of an earlier run
      outlived_ |= own;
      continue;
    }
    // The end of the old run is part of the state even if nothing of the new one is applied here,
    // or a replica that reads its state anew would go on with the old run.
    if (header.incarnation != session.incarnation) {
      session = {header.incarnation, 0, false};
      Touch(header.node);
    }
    // A repeat is skipped, and so is a batch behind a gap: the missing ones are on their way from
    // the same node, followed by this one again.
    if (header.seq != session.seq + 1) continue;
    session.seq = header.seq;
    session.ended = false;
    was_published_ = early_.HasPublished(header);
    for (Feature* feature : features_) feature->BeginBatch(header);
    Touch(header.node);
    if (!own) {
      ApplyBatch(header, reader, nullptr);
      continue;
    }
    own_seq_ = header.seq;
    LaneReply answer;
    answer.lane = header.lane;
    answer.reply.ticket = header.ticket;
    ApplyBatch(header, reader, &answer.reply);
    // An empty batch replaces one that was withdrawn or has timed out. After a timeout, the client
    // has had its answer, whichever of the two is applied.
    if (header.count == 0) answer.reply.outcome = BatchOutcome::kNotApplied;
    if (abandoned_.erase(header.seq) == 0) replies->push_back(std::move(answer));
  }
}

void StateMachine::Touch(raft::NodeId node) {
  if (std::find(touched_sessions_.begin(), touched_sessions_.end(), node) ==
      touched_sessions_.end()) {
    touched_sessions_.push_back(node);
  }
}

void StateMachine::ApplyBatch(const BatchHeader& header, EntryReader* reader, BatchReply* reply) {
  constexpr uint32_t kCommandsPerPace = 256;
  const bool own = reply != nullptr;
  std::string* const bytes = own ? &reply->bytes : &unsent_;
  if (own) reply->ends.reserve(header.count);
  reply_keeper_.BeginBatch(header.lane, reply);
  logged_reply_bytes_ = 0;
  batch_node_ = header.node;
  uint32_t count = 0;
  DroppedCommands::Command command = {header.node, header.incarnation, header.lane, header.ticket};
  routing::Gate* const slots =
      engine::SlotStatesOf(engine_->txn()) != nullptr ? &features_.Get<routing::Gate>() : nullptr;
  for (;;) {
    if (count % kCommandsPerPace == 0) {
      if (pace_) pace_(reader->unread_items().size() + reader->unread_batches().size());
      if (own) statistics_.timer.Restart();
    }
    Status next = reader->NextItem(&item_);
    if (next.code() == Code::kNotFound) break;
    CHECK_OK(next);
    ++count;
    for (Feature* watcher : host_.item_watchers) watcher->BetweenItems(&item_);
    if (!IsCommandKind(item_.kind) && !features_.Find(item_.kind)->type.has_reply) {
      RunItem(item_, own, bytes);
      host_.Settle();
      continue;
    }
    const bool dropped = !gate_.dropped().empty() && gate_.dropped().Contains(command);
    ++command.number;
    if (dropped) {
      if (!own) continue;
      resp::Writer(bytes, item_.protocol)
          .Error("ERR the command was dropped: its client was killed");
      reply->ends.push_back({bytes->size()});
      continue;
    }
    if (slots != nullptr && slots->TurnsAway(item_, reply)) continue;
    const auto number = static_cast<uint32_t>(own ? reply->ends.size() : 0);
    engine_->txn().events().set_origin(own ? engine::Origin{header.lane, number, header.ticket}
                                           : engine::Origin());
    if (!own) {
      RunItem(item_, own, bytes);
      bytes->clear();
      host_.Settle();
      continue;
    }
    const size_t start = bytes->size();
    const uint64_t changes = totals_.changes - idle_polls_;
    lookups_.counts = {};
    refusal_ = resp::Cause::kNone;
    RunItem(item_, own, bytes);
    if (deferred_ != nullptr) [[unlikely]] {
      reply->views.push_back(std::move(deferred_));
      reply->ends.push_back({.at = bytes->size(), .routed = Routed::kDeferred});
    } else {
      reply_keeper_.Keep(start, item_.kind == ItemKind::kTransaction);
      reply->ends.push_back({bytes->size()});
    }
    reply->ends.back().lookups = lookups_.counts;
    reply->ends.back().refusal = refusal_;
    reply->ends.back().changed = totals_.changes - idle_polls_ != changes;
    reply->ends.back().wakes = host_.Settle();
    statistics_.timer.EndItem(reply);
  }
  CHECK_EQ(count, header.count);
  for (Feature* watcher : host_.item_watchers) watcher->BetweenItems(nullptr);
  if (own) reply->script_calls = scripting_.trace().TakeStats();
  // The memory limits count a batch's replies by their size. One that went to disk or was dropped
  // has left its capacity behind. Growth alone leaves less than this.
  constexpr size_t kSpareBytes = 1024;
  if (bytes->capacity() > 2 * bytes->size() + kSpareBytes) bytes->shrink_to_fit();
}

void StateMachine::RunItem(const Item& item, bool own, std::string* out) {
  if (item.kind == ItemKind::kRead && !own) return;
  Result<const commands::CommandSpec*> spec = CheckItem(item, find_command_);
  CHECK_MSG(spec.ok(), "the log holds " + spec.status().message());
  gate_.BeginItem(item.kind);
  // The scope of an item that is not a command covers the keys that it deletes or imports.
  const types::UseRecorder::Scope uses(host_.uses, /*counts=*/true);
  for (Feature* watcher : host_.item_watchers) watcher->BeforeItem(item);
  if (item.kind == ItemKind::kRead && reply_keeper_.has_lane())
    return RunOrDefer(item, **spec, out);
  if (*spec != nullptr) return ApplyCommand(item, **spec, own, /*earlier_bytes=*/0, out);
  if (item.kind == ItemKind::kTransaction) return RunGuardedTransaction(item, own, out);
  features_.Find(item.kind)->feature->Apply(item, own, out);
}

void StateMachine::ApplyCommand(const Item& item, const commands::CommandSpec& spec, bool own,
                                size_t earlier_bytes, std::string* out) {
  if (IsPrefix(spec)) return RunPrefixed(item, spec, own, earlier_bytes, out);
  const size_t start = out->size();
  // Who is gone by now may do nothing.
  std::optional<commands::User> user;
  if (item.user) {
    const engine::NodeLocalWork uncharged(engine_->txn());  // only one node runs a read
    user = commands::FindUser(engine_->txn(), *item.user, find_command_);
    if (!user) user.emplace(std::string(*item.user));
  }
  if (item.kind == ItemKind::kRead && IsSharedRead(spec)) {
    RunSharedRead(item, spec, own, user ? &*user : nullptr, out);
  } else if (item.kind == ItemKind::kRead && storing_reply_) {
    RunStoredRead(item, spec, own, earlier_bytes, out);
  } else if (item.kind == ItemKind::kRead) {
    RunRead(item, spec, user ? &*user : nullptr, earlier_bytes, out);
  } else {
    const engine::EffectDigest& digest = engine_->txn().digest();
    const uint64_t before = digest.value();
    engine::Events& events = engine_->txn().events();
    const auto told = was_published_ ? std::optional(events.mark()) : std::nullopt;
    RunWrite(item, spec, own, user ? &*user : nullptr, out);
    if (told) events.RollBack(*told);
    if (const uint64_t after = digest.value(); after != before) {
      ++totals_.changes;
      idle_polls_ += engine_->txn().Attached<commands::IdlePolls>().TakeAreAll(before, after);
    }
  }
  if (!own) return;
  commands::NotifyReads(spec, item.args, &engine_->txn().events());
  statistics_.timer.EndCommand(spec, item.args, static_cast<int64_t>(out->size() - start),
                               own_clients_);
}

commands::Route StateMachine::RouteOf(commands::Route::Kind kind, bool own,
                                      const commands::User* user) {
  return {.kind = kind,
          .view = &engine_->txn(),
          .sender = {.user = user,
                     .scripting = &scripting_,
                     .is_own = own,
                     .in_script = storing_reply_},
          .lookups = &lookups_,
          .uses = host_.uses,
          .entry = kind == commands::Route::kLog ? &totals_.budget : nullptr};
}

commands::Route StateMachine::OwnReadRoute(const commands::User* user) {
  commands::Route route = RouteOf(commands::Route::kRead, /*own=*/true, user);
  route.sender.encoding = &own_clients_.encoding_limits;
  route.seeds = &read_seeds_;
  return route;
}

void StateMachine::RunRead(const Item& item, const commands::CommandSpec& spec,
                           const commands::User* user, size_t earlier_bytes, std::string* out) {
  engine::Txn& txn = engine_->txn();
  commands::Route route = OwnReadRoute(user);
  route.earlier_reply_bytes = earlier_bytes;
  const size_t start = out->size();
  const Status stopped = gate_.RunRead(spec.name, [&] {
    // A read-only script has a watcher of its own.
    const bool is_script = (spec.categories & commands::kAclScripting) != 0;
    const WorkWatch::Scope watched(is_script ? nullptr : gate_.watch());
    const Status status = commands::RunWhole(route, spec, item.db, item.args, item.protocol, out);
    if (!status.ok()) refusal_ = resp::Refusal::Of(status).cause;
    commands::NotifyMisses(txn, item.db, spec, item.args, &txn.events());
  });
  if (stopped.ok()) return;
  out->resize(start);
  resp::Writer reply(out, item.protocol);
  commands::WriteError(stopped, reply);
}

void StateMachine::RunWrite(const Item& item, const commands::CommandSpec& spec, bool own,
                            const commands::User* user, std::string* out) {
  engine::Txn& txn = engine_->txn();
  commands::RulesOf(txn).is_over_http = item.is_over_http;
  commands::Route route = RouteOf(commands::Route::kLog, own, user);
  route.txn = &txn;
  route.sender.is_read_only = item.kind == ItemKind::kRead;
  resp::Writer reply(out, item.protocol);
  const size_t start = out->size();
  const auto run = [&] {
    return commands::RunCommand(route, spec, item.db, item.args, reply).status;
  };
  // Verdicts name a run by its number in the entry, and this refusal has none.
  const Status status = commands::IsReadOnlyFor(txn, spec)
                            ? run()
                            : gate_.Run(RunKind::kCommand, spec.name, item.args.size(), run);
  if (!status.ok()) Fail(status, start, out);
  if (storing_reply_) write_status_ = status;
}

void StateMachine::Fail(const Status& status, size_t start, std::string* out) {
  out->resize(start);
  resp::Writer reply(out, 2);
  commands::WriteError(status, reply);
  refusal_ = resp::Refusal::Of(status).cause;
  if (status.code() == Code::kLimit && engine_->txn().machine_version() >= engine::kBacklogs) {
    reached_limit_ = status;
  }
}

void StateMachine::CompleteBatch() {
  engine::Txn& txn = engine_->txn();
  for (raft::NodeId node : touched_sessions_) {
    const SessionState& session = sessions_[node];
    std::string value;
    PutBig64(&value, session.incarnation);
    PutBig64(&value, session.seq);
    if (session.ended) value.push_back('\1');
    txn.Put(Family::kSystem, engine::SessionKey(node), std::move(value));
  }
  touched_sessions_.clear();
  if (membership_dirty_) {
    std::string value;
    PutBig64(&value, membership_.index);
    value += raft::EncodeMembership(membership_.membership);
    txn.Put(Family::kSystem, engine::kMembershipKey, std::move(value));
    membership_dirty_ = false;
  }
  for (Feature* feature : features_) feature->BeforeCommit();
  txn.Put(
      Family::kSystem, engine::kAppliedKey,
      engine::EncodeApplied({applied_.index, applied_.term, entry_time_ms_, txn.digest().value()}));
}

void StateMachine::Stage() {
  CHECK(!host_.must_commit);
  CompleteBatch();
  engine_->Stage();
}

bool StateMachine::Commit(bool may_wait) {
  if (!dirty_) return true;
  CompleteBatch();
  if (!engine_->Commit(may_wait)) return false;
  for (Feature* feature : features_) feature->AfterCommit();
  MemoryBudget::EndLargeWrite();
  dirty_ = false;
  host_.must_commit = false;
  return true;
}

}  // namespace metastore::replica
