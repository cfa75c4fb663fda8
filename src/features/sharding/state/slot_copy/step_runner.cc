#include "features/sharding/state/slot_copy/step_runner.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "base/text/encodings.h"
#include "commands/core/keys.h"
#include "commands/run/run_command.h"
#include "engine/core/eviction_policy.h"
#include "engine/core/released_versions.h"
#include "features/sharding/state/moves.h"
#include "features/sharding/state/slot_copy/hidden_work.h"
#include "features/sharding/state/slot_copy/replayed_slot.h"
#include "features/sharding/state/slot_copy/staged_value.h"
#include "features/sharding/state/slot_copy/steps.h"
#include "machine/command_totals.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/published.h"
#include "machine/space_limit.h"
#include "types/core/key_uses.h"
#include "types/core/logical_size.h"
#include "types/core/revision.h"
#include "types/core/revision_floor.h"
#include "types/hash.h"
#include "types/string_value.h"
#include "types/tree/writable_tree.h"

namespace metastore::sharding {
namespace {

using shards::Malformed;
using shards::Refusal;

constexpr size_t kShownNameBytes = 64;

// The step had no effect, and fits into a later entry.
Status Deferred() { return Status(Code::kBusy); }

Status Differs(std::string_view key) {
  return Refusal(
      fmt::format("the key '{}' differs on the target", PrintableAscii(key, kShownNameBytes)));
}

// Whether the record's payload can be read without a CHECK, and has a layout of today.
bool IsReadable(const types::Header& header, std::string_view payload) {
  if (header.type == types::Type::kString) {
    return header.form != types::StringForm::kSpread || types::SpreadString::Parse(payload);
  }
  const std::optional<types::CollectionHeader> collection =
      types::CollectionHeader::Parse(&payload);
  return collection && !collection->unpaged();
}

// In its scope a removal takes a revision if it took one on the source, whose change stream
// numbers the removals that it records. The later writes of the command depend on that.
class RemovalRevisions final : public engine::KeyObserver {
 public:
  // `advances` says for each removal how far the command had advanced the counter by then.
  RemovalRevisions(engine::Txn* txn, std::string_view advances)
      : txn_(*txn), start_(txn->last_revision()), advances_(advances) {
    txn_.observers().Add(this);
  }
  ~RemovalRevisions() override { txn_.observers().Remove(this); }
  RemovalRevisions(const RemovalRevisions&) = delete;
  RemovalRevisions& operator=(const RemovalRevisions&) = delete;

  void OnRemove(int /*db*/, std::string_view /*key*/, engine::Removal /*cause*/) override {
    uint64_t advance = 0;
    if (TakeFields(&advances_, advance) && advance > txn_.last_revision() - start_) {
      txn_.NewRevision();
    }
  }

 private:
  engine::Txn& txn_;
  const uint64_t start_;
  std::string_view advances_;
};

class StepRunner {
 public:
  StepRunner(replica::Host& host, shards::Incoming* move)
      : host_(host),
        txn_(host.engine.txn()),
        settings_(engine::SettingsOf(txn_)),
        move_(*move),
        free_bytes_(settings_.maxmemory_bytes - replica::UsedBytes(txn_, settings_) -
                    move->counts.bytes),
        unused_(nullptr, false),
        work_(&txn_) {}

  // Updates the move and the hidden counts, also after an error.
  Status Run(uint64_t first, std::string_view steps) {
    LoadStaged();
    Status status = RunSteps(first, steps);
    if (staged_) staged_->Write(txn_);
    if (!staged_ && was_staged_) txn_.Delete(engine::Family::kSystem, kStagedValueKey);
    // The counter stays above all stored revisions and fencing tokens, hidden ones included.
    txn_.RaiseRevision(highest_revision_);
    const engine::KeyCounts added = work_.added();
    shards::AddHiddenCounts(txn_, added);
    const engine::KeyCounts& old = move_.counts;
    move_.counts = {old.keys + added.keys, old.expiring + added.expiring, old.spread + added.spread,
                    old.bytes + added.bytes};
    return status.code() == Code::kBusy ? Status::Ok() : status;
  }

