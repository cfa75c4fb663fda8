// How a cluster that continues another history, or a lost part of its own, avoids the revisions and
// fencing tokens that were issued there. It cannot know them, so it takes its counter from the
// clock, which advances faster than a cluster issues numbers.
#pragma once

#include <algorithm>
#include <cstdint>

#include "machine/batch.h"

namespace metastore::replica {

// `restore` and `new-cluster` append this item to the log. Its one argument is their wall time in
// milliseconds. It is valid in entries of every version, because an older backup needs it before
// its first write, and a newer entry would end a hold of the version.
inline constexpr ItemKind kNewHistoryItem{29};

// Stays below 2^52 until the year 2109.
inline uint64_t RevisionAt(int64_t wall_ms) {
  constexpr int64_t kRevisionsPerMs = 1024;
  return static_cast<uint64_t>(std::clamp<int64_t>(wall_ms, 0, int64_t{1} << 42) * kRevisionsPerMs);
}

// Exceeds all that a cluster has issued by `now_ms` if its counter was `counter` at `then_ms`. The
// counter can be ahead of the clock, as after RAISEREV. A later `now_ms` gives a higher number,
// unless it is before `then_ms`: that clock is wrong, and a day is assumed to have passed.
inline uint64_t RevisionAfter(uint64_t counter, int64_t then_ms, int64_t now_ms) {
  constexpr int64_t kDayMs = 24 * 3600 * 1000;
  if (now_ms < then_ms) now_ms = then_ms + kDayMs;
  const uint64_t by_clock = RevisionAt(now_ms);
  return counter < by_clock ? by_clock : counter + RevisionAt(now_ms - then_ms);
}

}  // namespace metastore::replica
