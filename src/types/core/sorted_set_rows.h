// What the record and the rows of a sorted set hold, as types/sorted_set.h describes them, for
// those who read and write them.
#pragma once

#include <array>
#include <bit>
#include <cmath>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/coding.h"

namespace metastore::types {

inline constexpr size_t kScoreBytes = 8;
inline constexpr char kMinusZero = '-';
inline constexpr size_t kFenceBytes = 128;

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

inline std::string PlaceOf(std::string_view member, double score) {
  std::string place;
  place.reserve(kScoreBytes + member.size());
  PutBig64(&place, OrderOf(score));
  place.append(member);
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

// What the record knows of a place.
inline std::string_view Fence(std::string_view place) { return place.substr(0, kFenceBytes); }

struct SpreadRest {
  uint64_t erased = 0;
  std::string_view low, high;
};

inline std::optional<SpreadRest> ParseSpreadRest(std::string_view rest) {
  SpreadRest parsed;
  if (!TakeVarint(&rest, &parsed.erased) || !TakeBytes(&rest, &parsed.low) ||
      !TakeBytes(&rest, &parsed.high) || !rest.empty()) {
    return std::nullopt;
  }
  return parsed;
}

inline SpreadRest TakeSpreadRest(std::string_view rest) {
  std::optional<SpreadRest> parsed = ParseSpreadRest(rest);
  CHECK_MSG(parsed.has_value(), "a sorted set's record is damaged");
  return *parsed;
}

inline std::string EncodeSpreadRest(const SpreadRest& parsed) {
  std::string rest;
  rest.reserve(16 + parsed.low.size() + parsed.high.size());
  PutVarint(&rest, parsed.erased);
  PutBytes(&rest, parsed.low);
  PutBytes(&rest, parsed.high);
  return rest;
}

}  // namespace metastore::types