 private:
  void LoadStaged() {
    staged_ = StagedValue::Read(txn_);
    // A restore may have ended an earlier move.
    if (staged_ && staged_->move_id != move_.id) {
      StagedValue::Discard(txn_);
      staged_.reset();
    }
    was_staged_ = staged_.has_value();
  }

  Status RunSteps(uint64_t number, std::string_view steps) {
    if (number > move_.steps) return Status::Ok();
    for (Step step; !steps.empty(); ++number) {
      if (!step.TakeFrom(&steps) || step.revision >= types::kRevisionBit / 2) return Malformed();
      if (number < move_.steps) continue;
      if (txn_.weight().bytes() >= engine::kMaxEntryWeight / 2 ||
          host_.totals.budget.half_spent()) {
        return Deferred();
      }
      RETURN_IF_ERROR(CheckCapacity(step));
      RETURN_IF_ERROR(RunStep(step));
      ++move_.steps;
    }
    return Status::Ok();
  }

  // The target evicts once the slots are its own. A volatile policy can evict only keys with a TTL,
  // whose share of the bytes is estimated from their number.
  bool CanEvictForArrivals() const {
    const engine::EvictionPolicy policy = engine::EvictionPolicy::Named(settings_.maxmemory_policy);
    if (txn_.machine_version() < engine::kShardRepairs || !policy.evicts()) return false;
    const engine::KeyCounts all = txn_.Counts(types::PrefixOf(txn_, 0));
    return !policy.only_volatile ||
           all.bytes / std::max<int64_t>(1, all.keys) * (all.keys - all.expiring) <=
               settings_.maxmemory_bytes;
  }

  Status CheckCapacity(const Step& step) const {
    if (settings_.maxmemory_bytes == 0) return Status::Ok();
    const int64_t needed = work_.added().bytes + (staged_ ? staged_->bytes : 0) +
                           types::kKeyOverheadBytes + std::ssize(step.body);
    if (needed <= free_bytes_ || CanEvictForArrivals()) return Status::Ok();
    return Refusal("the slots would exceed the target's maxmemory; raise it, or move fewer slots");
  }

  Status RunStep(const Step& step) {
    highest_revision_ = std::max(highest_revision_, step.revision);
    if (step.kind == Step::Kind::kRecord) return ImportRecord(step.body);
    const int64_t time_ms = step.time_ms == 0 ? 0 : *Shifted(step.time_ms, move_.shift_ms);
    const engine::Txn::AsOf as_of(txn_, time_ms, step.revision);
    Status status = ChangeKeys(step);
    highest_revision_ = std::max(highest_revision_, txn_.last_revision());
    return status;
  }

  Status ChangeKeys(const Step& step) {
    switch (step.kind) {
      case Step::Kind::kPage:
        return StagePage(step.body);
      case Step::Kind::kRow:
        return StageRow(step.body);
      case Step::Kind::kKey:
        return StoreKey(step.body);
      case Step::Kind::kShiftFields:
        return ShiftFields(step.body);
      case Step::Kind::kCommand:
        return Replay(step.body);
      case Step::Kind::kDelete:
        return DeleteKey(step.body);
      case Step::Kind::kExpireFields:
        return ExpireFields(step.body);
      case Step::Kind::kRecord:
        break;
    }
    return Malformed();
  }

  Status CheckKey(std::string_view key) const {
    if (!move_.slots.ContainsKey(key)) return Malformed();
    if (!replica::IsExempt(settings_, 0, key)) return Status::Ok();
    return Refusal("a key of the source has the name of the target's change stream");
  }

  // Returns the collection ID of the staged value.
  uint64_t Stage(size_t bytes) {
    if (!staged_) staged_ = StagedValue{move_.id, txn_.NewVersion()};
    staged_->bytes += static_cast<int64_t>(bytes);
    return staged_->collection;
  }

  Status StagePage(std::string_view body) {
    uint64_t number = 0;
    if (!TakeFields(&body, number) || !page_.Decode(body)) return Malformed();
    engine::PageEdit create = {engine::PageEdit::kCreate};
    create.index = page_.level();
    create.amount = page_.allocated();
    create.data = body.substr(body.size() - page_.bytes());
    txn_.EditPage({Stage(body.size()), number}, create);
    return Status::Ok();
  }

