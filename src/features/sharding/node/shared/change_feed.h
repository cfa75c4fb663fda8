// The messages with which a node reads the change stream of any shard. Each is answered from a
// linearizable View. A refusal (Code::kReply) means that changes are missing.
//
//   request := 0 slot+1                      the present position
//            | 1 ms seq most                 the entries after an ID
//            | 2 from move any               the position before a slots-in marker
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "features/sharding/node/http/watch_position.h"
#include "features/sharding/node/port.h"

namespace metastore::sharding {

// A page ends at either of these.
inline constexpr size_t kMaxFeedChanges = 1024;
inline constexpr size_t kMaxFeedBytes = 256 << 10;

struct FeedHead {
  static std::string Request(std::optional<int> slot);
  static std::optional<FeedHead> Decode(std::string_view bytes);

  bool is_on = false;
  bool has_slots = false;  // the one that was asked for, or else any
  WatchPosition::Cursor cursor;
  std::vector<ShardId> owners;  // of that slot or of all, as far as the shard knows
};

struct FeedPage {
  struct Entry {
    types::StreamId id;
    changes::Change change;
  };

  static std::string Request(types::StreamId after, size_t most = kMaxFeedChanges);
  // The entries point into `bytes`.
  static std::optional<FeedPage> Decode(std::string_view bytes);

  bool is_last = false;
  std::vector<Entry> entries;
};

// Code::kBusy: the marker has not been written yet.
struct FeedArrival {
  // With `any`, the first slots-in marker that the shard has ever written, of whichever move.
  static std::string Request(ShardId from, uint64_t move, bool any);
  static std::optional<types::StreamId> Decode(std::string_view bytes);
};

Result<std::string> AnswerChangeFeed(Port& port, std::string_view request);

}  // namespace metastore::sharding
