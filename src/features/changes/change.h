// The entries of the change stream, and reading them without a gap.
//
// The sequence part of an entry's ID does not restart with each millisecond: it is always one more
// than that of the entry before. Any other step means that changes are missing.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "engine/core/view.h"
#include "types/stream.h"

namespace metastore::changes {

inline constexpr std::string_view kSlotsOut = "slots-out";
inline constexpr std::string_view kSlotsIn = "slots-in";

// The changes of these slots end in the source's stream at kSlotsOut, and continue in the target's
// stream after the kSlotsIn that has the same `from` and `id`.
struct MoveMarker {
  int64_t id = 0;
  int64_t from = 0;
  int64_t to = 0;
  std::string_view slots = {};  // for example "0-99,200"
};

struct Change {
  // Nullopt for an entry that AppendTo did not write.
  static std::optional<Change> Parse(types::StreamFields fields);
  // Appends the encoded fields. Returns the offset in *out at which the key starts.
  size_t AppendTo(std::string* out) const;

  bool is_of_database() const { return event == "flushdb" || event == "swapdb"; }

  int64_t db = 0;
  std::string_view key = {};    // empty if is_of_database, and with a move
  std::string_view event = {};  // set, del, expired, evicted, flushdb, swapdb or a marker
  int64_t revision = 0;
  std::string_view type = {};  // only with set, like the next two
  std::optional<int64_t> expires_at_ms = {};
  std::optional<std::string_view> value = {};
  std::optional<int64_t> other_db = {};  // only with swapdb
  std::optional<MoveMarker> move = {};   // only with kSlotsOut and kSlotsIn
};

// Nullopt while the change stream is off. *key, if given, receives its key.
std::optional<types::Stream> FindStream(const engine::View& view, std::string* key = nullptr);

enum class ReadEnd : uint8_t { kCaughtUp, kStopped, kGap };

// Visits the changes after *position until `visit` returns false. *position moves to each entry
// after its visit.
ReadEnd ReadChanges(const types::Stream& stream, types::StreamId* position,
                    const std::function<bool(types::StreamId, const Change&)>& visit);

}  // namespace metastore::changes