  Status StageRow(std::string_view body) {
    std::string_view suffix;
    if (!TakeFields(&body, suffix)) return Malformed();
    const std::string prefix = types::ElementPrefix(engine::Family::kData, Stage(body.size()));
    txn_.Put(engine::Family::kData, prefix + std::string(suffix), std::string(body));
    return Status::Ok();
  }

  bool TakeDetached(std::string_view* body, std::vector<engine::PageId>* pages) const {
    uint64_t count = 0;
    if (!TakeFields(body, count)) return false;
    for (uint64_t number = 0; pages->size() < count;) {
      if (!staged_ || !TakeFields(body, number)) return false;
      pages->push_back({staged_->collection, number});
      if (txn_.GetPage(pages->back()) == nullptr) return false;
    }
    return true;
  }

  Status StoreKey(std::string_view body) {
    std::string_view key;
    std::vector<engine::PageId> detached;
    if (!TakeFields(&body, key) || !TakeDetached(&body, &detached)) return Malformed();
    RETURN_IF_ERROR(CheckKey(key));
    std::optional<types::Header> header = types::Record::ParseHeader(&body);
    if (!header || !IsReadable(*header, body)) return Malformed();
    types::WritableKey target(txn_, 0, key);
    if (target.found() != nullptr) return Differs(key);
    header->deadline_ms = Shifted(header->deadline_ms, move_.shift_ms);
    if (types::Record::CollectionId(*header, body) == 0) {
      if (staged_) return Malformed();
      target.Put(*header, body);
      return Status::Ok();
    }
    std::string payload(body.substr(0, 1));
    PutBig64(&payload, Stage(0));
    target.Put(*header, payload.append(body.substr(payload.size())));
    for (const engine::PageId& page : detached) {
      types::WritableTree(txn_, page.collection, types::TreeKind::kElements).Detach(page.number);
    }
    staged_.reset();
    return Status::Ok();
  }

  // Takes the name of a hash that must exist.
  Result<types::WritableHash> TakeHash(std::string_view* body, std::string_view* key) {
    if (!TakeFields(body, *key)) return Malformed();
    RETURN_IF_ERROR(CheckKey(*key));
    Result<types::WritableHash> hash = types::WritableHash::Open(txn_, 0, *key);
    if (!hash.ok() || hash->size() == 0) return Differs(*key);
    return hash;
  }

  Status ShiftFields(std::string_view body) {
    std::string_view key;
    Result<types::WritableHash> hash = TakeHash(&body, &key);
    RETURN_IF_ERROR(hash.status());
    std::string_view field;
    for (int64_t deadline_ms = 0; TakeFields(&body, field, deadline_ms);) {
      hash->Expire(field, *Shifted(deadline_ms, move_.shift_ms),
                   types::FieldExpiryCondition::kIfAny);
    }
    hash->Save();
    return Status::Ok();
  }

  Status ExpireFields(std::string_view body) {
    std::string_view key;
    Result<types::WritableHash> hash = TakeHash(&body, &key);
    RETURN_IF_ERROR(hash.status());
    uint64_t left = 0;
    if (!TakeFields(&body, left)) return Malformed();
    if (left >= hash->size()) return Differs(key);
    hash->EraseExpired(hash->size() - left);
    const bool agrees = hash->size() == left;
    hash->Save();
    return agrees ? Status::Ok() : Differs(key);
  }

  Status DeleteKey(std::string_view key) {
    RETURN_IF_ERROR(CheckKey(key));
    types::WritableKey target(txn_, 0, key);
    if (target.found() == nullptr) return Differs(key);
    target.Delete();
    return Status::Ok();
  }

  // Fills args_. Null unless they are a command that a move of these slots replays.
  const commands::CommandSpec* TakeCommand(std::string_view body) {
    args_.clear();
    while (!body.empty()) {
      if (!TakeBytes(&body, &args_.emplace_back())) return nullptr;
    }
    const commands::CommandSpec* spec = args_.empty() ? nullptr : host_.find_command(args_[0]);
    if (spec != nullptr) spec = commands::FindSubcommand(spec, args_);
    if (spec == nullptr || spec->handler.write == nullptr || !commands::ArityFits(*spec, args_)) {
      return nullptr;
    }
    const std::optional<int> slot = ReplayedSlot(txn_, *spec, args_);
    return slot && move_.slots.Contains(*slot) ? spec : nullptr;
  }

