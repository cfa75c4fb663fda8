// Compiles the elements of a Lua pattern (Lua 5.1 Reference Manual, 5.4.1). A literal, a dot, a
// class and a bracketed set all become a set of bytes, so the matcher never reads pattern syntax.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

namespace metastore::script {

// ByteSet{} is empty.
struct ByteSet {
  constexpr bool Contains(unsigned char byte) const {
    return (words[byte / 64] >> byte % 64 & 1) != 0;
  }
  constexpr void Add(unsigned char byte) { words[byte / 64] |= uint64_t{1} << byte % 64; }
  constexpr void Add(const ByteSet& other) {
    for (size_t i = 0; i < words.size(); ++i) words[i] |= other.words[i];
  }
  // Adds nothing if first > last.
  constexpr void AddRange(unsigned char first, unsigned char last) {
    for (int i = first / 64; i <= last / 64; ++i) {
      words[i] |=
          UINT64_MAX << std::max(first - 64 * i, 0) & UINT64_MAX >> std::max(64 * i + 63 - last, 0);
    }
  }
  constexpr void Invert() {
    for (uint64_t& word : words) word = ~word;
  }

  std::array<uint64_t, 4> words;
};

struct PatternElement {
  enum class Kind : uint8_t {
    kOne,            // x
    kOptional,       // x?
    kZeroOrMore,     // x*
    kOneOrMore,      // x+
    kFewest,         // x-
    kFrontier,       // %f[set]
    kBalanced,       // %bxy
    kBackReference,  // %1
    kOpen,           // (
    kClose,          // )
    kPosition,       // ()
    kEndOfText,      // a final $
  };

  Kind kind;
  char operands[2];    // the delimiters of kBalanced, or the digit of kBackReference
  uint32_t set_steps;  // the surcharge for each use of a long set
  const char* next;    // the source of the following element
  ByteSet set;
};

// Whether a non-empty pattern starts with a byte that matches itself once and needs no compiling.
inline bool StartsWithPlainByte(const char* source) {
  constexpr uint8_t kStartsElement = 1, kRepeats = 2;
  static constexpr auto kRoles = [] {
    std::array<uint8_t, 256> roles{};
    for (const unsigned char byte : {'(', ')', '$', '%', '.', '['}) roles[byte] = kStartsElement;
    for (const unsigned char byte : {'?', '*', '+', '-'}) roles[byte] = kRepeats;
    return roles;
  }();
  return kRoles[static_cast<uint8_t>(source[0])] != kStartsElement &&
         kRoles[static_cast<uint8_t>(source[1])] != kRepeats;
}

// Compiles the first element of a non-empty, NUL-terminated pattern. Returns null, or the error
// message for a malformed element as a luaL_error format without arguments.
const char* CompilePatternElement(const char* source, PatternElement* element);

}  // namespace metastore::script
