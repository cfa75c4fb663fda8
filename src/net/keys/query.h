// The query parameters of the /-/keys routes. One that the operation does not use is an error, so a
// misspelled `ttl` cannot store a key forever.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "config/staleness.h"
#include "types/browse.h"
#include "types/stream.h"

namespace metastore::net {

inline constexpr uint64_t kDefaultListedKeys = 100;
inline constexpr uint64_t kMaxListedKeys = 10'000;

struct KeysQuery {
  // `text` follows the "?". `wants_events`: the Accept header asks for a watch.
  static Result<KeysQuery> Parse(std::string_view method, bool has_key, bool wants_events,
                                 std::string_view text);
  // Sets `after` or `position`, and clears the other.
  Status SetAfter(std::string_view event_id);

  int db = 0;
  uint64_t ttl_ms = 0;       // 0: none
  bool is_document = false;  // of a PUT: the body is stored as JSON instead of as a string
  std::string prefix;
  uint64_t cursor = 0;
  uint64_t limit = kDefaultListedKeys;
  bool values = false;
  bool preview = false;
  uint64_t sample = 0;             // list one key in so many; 0: list all
  std::optional<std::string> key;  // open this key instead of listing any
  types::BrowsePlace place;        // within that key
  bool watch = false;
  std::optional<types::StreamId> after;
  std::string position;                               // see WatchRequest
  std::optional<server::MaxStaleness> max_staleness;  // nothing: the node's default
};

Result<types::StreamId> ParseEventId(std::string_view text);

}  // namespace metastore::net
