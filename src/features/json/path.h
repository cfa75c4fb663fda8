// A parsed JSONPath or legacy path. It is immutable, so threads may share it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "features/json/regex.h"

namespace metastore::json {

struct Selector {
  enum Type : uint8_t { kName, kIndex, kWildcard, kSlice, kFilter };

  Type type = kWildcard;
  std::string name = {};  // escaped (text.h)
  int64_t index = 0;      // also the start of a slice, or a position in Path::conditions
  int64_t end = INT64_MAX;
  int64_t step = 1;
};

struct Segment {
  bool descends = false;  // ".."
  std::vector<Selector> selectors;
};

struct Operand {
  enum Type : uint8_t { kLiteral, kCurrent, kRoot };

  Type type = kLiteral;
  std::string literal;  // canonical text
  std::vector<Segment> segments;
};

struct Condition {
  enum Type : uint8_t {
    kOr,
    kAnd,
    kNot,
    kExists,
    kEqual,
    kNotEqual,
    kLess,
    kLessOrEqual,
    kGreater,
    kGreaterOrEqual,
    kMatches,
  };

  Type type = kExists;
  std::vector<size_t> parts = {};  // of the first three types: positions in Path::conditions
  Operand left = {};
  Operand right = {};
  std::optional<Regex> pattern = {};  // of kMatches with a literal
};

struct Path {
  // The error is a reply line with the position. Charging `work` may throw LimitReached.
  static Result<Path> Parse(std::string_view text, Work* work = nullptr);
  static bool IsLegacy(std::string_view text) {
    return text != "$" && !text.starts_with("$.") && !text.starts_with("$[");
  }

  bool IsRoot() const { return segments.empty(); }
  // Whether it has only single names and indexes, and so at most one match.
  bool IsSingular() const;
  // An estimate of its memory, which is the same on every replica. It can be thousands of times the
  // size of the text.
  uint64_t bytes() const;

  bool legacy = false;
  std::vector<Segment> segments;
  // Each comes after the conditions within it.
  std::vector<Condition> conditions;
};

}  // namespace metastore::json
