#include "server/dispatch/batches.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/check.h"
#include "commands/core/keys.h"
#include "commands/core/needs_user.h"
#include "commands/core/notify.h"
#include "engine/core/released_versions.h"
#include "machine/logged_reads.h"
#include "machine/prefix.h"
#include "machine/presence/items.h"
#include "machine/routing/fences.h"
#include "replica/scripts/verdict_index.h"

namespace metastore::server {
namespace {

using replica::ItemKind;

constexpr size_t kSpareLists = 8;
// After this many batches in a row without a client that only reads, none is expected.
constexpr uint32_t kBatchesOfAll = 16;

// What else a command does is known before it runs, and has been looked at.
std::optional<std::string_view> UserFor(const Session& session, const Command& command) {
  const commands::User* user = session.login.restricted_user();
  // A token belongs to its user, and a script may follow any prefix.
  if (replica::IsPrefix(*command.spec) && session.login.user != nullptr &&
      (user != nullptr || session.login.user->name() != commands::kDefaultUser)) {
    return session.login.user->name();
  }
  if (user == nullptr || !commands::NeedsUser(*command.spec)) return {};
  return user->name();
}

// A prefix may stand before a script.
bool MayRunScript(const Command& command) {
  return (command.spec->flags & commands::kRunsScript) != 0 || replica::IsPrefix(*command.spec);
}

bool IsScriptOverHttp(const Session& session, const Command& command) {
  return session.kind() == SessionKind::kHttp && MayRunScript(command);
}

bool MayRunScript(const Batches::Target& target) {
  return MayRunScript(*target.command) ||
         std::ranges::any_of(target.queued, [](auto* queued) { return MayRunScript(*queued); });
}

void AddReport(std::string_view report, replica::BatchBuilder* batch) {
  batch->Add(ItemKind::kPresence, 2, 0, commands::Args(&report, 1));
}

}  // namespace

Batches::Batches(replica::Replica* replica, replica::Lane lane, const TurnClock* turn,
                 GroupCommit* group_commit, LoopStats* stats, QueuedWaitIds* wait_ids,
                 const LateWrites* late_writes, Refuse refuse)
    : replica_(replica),
      lane_(lane),
      turn_(turn),
      group_commit_(group_commit),
      stats_(stats),
      wait_ids_(wait_ids),
      late_writes_(late_writes),
      refuse_(std::move(refuse)) {}

void Batches::Add(commands::Args args, Target&& target, Delay delay) {
  const Session& session = *target.session;
  const uint64_t bytes = session.usage.argument_bytes;
  if (IsWorthASync(kEarlyBatchItems) && open_.targets.back().session != &session) {
    Close();
    replica_->EndTurn(/*is_idle=*/false);
  }
  if (!Open(bytes, &target, delay)) return;
  builder_.Add(target.read ? ItemKind::kRead : ItemKind::kWrite, session.protocol, session.db, args,
               UserFor(session, *target.command), IsScriptOverHttp(session, *target.command));
  Added(bytes, std::move(target));
}

void Batches::Add(const Transaction& transaction, Target&& target, Delay delay) {
  const int protocol = target.session->protocol;
  replica::BatchBuilder items;
  for (size_t i = 0; i < transaction.size(); ++i) {
    const Transaction::Queued queued = transaction.at(i);
    if (!queued.in_log()) continue;
    target.queued.push_back(queued.command);
    const bool read = queued.kind == Transaction::Kind::kRead;
    items.Add(read ? ItemKind::kRead : ItemKind::kWrite, protocol, queued.db, queued.args,
              UserFor(*target.session, *queued.command),
              IsScriptOverHttp(*target.session, *queued.command));
  }
  // One that only reads is here because of the size of its replies.
  if (!Open(transaction.bytes(), transaction.writes() > 0 ? &target : nullptr, delay)) return;
  builder_.AddTransaction(protocol, transaction.watched(), &items);
  Added(transaction.bytes(), std::move(target));
}

void Batches::AddMessages(replica::BatchBuilder* messages, Target&& target, Delay delay) {
  const uint64_t bytes = messages->bytes() + target.reply->size();
  if (!Open(bytes, &target, delay)) return;
  builder_.AddTransaction(target.session->protocol, {}, messages);
  Added(bytes, std::move(target));
}

void Batches::AddPlaceholder(Target&& target) {
  const Transaction& reads = *target.reads;
  std::vector<std::string_view> args = {replica::kPlaceholderCommand, "", ""};
  for (size_t i = 0; target.track && i < reads.size(); ++i) {
    const Transaction::Queued read = reads.at(i);
    if (!commands::ReadsItsKeys(*read.command->spec)) continue;
    for (const commands::KeyUse& use : commands::FindKeys(*read.command->spec, read.args)) {
      args.push_back(read.args[static_cast<size_t>(use.position)]);
    }
  }
  const std::string keys = std::to_string(args.size() - replica::kPlaceholderKeysAt);
  args[replica::kPlaceholderKeysAt - 1] = keys;
  if (!Open(reads.bytes(), &target)) return;
  builder_.Add(ItemKind::kRead, target.session->protocol, target.session->db, args);
  Added(reads.bytes(), std::move(target));
}

void Batches::AddWait(const replica::WaitRequest& request, Target&& target) {
  const Session& session = *target.session;
  std::string head;
  if (!Open(session.usage.argument_bytes, &target)) return;
  builder_.Add(ItemKind::kWait, session.protocol, session.db, EncodeWaitRequest(request, &head));
  Added(session.usage.argument_bytes, std::move(target));
}

void Batches::AddAgain(const replica::Item& item, uint64_t bytes, Target&& target, Delay delay) {
  Answered(target);
  if (!Open(bytes, &target, delay)) return;
  builder_.Add(item.kind, item.protocol, item.db, item.args, item.user, item.is_over_http);
  Count(bytes, std::move(target), &open_);
  if (builder_.count() >= kMaxBatchItems) Close();
}

void Batches::Report(const std::vector<std::string>& items, bool vouches,
                     std::function<void(bool applied)> done) {
  replica::BatchBuilder builder;
  for (const std::string& item : items) AddReport(item, &builder);
  Report(&builder, vouches, std::move(done));
}

void Batches::Report(replica::BatchBuilder* items, bool vouches,
                     std::function<void(bool applied)> done) {
  Batch& batch = batches_.emplace_back();
  batch.ticket = next_ticket_++;
  batch.is_write = false;
  batch.on_report = std::move(done);
  batch.counted_bytes = items->bytes() + kCommandOverheadBytes;
  bytes_ += batch.counted_bytes;
  Submit(items, vouches);
}

void Batches::DropScripts(const Session& session) {
  if (session.in_flight.in_log == 0) return;
  Close();
  replica::DropRequest request = {lane_, {}};
  std::vector<replica::CommandRange>& ranges = request.commands;
  for (const Batch& batch : batches_) {
    for (uint64_t i = 0; batch.is_write && i < batch.targets.size(); ++i) {
      const Target& target = batch.targets[i];
      if (target.session != &session || (ranges.empty() && !MayRunScript(target))) continue;
      const bool extends = !ranges.empty() && ranges.back().ticket == batch.ticket &&
                           ranges.back().first + ranges.back().count == i;
      if (!extends) ranges.push_back({batch.ticket, i, 0});
      ++ranges.back().count;
    }
  }
  if (ranges.empty()) return;
  replica_->Submit(replica::kNoLane, 0, replica::VerdictBatch(EncodeDropRequest(request)), 1);
}

void Batches::Ask(const std::function<void(replica::Replica&, replica::Lane, uint64_t ticket)>& ask,
                  Target&& target, std::function<void(std::string_view)> on_answer) {
  Close();
  const uint64_t ticket = next_ticket_++;
  Batch batch;
  batch.ticket = ticket;
  batch.is_write = false;
  batch.start_ns = turn_->boot_ns();
  batch.on_answer = std::move(on_answer);
  Count(target.session->usage.argument_bytes, std::move(target), &batch);
  batches_.push_back(std::move(batch));
  ask(*replica_, lane_, ticket);
}

inline bool Batches::Open(uint64_t bytes, Target* target, Delay delay) {
  if (target != nullptr && !target->read) {
    if (const resp::Refusal* refusal = Refusal(*target->session, delay)) {
      refuse_(std::move(*target), *refusal);
      return false;
    }
  }
  if (builder_.count() == 0 || builder_.bytes() + bytes > kMaxBatchBytes) BeginBatch();
  return true;
}

void Batches::BeginBatch() {
  if (builder_.count() > 0) Close();
  open_.start_ns = turn_->boot_ns();
  if (spare_targets_.empty()) return;
  open_.targets = std::move(spare_targets_.back());
  spare_targets_.pop_back();
}

void Batches::Added(uint64_t bytes, Target&& target) {
  Session::InFlight& in_flight = target.session->in_flight;
  joined_ += in_flight.heard_in == open_number_ &&
             std::exchange(in_flight.joined_in, open_number_) != open_number_;
  target.session->account.work->logged_bytes.Add(bytes);
  Count(bytes, std::move(target), &open_);
  if (builder_.bytes() >= kMaxBatchBytes || builder_.count() >= kMaxBatchItems) Close();
}

void Batches::Count(uint64_t bytes, Target&& target, Batch* batch) {
  ++target.session->in_flight.in_log;
  target.session->account.work->in_log.Add(1);
  ++commands_;
  reads_ += target.read;
  batch->writes += !target.read;
  const uint64_t counted = bytes + kCommandOverheadBytes;
  batch->counted_bytes += counted;
  bytes_ += counted;
  target.counted_bytes = counted;
  target.counted_db = static_cast<uint8_t>(target.session->db);
  bytes_by_database_[target.counted_db] += counted;
  target.session->in_flight.bytes_in_log += counted;
  target.session->in_flight.logged_slots_end =
      std::max(target.session->in_flight.logged_slots_end, target.slot.number() + 1);
  batch->targets.push_back(std::move(target));
}

void Batches::EndOfTurn() {
  all_wait_ = false;
  if (builder_.count() == 0) return;
  if (IsWorthASync(kEarlyBatchItems / 2)) return Close();
  held_until_ns_ =
      group_commit_->HoldUntil(&loop_, open_.targets.size(), builder_.bytes(), turn_->boot_ns());
  if (held_until_ns_ == 0) Close();
}

bool Batches::IsWorthASync(uint32_t items) const {
  return builder_.count() >= items && replica_->SyncsAreQuick();
}

void Batches::Close() {
  if (builder_.count() == 0) return;
  if (before_batch_) before_batch_();
  const uint64_t ticket = next_ticket_++;
  open_.ticket = ticket;
  open_.submitted_ns = turn_->boot_ns();
  held_until_ns_ = INT64_MAX;
  const size_t calls = open_.targets.size();
  batches_of_all_ = heard_ == joined_ ? std::min(batches_of_all_ + 1, kBatchesOfAll) : 0;
  heard_ = joined_ = 0;
  ++open_number_;
  all_wait_ = ++write_batches_ == 1 && batches_of_all_ == kBatchesOfAll;
  // In the books before it is handed over: an answer may be under way at once.
  batches_.push_back(std::exchange(open_, Batch()));
  stats_->batches.Add(1);
  Submit(&builder_, /*vouches=*/true);
  group_commit_->Submitted(&loop_, calls, turn_->boot_ns());
}

void Batches::Submit(replica::BatchBuilder* items, bool vouches) {
  Batch& batch = batches_.back();
  uint32_t count = items->count();
  std::string body = items->Take();
  replica::BatchBuilder first;
  if (batch.is_write && has_round()) routing::AddRound(round_, &first);
  // Messages serve no blocked client, and a report among them would make them wait for the disk.
  const auto publishes = [](const Target& each) { return each.signature == IdleWrites::kMessages; };
  if (!wait_ids_->empty() && !(batch.is_write && std::ranges::all_of(batch.targets, publishes))) {
    const QueuedWaitIds::Cancellations cancellations = wait_ids_->ForBatch(vouches);
    const auto op = vouches ? replica::PresenceOp::kVouch : replica::PresenceOp::kCancel;
    AddReport(replica::EncodeReport(op, cancellations.ids), &first);
    if (!cancellations.renewals.empty()) AddReport(EncodeRenewals(cancellations.renewals), &first);
    batch.vouches = vouches;
    batch.last_cancellation = cancellations.last_serial;
  }
  if (replica_->DiskNearlyFull() && std::ranges::any_of(batch.targets, [](const Target& target) {
        return MayRunScript(target);
      })) {
    constexpr std::string_view kNearFloor[] = {"floor"};
    first.Add(ItemKind::kLowDisk, 2, 0,
              commands::Args(kNearFloor).first(replica_->intake().disk_is_near_floor ? 1 : 0));
  }
  if (first.count() > 0) {
    batch.counted_bytes += first.bytes();
    bytes_ += first.bytes();
    count += first.count();
    body.insert(0, first.Take());
  }
  replica_->SubmitAfter(absences_, lane_, batch.ticket, std::move(body), count);
}

bool Batches::Settle(Batch* batch, replica::BatchOutcome outcome) {
  const bool applied = outcome == replica::BatchOutcome::kApplied;
  const bool is_report = batch->on_report != nullptr;
  if (applied && batch->last_cancellation != 0) wait_ids_->OnApplied(batch->last_cancellation);
  if (batch->vouches && outcome == replica::BatchOutcome::kUnknown) {
    ++doubtful_;
    last_doubtful_ticket_ = std::max(last_doubtful_ticket_, batch->ticket);
  } else if (batch->vouches) {
    wait_ids_->EndVouching(1);
  }
  if (doubtful_ > 0 && applied && (batch->is_write || is_report) &&
      batch->ticket > last_doubtful_ticket_) {
    wait_ids_->EndVouching(std::exchange(doubtful_, 0));
  }
  if (batch->is_write && outcome == replica::BatchOutcome::kUnknown) {
    undecided_ticket_ = std::max(undecided_ticket_, batch->ticket);
  } else if (applied && (batch->is_write || is_report) && batch->ticket > undecided_ticket_) {
    undecided_ticket_ = 0;
  }
  if (!is_report) return false;
  const std::function<void(bool)> done = std::move(batch->on_report);
  Answered(batch);
  done(applied);
  return true;
}

Batches::Batch& Batches::Find(uint64_t ticket) {
  CHECK(!batches_.empty());
  CHECK_GE(ticket, batches_.front().ticket);
  const uint64_t at = ticket - batches_.front().ticket;
  CHECK_LT(at, batches_.size());
  CHECK(!batches_[at].answered);
  return batches_[at];
}

Batches::Batch* Batches::FindBatch(const engine::Origin& origin) {
  if (origin.lane != lane_ || batches_.empty() || origin.ticket < batches_.front().ticket) {
    return nullptr;
  }
  const uint64_t at = origin.ticket - batches_.front().ticket;
  return at >= batches_.size() || batches_[at].answered ? nullptr : &batches_[at];
}

Batches::Target* Batches::Find(const engine::Origin& origin) {
  Batch* const batch = FindBatch(origin);
  if (batch == nullptr || origin.item >= batch->targets.size()) return nullptr;
  return &batch->targets[origin.item];
}

void Batches::OnReported(const engine::Origin& origin) {
  const Batch* const batch = FindBatch(origin);
  if (batch != nullptr && batch->on_report) batch->on_report(/*applied=*/true);
}

bool Batches::HasRoomForRead() const {
  // Apply may then be unable to defer them.
  return reads_ < (replica::DeferredReadsHoldMuch() ? kMaxReadsInLog / 16 : kMaxReadsInLog);
}

bool Batches::TakeViewCredit(Session* session) {
  if (session->in_flight.view_credit == 0 || replica::DeferredReadsHoldMuch()) {
    session->in_flight.view_credit = 1;
    return false;
  }
  --session->in_flight.view_credit;
  return true;
}

void Batches::Answered(const Target& target) {
  // Three times what DeferredReadsHoldMuch allows is still less than what apply allows.
  if (target.read && !replica::DeferredReadsHoldMuch()) {
    target.session->in_flight.view_credit =
        std::min(target.session->in_flight.view_credit + 3, kMaxViewCredit);
  }
  --target.session->in_flight.in_log;
  target.session->account.work->in_log.Add(-uint64_t{1});
  target.session->in_flight.bytes_in_log -= target.counted_bytes;
  bytes_by_database_[target.counted_db] -= target.counted_bytes;
  --commands_;
  reads_ -= target.read;
}

void Batches::Answered(Batch* batch) {
  if (batch->is_write) {
    --write_batches_;
    group_commit_->Answered(loop_, {batch->targets.size(), batch->writes, batch->submitted_ns},
                            open_.targets.size(), turn_->boot_ns());
  }
  batch->answered = true;
  bytes_ -= batch->counted_bytes;
  batch->targets.clear();
  if (spare_targets_.size() < kSpareLists) spare_targets_.push_back(std::move(batch->targets));
  while (!batches_.empty() && batches_.front().answered) batches_.pop_front();
}

}  // namespace metastore::server
