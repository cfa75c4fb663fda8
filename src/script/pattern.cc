#include "script/pattern.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "script/arena.h"

namespace metastore::script {

using Kind = PatternElement::Kind;

void PatternMatcher::ChargeSteps() { Charge(lua_, std::exchange(steps_, 0)); }

// Returns the next element, compiling it unless it is cached, and moves past it.
inline const PatternElement& PatternMatcher::Fetch() {
  const size_t slot = state_.ordinal++ % kCachedElements;
  PatternElement& element = elements_[slot];
  if (sources_[slot] != state_.source) {
    if (const char* error = CompilePatternElement(state_.source, &element)) {
      luaL_error(lua_, error);
    }
    sources_[slot] = state_.source;
  }
  state_.source = element.next;
  return element;
}

inline bool PatternMatcher::Consume(const ByteSet& set) {
  if (state_.at == text_end() || !set.Contains(*state_.at)) return false;
  ++state_.at;
  return true;
}

// Executes the next element. Returns false if the text does not match it.
inline bool PatternMatcher::Step() {
  const char* const source = state_.source;
  if (StartsWithPlainByte(source)) {
    Count(1);
    // The NUL after the text equals no byte of the pattern.
    return *state_.at++ == *state_.source++;
  }
  const PatternElement& element = Fetch();
  switch (element.kind) {
    case Kind::kOne:
      Count(1 + element.set_steps);
      return Consume(element.set);
    case Kind::kOptional:
      return ConsumeMost(element, 0, 1);
    case Kind::kZeroOrMore:
      return ConsumeMost(element, 0, SIZE_MAX);
    case Kind::kOneOrMore:
      return ConsumeMost(element, 1, SIZE_MAX);
    case Kind::kFewest:
      Count(1 + element.set_steps);
      Save(Retry::kLonger, source);
      return true;
    case Kind::kFrontier:
      // The text counts as having a NUL at each end.
      Count(element.set_steps);
      return element.set.Contains(*state_.at) &&
             !element.set.Contains(state_.at == text_.data() ? '\0' : state_.at[-1]);
    case Kind::kBalanced:
      return ConsumeBalanced(element.operands[0], element.operands[1]);
    case Kind::kBackReference:
      return ConsumeCapture(element.operands[0] - '1');
    case Kind::kOpen:
    case Kind::kPosition:
    case Kind::kClose:
      Mark(element.kind);
      return true;
    case Kind::kEndOfText:
      break;
  }
  return state_.at == text_end();
}

// Resumes from the latest checkpoint that has an alternative. Returns false if there is none.
inline bool PatternMatcher::Backtrack() {
  for (; !checkpoints_.empty(); checkpoints_.pop_back()) {
    Count(1);
    Checkpoint& saved = checkpoints_.back();
    if (saved.retry == Retry::kNever) continue;
    state_ = saved.state;
    captures_ = saved.captures;
    if (saved.retry == Retry::kShorter) {
      saved.state.at = --state_.at;
      if (state_.at == saved.operand) checkpoints_.pop_back();
      return true;
    }
    state_.source = saved.operand;
    --state_.ordinal;
    const PatternElement& element = Fetch();
    Count(element.set_steps);
    if (Consume(element.set)) {
      saved.state.at = state_.at;
      return true;
    }
  }
  return false;
}

const char* PatternMatcher::Match(const char* start) {
  state_ = {start, pattern_, 0, 0};
  captures_ = 0;
  checkpoints_.clear();
  bool matches = true;
  while (matches && *state_.source != '\0') {
    Count(1);
    matches = Step() || Backtrack();
  }
  // A partial batch is charged too, because a script may run many short matches.
  ChargeSteps();
  return matches ? state_.at : nullptr;
}

bool PatternMatcher::ConsumeMost(const PatternElement& element, size_t least, size_t most) {
  const char* const start = state_.at;
  size_t taken = 0;
  Count(1 + element.set_steps);
  for (; taken < most && Consume(element.set); ++taken) Count(1 + element.set_steps);
  if (taken > least) Save(Retry::kShorter, start + least);
  return taken >= least;
}

bool PatternMatcher::ConsumeBalanced(char open, char close) {
  if (*state_.at++ != open) return false;
  ptrdiff_t depth = 1;
  for (; depth > 0 && state_.at != text_end(); ++state_.at) {
    Count(1);
    depth += *state_.at == close ? -1 : static_cast<int>(*state_.at == open);
  }
  return depth == 0;
}

bool PatternMatcher::ConsumeCapture(int index) {
  constexpr size_t kBytesPerStep = 16;
  if (index < 0 || index >= captures_ || IsOpen(index)) luaL_error(lua_, "invalid capture index");
  const auto [begin, end] = capture_[index];
  if (end == nullptr) return false;
  const std::string_view wanted(begin, end);
  Count(wanted.size() / kBytesPerStep);
  if (!std::string_view(state_.at, text_end()).starts_with(wanted)) return false;
  state_.at += wanted.size();
  return true;
}

// Records the current position as one end of a capture.
void PatternMatcher::Mark(Kind kind) {
  if (kind == Kind::kClose) {
    if (state_.open == 0) luaL_error(lua_, "invalid pattern capture");
    const uint32_t innermost = std::bit_floor(state_.open);
    capture_[std::countr_zero(innermost)].end = state_.at;
    state_.open ^= innermost;
  } else {
    if (captures_ == kMaxCaptures) luaL_error(lua_, "too many captures");
    if (kind == Kind::kOpen) state_.open |= uint32_t{1} << captures_;
    capture_[captures_++] = {state_.at, nullptr};
  }
  // A mark has no alternative, but its checkpoint is part of what a script is charged.
  Save(Retry::kNever, nullptr);
}

void PatternMatcher::PushCapture(int index, const char* start, const char* end) {
  if (index >= std::max(captures_, 1)) luaL_error(lua_, "invalid capture index");
  if (IsOpen(index)) luaL_error(lua_, "unfinished capture");
  const Capture capture = captures_ == 0 ? Capture{start, end} : capture_[index];
  if (capture.end == nullptr) {
    lua_pushinteger(lua_, capture.begin - text_.data() + 1);
  } else {
    lua_pushlstring(lua_, capture.begin, static_cast<size_t>(capture.end - capture.begin));
  }
}

int PatternMatcher::PushCaptures() {
  luaL_checkstack(lua_, captures_, "too many captures");
  for (int i = 0; i < captures_; ++i) PushCapture(i, nullptr, nullptr);
  return captures_;
}

int PatternMatcher::PushCaptures(const char* start, const char* end) {
  if (captures_ > 0) return PushCaptures();
  luaL_checkstack(lua_, 1, "too many captures");
  PushCapture(0, start, end);
  return 1;
}

}  // namespace metastore::script
