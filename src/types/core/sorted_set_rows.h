// What the record and the rows of a sorted set hold, as types/sorted_set.h describes them, for
// those who read and write them.
#pragma once

#include <array>
#include <bit>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/inline_bytes.h"

namespace metastore::types {

inline constexpr size_t kScoreBytes = 8;
inline constexpr char kMinusZero = '-';

inline uint64_t OrderOf(double score) {
  const uint64_t bits = std::bit_cast<uint64_t>(score + 0.0);  // -0 + 0 is 0
  return (bits >> 63) != 0 ? ~bits : bits | uint64_t{1} << 63;
}

inline double ScoreOfOrder(uint64_t order) {
  return std::bit_cast<double>((order >> 63) != 0 ? order & ~(uint64_t{1} << 63) : ~order);
}

inline std::array<char, kScoreBytes> ValueOf(double score) {
  std::array<char, kScoreBytes> value;
  const uint64_t bits = __builtin_bswap64(std::bit_cast<uint64_t>(score));
  std::memcpy(value.data(), &bits, sizeof bits);
  return value;
}

inline engine::InlineBytes PlaceOf(std::string_view member, double score) {
  engine::InlineBytes place;
  place.AppendBig64(OrderOf(score));
  place.Append(member);
  return place;
}

inline std::string_view SignOf(double score) {
  return score == 0 && std::signbit(score) ? std::string_view(&kMinusZero, 1) : std::string_view();
}

inline std::string_view MemberOf(std::string_view place) {
  CHECK_GE(place.size(), kScoreBytes);
  return place.substr(kScoreBytes);
}

inline double ScoreAt(std::string_view place, std::string_view sign) {
  return sign.empty() ? ScoreOfOrder(ReadBig64(place.data())) : -0.0;
}

template <class Cursor, class Visit>
bool VisitPlace(const Cursor& cursor, const Visit& visit) {
  return visit(MemberOf(cursor.key()), ScoreAt(cursor.key(), cursor.value()));
}

}  // namespace metastore::types
