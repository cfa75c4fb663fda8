#include "rdb/rdb_format.h"

#include <algorithm>
#include <array>

#include "base/parse.h"

namespace metastore::rdb {

std::optional<uint16_t> VersionOfTarget(std::string_view target) {
  using Number = std::array<uint64_t, 3>;
  struct Release {
    std::string_view product;
    Number number;
    uint16_t rdb_version;
  };
  static constexpr Release kNewestFirst[] = {
      {"redis", {8, 8, 0}, kReleasedEntriesVersion}, {"redis", {8, 6, 0}, kIdempotenceVersion},
      {"redis", {7, 4, 0}, kFieldDeadlinesVersion},  {"redis", {7, 2, 0}, kActiveTimesVersion},
      {"redis", {7, 0, 0}, kUsualVersion},           {"valkey", {9, 0, 0}, kValkey9Version},
      {"valkey", {7, 0, 0}, kActiveTimesVersion},
  };
  const auto take_until = [&target](char separator) {
    const std::string_view part = target.substr(0, target.find(separator));
    target.remove_prefix(std::min(part.size() + 1, target.size()));
    return part;
  };
  const std::string_view product = take_until('-');
  Number number = {};
  for (size_t i = 0; !target.empty(); ++i) {
    if (i == number.size() || !ParseUint64(take_until('.'), &number[i])) return std::nullopt;
  }
  for (const Release& release : kNewestFirst) {
    if (product == release.product && number >= release.number) return release.rdb_version;
  }
  return std::nullopt;
}

std::string QuoteName(std::string_view name) {
  constexpr size_t kMaxShownBytes = 128;
  constexpr char kHex[] = "0123456789abcdef";
  std::string quoted = "\"";
  for (const unsigned char byte : name.substr(0, kMaxShownBytes)) {
    if (byte < ' ' || byte > '~' || byte == '"' || byte == '\\') {
      quoted += {'\\', 'x', kHex[byte >> 4], kHex[byte & 15]};
    } else {
      quoted += static_cast<char>(byte);
    }
  }
  return quoted + (name.size() > kMaxShownBytes ? "\"..." : "\"");
}

}  // namespace metastore::rdb
