#include "net/http_conditions.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <optional>

namespace metastore::net {
namespace {

// Whether the field names the key's current state; nullopt if the field is malformed.
std::optional<bool> Matches(std::string_view field, bool exists, std::string_view tag,
                            bool accept_weak) {
  if (field == "*") return exists;
  std::optional<bool> found;
  while (true) {
    field.remove_prefix(std::min(field.find_first_not_of(", \t"), field.size()));
    if (field.empty()) return found;
    const bool weak = field.starts_with("W/");
    if (weak) field.remove_prefix(2);
    const size_t end = field.find('"', 1);
    if (!field.starts_with('"') || end == std::string_view::npos) return std::nullopt;
    found = found.value_or(false) || (field.substr(0, end + 1) == tag && (accept_weak || !weak));
    field.remove_prefix(end + 1);
  }
}

bool IsValid(const HttpRequest::Field& field) {
  return !field || Matches(*field, /*exists=*/false, "", /*accept_weak=*/false).has_value();
}

}  // namespace

std::string EntityTagOf(std::string_view value) {
  const XXH128_hash_t hash = XXH3_128bits(value.data(), value.size());
  return fmt::format("\"{:016x}{:016x}\"", hash.high64, hash.low64);
}

bool HasValidConditions(const HttpRequest& request) {
  return IsValid(request.if_match) && IsValid(request.if_none_match);
}

int FailedConditionStatus(const HttpRequest& request, bool exists, std::string_view tag) {
  if (request.if_match &&
      !Matches(*request.if_match, exists, tag, /*accept_weak=*/false).value_or(request.is_read())) {
    return 412;
  }
  if (request.if_none_match && Matches(*request.if_none_match, exists, tag, /*accept_weak=*/true)
                                   .value_or(!request.is_read())) {
    return request.is_read() ? 304 : 412;
  }
  return 0;
}

}  // namespace metastore::net
