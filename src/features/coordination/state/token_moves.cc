#include "features/coordination/state/token_moves.h"

#include <fmt/format.h>

#include <string>

#include "base/check.h"
#include "commands/core/write_rules.h"
#include "engine/core/released_versions.h"
#include "engine/core/slot_states.h"
#include "features/coordination/state/move_record.h"
#include "features/coordination/state/token_rows.h"
#include "machine/shards/items.h"

namespace metastore::coordination {
namespace {

// Leaves room for the shift between two shards' clocks.
constexpr int64_t kMaxTokenTimeMs = INT64_MAX / 2;

// A token from before `cluster-strict` may concern any slot, so every move carries it.
constexpr int kSlotless = kUnmovingSlot + 1;

std::string EncodeMovingToken(const StoredToken& token) {
  const OnceRequest& request = token.request;
  std::string record;
  PutFields(&record, MoveRecord::kToken, request.slot.value_or(kSlotless), token.time_ms,
            request.user, request.token, request.fingerprint, request.protocol, token.reply);
  return record;
}

}  // namespace

Status CheckTokensHaveSlots(const engine::View& view) {
  const TokenQueue queue = TokenQueue::Read(view);
  if (queue.tokens == queue.slotted || view.machine_version() >= engine::kShardRepairs)
    return Status::Ok();
  const int64_t age_ms = view.now_ms() - queue.LastSlotlessMs(view);
  const int64_t retention_ms = TokenLimits::Of(engine::ReadClusterSettings(view)).retention_ms;
  if (age_ms > retention_ms) return Status::Ok();
  return shards::NotYet(
      fmt::format("ONCE tokens from before cluster-strict cannot move, and the last one expires in "
                  "{} s; wait, or lower once-retention",
                  retention_ms / 1000 - age_ms / 1000));
}

Status ExportTokens(const engine::View& view, const SlotSet& slots,
                    const shards::Participant::Emit& emit) {
  const TokenQueue queue = TokenQueue::Read(view);
  const TokenLimits limits = TokenLimits::Of(engine::ReadClusterSettings(view));
  Status status;
  const auto send = [&](const StoredToken& token) {
    const std::optional<int> slot = token.request.slot;
    if (status.ok() && (!slot || (token.may_move() && slots.Contains(*slot))) &&
        !token.HasExpiredEverywhere(view.now_ms(), limits)) {
      status = emit(EncodeMovingToken(token));
    }
  };
  const std::string first = TokenChunkKey(queue.first);
  const auto it =
      view.NewIterator(engine::Family::kSystem, first, engine::PrefixEnd(engine::kTokensPrefix));
  for (it->Seek(first); it->Valid() && status.ok(); it->Next()) {
    CHECK_MSG(ForEachToken(it->value(), send), std::string(kDamagedTokens));
  }
  return status;
}

void SpoolToken(engine::Txn& txn, const StoredToken& token) {
  const engine::SlotStates* const states = engine::SlotStatesOf(txn);
  const std::optional<int> slot = token.request.slot;
  if (states == nullptr || !token.may_move() || states->Of(*slot) != engine::SlotState::kCopying)
    return;
  commands::SpoolRecord(txn, *slot, kParticipantTag, EncodeMovingToken(token));
}

Status ImportToken(engine::Txn& txn, const shards::Incoming& move, std::string_view fields,
                   TokenStore* store) {
  StoredToken token;
  OnceRequest& request = token.request;
  uint16_t slot = 0;
  if (!TakeFields(&fields, slot, token.time_ms, request.user, request.token, request.fingerprint,
                  request.protocol, token.reply) ||
      !fields.empty() ||
      (slot == kSlotless ? txn.machine_version() < engine::kShardRepairs
                         : slot >= kSlots || !move.slots.Contains(slot)) ||
      token.time_ms < 0 || token.time_ms > kMaxTokenTimeMs ||
      (request.protocol != 2 && request.protocol != 3)) {
    return shards::Malformed();
  }
  if (slot != kSlotless) request.slot = slot;
  token.time_ms += move.shift_ms;
  token.has_moved = true;
  if (store->Adopt(txn, TokenLimits::Of(engine::SettingsOf(txn)), token)) return Status::Ok();
  return shards::Refusal(
      "ONCE tokens fill the target's once-max-bytes; raise it, or lower once-retention");
}

}  // namespace metastore::coordination
