// One page of the keys with a prefix, or of one opened key. The pages of a listing follow each
// other in hash order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "acl/user.h"
#include "engine/core/view.h"
#include "net/keys/query.h"

namespace metastore::net {

// A page ends at either of these. What previews read counts toward its bytes. Without the key
// index, it may still be empty at the first.
inline constexpr uint64_t kMaxExaminedKeys = 10'000;
inline constexpr size_t kMaxPageBytes = 1 << 20;
// Longer values are left out.
inline constexpr uint64_t kMaxListedValueBytes = 64 << 10;

struct KeyPage {
  std::string json;  // empty if the opened key is missing or denied
  std::string_view denied_command;
  // A listed key whose expiry time has passed, but not yet in the log (View::TakeMetOverdue).
  std::optional<std::string> overdue_key;
  bool is_elsewhere = false;  // another shard has the first slot, and nothing was listed
};

// Makes an event ID of the position of this shard's change stream. Empty: the response has none.
using EventIdFormat = std::function<std::string(types::StreamId)>;

// A page ends before the first slot of another shard. Cursors count slots in order, so they do not
// depend on who owns them.
KeyPage ListKeys(const engine::View& view, const commands::User& user, const KeysQuery& query,
                 const EventIdFormat& event_id = &types::StreamId::ToString);
int FirstListedSlot(const KeysQuery& query);
// Set if the prefix contains a whole hash tag.
std::optional<int> SlotOfPrefix(std::string_view prefix);

// Listings and watches show a key only to users who may GET it.
bool MaySee(const commands::User& user, std::string_view key, int db = 0);

}  // namespace metastore::net
