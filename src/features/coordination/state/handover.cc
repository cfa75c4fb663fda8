#include "features/coordination/state/handover.h"

#include <algorithm>
#include <cstdlib>

#include "commands/core/errors.h"
#include "engine/core/system_keys.h"
#include "features/coordination/state/lock_rows.h"
#include "features/coordination/state/raise_revision.h"
#include "features/coordination/state/token_rows.h"
#include "machine/fields.h"
#include "machine/shards/move_requests.h"

namespace metastore::coordination {
namespace {

using commands::errors::Custom;

constexpr uint8_t kClaimRow = 'c';
constexpr uint8_t kChunkRow = 't';
constexpr size_t kPageBytes = 256 << 10;
// No sum of a few such numbers overflows.
constexpr int64_t kMaxNumber = int64_t{1} << 60;

bool IsTime(int64_t ms) { return ms >= 0 && ms <= kMaxNumber; }
Status MalformedPage() { return Custom("ERR the source has sent malformed locks or ONCE tokens"); }

// Returns the cursor of the next page.
std::string AppendRows(const engine::View& view, std::string_view cursor, std::string* rows) {
  const bool has_claims = !cursor.starts_with(kChunkRow);
  if (!cursor.empty()) cursor.remove_prefix(1);
  for (auto it = Claims(view).LowerBound(cursor); has_claims && it.Valid(); it.Next()) {
    if (rows->size() >= kPageBytes) return std::string(1, kClaimRow).append(it.key());
    if (RowKey::Of(it.key()).tag != kTicketRow) PutFields(rows, kClaimRow, it.key(), it.value());
  }
  const std::string first = TokenChunkKey(TokenQueue::Read(view).first);
  const auto it =
      view.NewIterator(engine::Family::kSystem, first, engine::PrefixEnd(engine::kTokensPrefix));
  for (it->Seek(has_claims ? first : std::max<std::string_view>(first, cursor)); it->Valid();
       it->Next()) {
    if (rows->size() >= kPageBytes) return std::string(1, kChunkRow).append(it->key());
    PutFields(rows, kChunkRow, it->key(), it->value());
  }
  return "";
}

Status AdoptClaim(engine::Txn& txn, std::string_view key, std::string_view value, int64_t shift_ms,
                  const std::optional<SlotSet>& slots) {
  RowKey row;
  std::optional<Claim> claim = ParseClaim(value);
  if (!row.Parse(key) || !claim || !IsTime(claim->deadline_ms) ||
      row.name.size() > kMaxLockNameBytes || claim->owner.size() > kMaxOwnerBytes ||
      (row.tag == kHolderRow ? claim->number > txn.last_revision() : row.tag != kQueueRow)) {
    return MalformedPage();
  }
  claim->deadline_ms += shift_ms;
  if (txn.Expired(claim->deadline_ms) || (slots && !slots->Contains(row.slot()))) {
    return Status::Ok();
  }
  return WritableLock(txn, row.db, row.name).Adopt(*claim, row.tag == kHolderRow);
}

Status AdoptChunk(engine::Txn& txn, std::string_view chunk, int64_t shift_ms, TokenStore* store) {
  // Clocks that agree leave the times unchanged, so that a second handover adds no copies.
  if (std::abs(shift_ms) <= shards::kMaxClockDifferenceMs) shift_ms = 0;
  const TokenLimits limits = TokenLimits::Of(engine::SettingsOf(txn));
  Status status;
  const bool is_whole = ForEachToken(chunk, [&](StoredToken token) {
    if (!status.ok() || !IsTime(token.time_ms)) return;
    token.time_ms = std::max<int64_t>(0, token.time_ms + shift_ms);
    token.has_moved = true;
    if (token.HasExpiredEverywhere(txn.now_ms(), limits) || store->Adopt(txn, limits, token))
      return;
    status = Custom("ERR the source's ONCE tokens exceed this cluster's once-max-bytes; raise it");
  });
  return is_whole ? status : MalformedPage();
}

}  // namespace

std::string ReadHandoverPage(const engine::View& view, std::string_view cursor) {
  std::string rows, page;
  const std::string next = AppendRows(view, cursor, &rows);
  PutFields(&page, next, engine::ReadClusterSettings(view).read_only, view.now_ms(),
            engine::ReadRevision(view, engine::kRevisionKey));
  return page + rows;
}

Status AdoptHandoverPage(engine::Txn& txn, std::string_view page,
                         const std::optional<SlotSet>& slots, TokenStore* tokens) {
  std::string_view next, key, value;
  bool is_read_only = false;
  int64_t now_ms = 0;
  uint64_t counter = 0;
  if (!TakeFields(&page, next, is_read_only, now_ms, counter) || !IsTime(now_ms) ||
      counter > kMaxNumber) {
    return MalformedPage();
  }
  RaiseCounter(txn, counter);
  const int64_t shift_ms = txn.now_ms() - now_ms;
  for (uint8_t kind = 0; !page.empty();) {
    if (!TakeFields(&page, kind, key, value)) return MalformedPage();
    RETURN_IF_ERROR(kind == kClaimRow ? AdoptClaim(txn, key, value, shift_ms, slots)
                                      : AdoptChunk(txn, value, shift_ms, tokens));
  }
  return Status::Ok();
}

}  // namespace metastore::coordination
