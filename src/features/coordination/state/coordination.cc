#include "features/coordination/state/coordination.h"

#include "acl/user.h"
#include "base/dry_run.h"
#include "base/parse.h"
#include "engine/core/cluster_settings.h"
#include "features/coordination/state/lock.h"
#include "features/coordination/state/lock_moves.h"
#include "features/coordination/state/lock_position.h"
#include "features/coordination/state/lock_sweep.h"
#include "features/coordination/state/raise_revision.h"
#include "features/coordination/state/token_moves.h"
#include "machine/cleanup_job.h"
#include "machine/fields.h"
#include "machine/new_history.h"
#include "machine/routing/command_slot.h"
#include "machine/shards/items.h"

namespace metastore::coordination {
namespace {

// What one item removes, roughly.
constexpr uint64_t kClaimsPerItem = 2000;
constexpr uint64_t kTokensPerItem = 1024;

std::unique_ptr<replica::jobs::Job> MakeSweepJob(std::string_view name, uint64_t unit,
                                                 uint64_t (*count)(const engine::View&)) {
  return std::make_unique<replica::jobs::CleanupJob>(
      replica::jobs::JobTraits{.name = name, .unit = unit}, replica::ItemKind::kSweep,
      [count](const replica::jobs::Round& round) { return Steady(round, count(round.view)); });
}

// The stored revisions and locks stay valid: the lost history gave those numbers the same meaning,
// and a holder may still be at work. Positions in the change stream may name lost entries.
void BeginNewHistory(engine::Txn& txn, std::string_view wall_time) {
  int64_t now_ms = 0;
  if (!ParseInt64(wall_time, &now_ms)) return;
  RaiseCounter(txn, replica::RevisionAfter(txn.last_revision(), txn.wall_ms(), now_ms));
  if (engine::KeyOwner* const stream = txn.observers().owner()) stream->OnAllRevised();
}

}  // namespace

std::vector<replica::ItemType> Coordination::ItemTypes() const {
  return {{replica::ItemKind::kSweep},
          {replica::kNewHistoryItem, replica::Touches::kAllKeys, shards::CheckOneArgument}};
}

void Coordination::Apply(const replica::Item& item, bool /*own*/, std::string* /*reply*/) {
  if (item.kind == replica::kNewHistoryItem) return BeginNewHistory(txn(), item.args[0]);
  tokens_->Sweep(txn(), TokenLimits::Of(engine::SettingsOf(txn())));
  SweepLocks(txn());
}

void Coordination::Load() {
  host().replies = this;
  tokens_ = std::make_unique<TokenStore>();
  if (!DryRun::active()) tokens_->Load(txn());  // this reads every token
}

void Coordination::BeginEntry() {
  if (!DryRun::active()) tokens_->BeginEntry(txn());
  item_ = nullptr;
  if (engine::SlotStatesOf(txn()) != nullptr) WatchItems();
}

std::optional<int> Coordination::SlotOfToken() const {
  if (item_ == nullptr || engine::SlotStatesOf(txn()) == nullptr) return std::nullopt;
  const int slot =
      routing::SlotOfItem(*item_, host().find_command, engine::SettingsOf(txn()).change_stream);
  return slot >= 0 && slot < kSlots ? slot : kUnmovingSlot;
}

void Coordination::AddJobs(const replica::jobs::JobOptions& /*options*/,
                           replica::jobs::Jobs* jobs) const {
  jobs->push_back(MakeSweepJob("locks", kClaimsPerItem, CountExpiredClaims));
  jobs->push_back(MakeSweepJob("tokens", kTokensPerItem, CountTokensToSweep));
}

Result<std::string_view> Coordination::Admit(const replica::Item& once, uint64_t fingerprint) {
  admitted_ = {once.user.value_or(commands::kDefaultUser), once.args[1], fingerprint,
               static_cast<uint8_t>(once.protocol), SlotOfToken()};
  return tokens_->Admit(txn(), TokenLimits::Of(engine::SettingsOf(txn())), admitted_);
}

std::vector<replica::RecordType> Coordination::RecordTypes() const {
  const auto is_position = [](replica::SystemRecord record) {
    return LockPosition::Decode(record.value).has_value();
  };
  return {{engine::kTokensPrefix},
          {kLockPositionPrefix, is_position, "a position among the locks does not decode"}};
}

std::vector<uint64_t> Coordination::CollectionIds(const engine::View& /*view*/) const {
  return {kLockTreesId};
}

std::vector<std::string> Coordination::Check(const engine::View& view) const {
  std::vector<std::string> problems;
  if (const Status locks = CheckLocks(view); !locks.ok()) {
    problems.push_back("the locks have " + locks.message());
  }
  if (const Status tokens = CheckTokens(view); !tokens.ok()) problems.push_back(tokens.message());
  return problems;
}

Status Coordination::CheckMove(const engine::View& view, shards::MoveStage stage) const {
  return stage == shards::MoveStage::kBegin ? CheckTokensHaveSlots(view) : Status::Ok();
}

Status Coordination::ExportSlots(const engine::View& view, const SlotSet& slots,
                                 const Emit& emit) const {
  RETURN_IF_ERROR(ExportLocks(view, slots, emit));
  return ExportTokens(view, slots, emit);
}

Status Coordination::ImportRecord(const shards::Incoming& move, std::string_view record) {
  MoveRecord kind = MoveRecord::kClaim;
  if (!TakeFields(&record, kind) || kind > MoveRecord::kToken) return shards::Malformed();
  if (kind == MoveRecord::kToken) return ImportToken(txn(), move, record, tokens_.get());
  return ImportClaim(txn(), move, kind, record);
}

bool Coordination::DropSlots(const SlotSet& slots) { return DropLocks(txn(), slots); }

void Coordination::OnDecided(const shards::Outgoing& /*move*/) { RewindLockSweep(txn()); }

void Coordination::OnEnded(const shards::Incoming& /*move*/, bool /*activated*/) {
  RewindLockSweep(txn());
}

}  // namespace metastore::coordination
