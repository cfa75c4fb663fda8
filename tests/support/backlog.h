// What the background jobs have left to do, for tests that run without a leader.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "engine/core/system_keys.h"
#include "types/core/keyspace_rows.h"
#include "types/core/reclaim_backlog.h"
#include "types/tree/whole_trees.h"

namespace metastore::types {

inline bool HasDetached(const engine::View& view) { return CountDetached(view) > 0; }

inline bool NeedsReclaim(const engine::View& view) {
  QueueLength collections;
  return CountUnreclaimed(view, &collections) > 0 || HasDetached(view);
}

// At most `limit` keys of all databases that are due at `now_ms`, oldest first. The golden logs
// depend on this order.
inline std::vector<ExpiredKey> CollectExpired(const engine::View& view, int64_t now_ms,
                                              size_t limit, char tag = kExpiryTag) {
  std::vector<ExpiredKey> due;
  for (const uint8_t prefix : view.databases().prefix) {
    const std::string begin = ExpiryPrefix(tag, prefix);
    const auto it = view.NewIterator(engine::Family::kIndex, begin, engine::PrefixEnd(begin));
    const size_t before = due.size();
    for (it->Seek(begin); it->Valid() && due.size() - before < limit; it->Next()) {
      const std::string_view rest = it->key().substr(begin.size());
      const auto deadline_ms = static_cast<int64_t>(ReadBig64(rest.data()));
      if (deadline_ms > now_ms) break;
      due.push_back({PrefixBytes(prefix).append(rest.substr(sizeof deadline_ms)), deadline_ms});
    }
  }
  std::ranges::stable_sort(due, {}, &ExpiredKey::deadline_ms);
  due.resize(std::min(due.size(), limit));
  return due;
}

// The same for hashes that have a field that is due.
inline std::vector<ExpiredKey> CollectExpiredFields(const engine::View& view, int64_t now_ms,
                                                    size_t limit) {
  return CollectExpired(view, now_ms, limit, kFieldExpiryTag);
}

}  // namespace metastore::types
