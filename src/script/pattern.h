// A backtracking machine for Lua's patterns (Lua 5.1 Reference Manual, 5.4.1). It executes compiled
// elements and saves its state in a list of checkpoints, so no pattern overflows the C stack.
// Matching can take exponential time and is charged to the script. Replicas must agree on the steps
// and arena memory charged, so neither may change within a state-machine version.
#pragma once

#include <cstddef>
#include <cstdint>
#include <lua5.1/lua.hpp>
#include <string_view>

#include "script/arena_vector.h"
#include "script/pattern_element.h"

namespace metastore::script {

class PatternMatcher {
 public:
  // Both must end with a NUL, as Lua's strings do, and stay on the stack. A NUL inside of the
  // pattern ends it.
  PatternMatcher(lua_State* lua, std::string_view text, const char* pattern)
      : lua_(lua), text_(text), pattern_(pattern), checkpoints_(lua) {}

  // Where the match that begins at `start` ends; null: there is none. A pattern that is malformed
  // raises an error, but only when matching comes to that part of it.
  const char* Match(const char* start);

  // Of the last match, from `start` to `end`. Pushes all captures, or the whole match if the
  // pattern has none; returns how many they are.
  int PushCaptures(const char* start, const char* end);
  // As many as there are.
  int PushCaptures();
  // The first is 0. Where the pattern has none, that is the whole match.
  void PushCapture(int index, const char* start, const char* end);

 private:
  static constexpr int kMaxCaptures = 32;
  static constexpr size_t kCachedElements = 16;

  struct Capture {
    const char* begin;
    const char* end;  // null for a position capture
  };
  struct State {
    const char* at;      // in the text
    const char* source;  // of the next element
    uint32_t ordinal;    // of the next compiled element
    uint32_t open;       // one bit for each capture that is not closed yet
  };
  enum class Retry : uint8_t { kNever, kShorter, kLonger };
  struct Checkpoint {
    State state;
    const char* operand;  // kShorter: the earliest end in the text; kLonger: the element's source
    int captures;
    Retry retry;
  };
  static_assert(sizeof(Checkpoint) == 40, "checkpoints count toward a script's memory");

  const PatternElement& Fetch();
  bool Step();
  bool Backtrack();
  bool Consume(const ByteSet& set);
  bool ConsumeMost(const PatternElement& element, size_t least, size_t most);
  bool ConsumeBalanced(char open, char close);
  bool ConsumeCapture(int index);
  void Mark(PatternElement::Kind kind);
  void Save(Retry retry, const char* operand) {
    checkpoints_.push_back({state_, operand, captures_, retry});
  }
  bool IsOpen(int index) const { return (state_.open >> index & 1) != 0; }
  const char* text_end() const { return text_.data() + text_.size(); }
  void Count(uint64_t steps) {
    steps_ += steps;
    if (steps_ >= 1000) ChargeSteps();
  }
  void ChargeSteps();

  lua_State* const lua_;
  const std::string_view text_;
  const char* const pattern_;
  ArenaVector<Checkpoint> checkpoints_;
  State state_{};
  uint64_t steps_ = 0;  // not charged yet
  int captures_ = 0;
  Capture capture_[kMaxCaptures];
  // A direct-mapped cache: elements_[i] was compiled from sources_[i].
  const char* sources_[kCachedElements] = {};
  PatternElement elements_[kCachedElements];
};

}  // namespace metastore::script
