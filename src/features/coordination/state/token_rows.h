// The stored chunks of ONCE tokens, as token_store.h describes them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/algorithms/crc16.h"
#include "base/coding.h"
#include "engine/core/system_keys.h"
#include "features/coordination/state/token_store.h"
#include "machine/fields.h"

namespace metastore::coordination {

inline constexpr std::string_view kDamagedTokens = "the stored ONCE tokens are damaged";

// Bits of a record's protocol byte.
inline constexpr uint8_t kTokenHasSlot = 0x80;
inline constexpr uint8_t kTokenHasMoved = 0x40;

inline std::string TokenChunkKey(uint64_t number) {
  std::string key(engine::kTokensPrefix);
  PutBig64(&key, number);
  return key;
}

inline void PutToken(std::string* chunk, const StoredToken& record) {
  const OnceRequest& request = record.request;
  PutFields(chunk, request.user, request.token);
  PutBig64(chunk, request.fingerprint);
  chunk->push_back(static_cast<char>(request.protocol | (request.slot ? kTokenHasSlot : 0) |
                                     (record.has_moved ? kTokenHasMoved : 0)));
  if (request.slot) PutFields(chunk, *request.slot);
  if (record.has_moved) PutFields(chunk, record.time_ms);
  PutBytes(chunk, record.reply);
}

// Leaves time_ms as it is unless the token has moved.
inline bool TakeToken(std::string_view* chunk, StoredToken* record) {
  const size_t before = chunk->size();
  OnceRequest& request = record->request;
  uint8_t bits = 0;
  if (!TakeFields(chunk, request.user, request.token) || !TakeBig64(chunk, &request.fingerprint) ||
      !TakeByte(chunk, &bits)) {
    return false;
  }
  request.protocol = static_cast<uint8_t>(bits & ~(kTokenHasSlot | kTokenHasMoved));
  record->has_moved = (bits & kTokenHasMoved) != 0;
  if ((bits & kTokenHasSlot) != 0) {
    uint16_t slot = 0;
    if (!TakeFields(chunk, slot) || slot > kUnmovingSlot) return false;
    request.slot = slot;
  }
  if (record->has_moved && !TakeFields(chunk, record->time_ms)) return false;
  if (!TakeBytes(chunk, &record->reply)) return false;
  record->counted_bytes = before - chunk->size() + kTokenOverheadBytes;
  return true;
}

// False if the chunk is malformed.
template <class Visit>
bool ForEachToken(std::string_view chunk, Visit visit) {
  uint64_t time_ms = 0;
  if (!TakeBig64(&chunk, &time_ms)) return false;
  while (!chunk.empty()) {
    StoredToken record;
    record.time_ms = static_cast<int64_t>(time_ms);
    if (!TakeToken(&chunk, &record)) return false;
    visit(record);
  }
  return true;
}

}  // namespace metastore::coordination
