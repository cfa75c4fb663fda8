// What an object counts for in a limit that decides a command's result. That must be equal on all
// replicas, so a type that contains a std::string is charged a constant instead of its sizeof,
// which depends on the C++ library. The values are the sizes with libstdc++, and never change.
#pragma once

#include <cstddef>

namespace metastore::charged_bytes {

inline constexpr size_t kString = 32;
inline constexpr size_t kPublishedMessage = 64;
inline constexpr size_t kDeadRange = 72;
inline constexpr size_t kOutboxMessage = 40;
inline constexpr size_t kCell = 40;
inline constexpr size_t kStyledCell = 104;
inline constexpr size_t kTally = 64;
inline constexpr size_t kAggregateRow = 80;
inline constexpr size_t kSearchSubject = 200;
inline constexpr size_t kTextPattern = 112;

}  // namespace metastore::charged_bytes
