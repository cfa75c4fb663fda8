#include "features/coordination/state/lock_moves.h"

#include <optional>
#include <string>
#include <vector>

#include "commands/core/write_rules.h"
#include "engine/core/slot_states.h"
#include "features/coordination/state/lock_position.h"
#include "machine/fields.h"
#include "machine/shards/items.h"

namespace metastore::coordination {
namespace {

// Constants of the state machine, for one call of DropLocks.
constexpr int kDropExaminedRows = 16384;
constexpr size_t kDropClaims = 2000;
// Leaves room for the shift between two shards' clocks.
constexpr int64_t kMaxDeadlineMs = INT64_MAX / 2;

bool IsClaimIn(const RowKey& row, const SlotSet& slots) {
  return row.db == 0 && row.tag != kTicketRow && slots.Contains(row.slot());
}

std::string EncodeClaim(MoveRecord kind, const RowKey& row, std::string_view value) {
  const Claim claim = DecodeClaim(value);
  std::string record;
  PutFields(&record, kind, row.name, row.tag, claim.number, claim.deadline_ms, claim.owner);
  return record;
}

}  // namespace

Status ExportLocks(const engine::View& view, const SlotSet& slots,
                   const shards::Participant::Emit& emit) {
  for (types::TreeCursor it = Claims(view).At(0); it.Valid(); it.Next()) {
    const RowKey row = RowKey::Of(it.key());
    if (!IsClaimIn(row, slots)) continue;
    RETURN_IF_ERROR(emit(EncodeClaim(MoveRecord::kClaim, row, it.value())));
  }
  return Status::Ok();
}

void SpoolSweptClaim(engine::Txn& txn, std::string_view key) {
  const engine::SlotStates* const states = engine::SlotStatesOf(txn);
  const RowKey row = RowKey::Of(key);
  if (states == nullptr || row.db != 0 || states->Of(row.slot()) != engine::SlotState::kCopying) {
    return;
  }
  std::string value;
  CHECK(Claims(txn).Get(key, &value));
  commands::SpoolRecord(txn, row.slot(), kParticipantTag,
                        EncodeClaim(MoveRecord::kSwept, row, value));
}

Status ImportClaim(engine::Txn& txn, const shards::Incoming& move, MoveRecord kind,
                   std::string_view fields) {
  std::string_view name;
  uint8_t tag = 0;
  Claim claim;
  if (!TakeFields(&fields, name, tag, claim.number, claim.deadline_ms, claim.owner) ||
      !fields.empty() || (tag != kHolderRow && tag != kQueueRow) || !move.slots.ContainsKey(name) ||
      name.size() > kMaxLockNameBytes || claim.owner.size() > kMaxOwnerBytes ||
      claim.deadline_ms <= 0 || claim.deadline_ms > kMaxDeadlineMs) {
    return shards::Malformed();
  }
  claim.deadline_ms += move.shift_ms;
  const engine::Events::Hide hidden(&txn.events());
  WritableLock lock(txn, 0, name);
  const bool is_holder = tag == kHolderRow;
  if (kind == MoveRecord::kClaim) return lock.Adopt(claim, is_holder);
  if (is_holder) {
    lock.RemoveHolder();
  } else {
    lock.Leave(claim.owner);
  }
  return Status::Ok();
}

bool DropLocks(engine::Txn& txn, const SlotSet& slots) {
  const std::optional<LockPosition> from = LockPosition::Read(txn, kDropPositionKey);
  std::vector<std::string> found;
  std::optional<LockPosition> next;
  {
    types::TreeCursor it = Claims(txn).LowerBound(from && from->slots == slots ? from->key : "");
    for (int i = 0; it.Valid() && i < kDropExaminedRows && found.size() < kDropClaims;
         ++i, it.Next()) {
      if (IsClaimIn(RowKey::Of(it.key()), slots)) found.emplace_back(it.key());
    }
    if (it.Valid()) next = {slots, std::string(it.key())};
  }
  const engine::Events::Hide hidden(&txn.events());
  for (const std::string& key : found) EraseClaim(txn, key);
  if (next) {
    next->Write(txn, kDropPositionKey);
  } else if (from) {
    txn.Delete(engine::Family::kSystem, kDropPositionKey);
  }
  return !next;
}

}  // namespace metastore::coordination
