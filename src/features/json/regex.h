// The regular expressions of JSONPath filters. A search follows all alternatives at once (Thompson
// 1968), so it takes at most the length of the text times the size of the program.
//
// It supports characters, ".", classes, \d \w \s \b and their negations, "^", "$", groups, "|" and
// the quantifiers * + ? {n} {n,} {n,m}. A leading (?i) ignores the case of ASCII letters.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "features/json/limits.h"

namespace metastore::json {

class Regex {
 public:
  // Constants of the state machine.
  static constexpr size_t kMaxPatternBytes = 1024;
  static constexpr size_t kMaxInstructions = 4096;
  static constexpr size_t kMaxGroupDepth = 32;

  // The error's message is only the cause.
  static Result<Regex> Compile(std::string_view pattern, Work* work);

  // Whether any part of the UTF-8 text matches.
  bool Search(std::string_view text, Work* work) const;
  // An estimate of its memory, which is the same on every replica.
  uint64_t bytes() const;

 private:
  class Compiler;
  class Searcher;

  enum class Op : uint8_t { kClass, kFork, kJump, kStart, kEnd, kBoundary, kNoBoundary };
  struct Instruction {
    Op op;
    // The index of a class, or the distance of a jump. A fork also continues with the next one.
    int32_t argument = 0;
  };
  // Inclusive ranges of code points.
  using Class = std::vector<std::pair<uint32_t, uint32_t>>;

  std::vector<Instruction> program_;  // matches when it reaches its end
  std::vector<Class> classes_;        // each sorted and without overlaps
};

}  // namespace metastore::json