  Status Replay(std::string_view body) {
    int protocol = 0;
    bool in_script = false;
    uint64_t outcome = 0;
    std::string_view random;
    std::string_view removals;
    if (!TakeFields(&body, protocol, in_script, outcome, random, removals)) return Malformed();
    const commands::CommandSpec* const spec = TakeCommand(body);
    if (spec == nullptr || (protocol != 2 && protocol != 3)) return Malformed();

    const commands::Route route = {
        .kind = commands::Route::kReplay,
        .view = &txn_,
        .txn = &txn_,
        .sender = {.scripting = &host_.scripting, .in_script = in_script},
        .entry = &host_.totals.budget};
    reply_.clear();
    resp::Writer reply(&reply_, protocol);
    const bool has_whole_budget = host_.totals.budget.unspent();
    const Random own_random = txn_.random();
    txn_.random() = DecodeRandom(random).value_or(own_random);
    RemovalRevisions numbering(&txn_, removals);
    const Status status = commands::RunCommand(route, *spec, /*db=*/0, args_, reply).status;
    txn_.random() = own_random;

    if (commands::IsOverBudget(status)) {
      return has_whole_budget ? Refusal("a write exceeds the target's command-memory") : Deferred();
    }
    if (OutcomeOf(status, reply_, txn_.last_revision()) == outcome) return Status::Ok();
    return Refusal(fmt::format("'{} {}' had another result on the target",
                               PrintableAscii(args_[0], kShownNameBytes),
                               PrintableAscii(args_.size() > 1 ? args_[1] : "", kShownNameBytes)));
  }

  Status ImportRecord(std::string_view body) {
    uint8_t tag = 0;
    if (!TakeFields(&body, tag)) return Malformed();
    if (participants_.empty()) participants_ = shards::ParticipantsOf(host_.features);
    const auto found = std::ranges::find(participants_, tag, &shards::Participant::tag);
    if (found == participants_.end()) return Refusal("the target runs an older version");
    const Status status = (*found)->ImportRecord(move_, body);
    return status.ok() ? status : Refusal(status.message());
  }

  replica::Host& host_;
  engine::Txn& txn_;
  const engine::ClusterSettings& settings_;
  shards::Incoming& move_;
  const int64_t free_bytes_;  // below maxmemory, before this item
  const types::UseRecorder::Scope unused_;
  const HiddenWork work_;
  std::optional<StagedValue> staged_;
  bool was_staged_ = false;
  uint64_t highest_revision_ = 0;
  std::vector<shards::Participant*> participants_;
  engine::Page page_;
  std::vector<std::string_view> args_;
  std::string reply_;
};

}  // namespace

Result<std::string> ApplySteps(replica::Host& host, std::string_view request) {
  engine::Txn& txn = host.engine.txn();
  shards::ShardId from = 0;
  uint64_t id = 0;
  uint8_t version = 0;
  std::string_view settings;
  uint64_t first = 0;
  if (!TakeFields(&request, from, id, version, settings, first)) return Malformed();
  std::optional<shards::Incoming> move = shards::ReadIncoming(txn);
  if (!move || move->from != from || move->id != id) return Refusal("the target ended the move");
  if (version > txn.machine_version()) return Refusal("the target runs an older version");
  if (settings != ReplaySettings(engine::SettingsOf(txn))) {
    return Refusal("stream-idmp-duration or stream-idmp-maxsize differs between the shards");
  }
  if (!move->prepared) {
    types::ExemptFromFloor(txn, move->slots);
    const Status status = StepRunner(host, &*move).Run(first, request);
    move->touched_ms = txn.now_ms();
    shards::WriteIncoming(txn, *move);
    if (!status.ok()) {
      host.features.Get<Moves>().AbortIncoming();
      return status;
    }
  }
  return shards::EncodeFields(move->steps, move->shift_ms);
}

}  // namespace metastore::sharding
