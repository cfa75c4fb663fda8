// string: Lua's own library, but for the functions that match patterns, and with what the others do
// charged: a string that exists already costs no memory when it is made once more, only time.
#include <algorithm>
#include <cstring>
#include <lua5.1/lua.hpp>
#include <string_view>

#include "script/arena.h"
#include "script/arena_vector.h"
#include "script/libraries.h"
#include "script/pattern.h"

namespace metastore::script {
namespace {

constexpr size_t kBytesPerStep = 16;

std::string_view CheckString(lua_State* lua, int argument) {
  size_t size;
  const char* text = luaL_checklstring(lua, argument, &size);
  return {text, size};
}

// find without patterns.
int FindPlain(lua_State* lua, std::string_view text, size_t from, std::string_view wanted) {
  const char* const start = text.data() + from;
  const void* found = ::memmem(start, text.size() - from, wanted.data(), wanted.size());
  const size_t at = found == nullptr
                        ? text.size()
                        : static_cast<size_t>(static_cast<const char*>(found) - text.data());
  // Afterwards, or each step of a loop over a long text would pay for all that is left of it.
  Charge(lua, 1 + (at - from + wanted.size()) / 4);
  if (found == nullptr) {
    lua_pushnil(lua);
    return 1;
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(at + 1));
  lua_pushinteger(lua, static_cast<lua_Integer>(at + wanted.size()));
  return 2;
}

// Where a search begins; from the end if it is less than 0.
size_t StartOf(lua_State* lua, int argument, size_t size) {
  const lua_Integer end = static_cast<lua_Integer>(size);
  const lua_Integer start = luaL_optinteger(lua, argument, 1);
  return static_cast<size_t>(std::clamp<lua_Integer>(start < 0 ? end + start : start - 1, 0, end));
}

// Splits the text from offset `from` into matches and the bytes between them, until `on_match`
// returns false. An anchored scan tries only the first position. Returns the offset reached.
size_t Scan(PatternMatcher& matcher, std::string_view text, size_t from, bool anchored,
            const auto& on_match, const auto& on_byte) {
  for (bool more = true; more && from <= text.size(); more = more && !anchored) {
    const char* const start = text.data() + from;
    size_t length = 0;
    if (const char* const end = matcher.Match(start)) {
      length = static_cast<size_t>(end - start);
      more = on_match(start, end);
    }
    if (length == 0 && from < text.size()) on_byte(*start);
    from += std::max<size_t>(length, 1);
  }
  return from;
}

struct Found {
  const char* start = nullptr;  // null if nothing matches
  const char* end = nullptr;
  size_t resume = 0;  // the offset at which the next search starts
};

Found FirstMatch(PatternMatcher& matcher, std::string_view text, size_t from, bool anchored) {
  Found found;
  const auto keep = [&found](const char* start, const char* end) {
    found = {start, end};
    return false;
  };
  found.resume = Scan(matcher, text, from, anchored, keep, [](char) {});
  return found;
}

int FindOrMatch(lua_State* lua, bool find) {
  const std::string_view text = CheckString(lua, 1);
  const std::string_view pattern = CheckString(lua, 2);
  const size_t from = StartOf(lua, 3, text.size());
  if (find && (lua_toboolean(lua, 4) || std::strpbrk(pattern.data(), "^$*+?.([%-") == nullptr)) {
    return FindPlain(lua, text, from, pattern);
  }
  const bool anchored = pattern.starts_with('^');
  PatternMatcher matcher(lua, text, pattern.data() + (anchored ? 1 : 0));
  const Found found = FirstMatch(matcher, text, from, anchored);
  if (found.start == nullptr) {
    lua_pushnil(lua);
    return 1;
  }
  if (!find) return matcher.PushCaptures(found.start, found.end);
  lua_pushinteger(lua, found.start - text.data() + 1);
  lua_pushinteger(lua, found.end - text.data());
  return matcher.PushCaptures() + 2;
}
int Find(lua_State* lua) { return FindOrMatch(lua, true); }
int Match(lua_State* lua) { return FindOrMatch(lua, false); }

// The string or number at a stack index, valid while it stays there. Null data for other types.
std::string_view StringInSlot(lua_State* lua, int index) {
  size_t size = 0;
  const char* text = lua_tolstring(lua, index, &size);
  return {text, size};
}

// string.gmatch (Lua 5.1 Reference Manual, 5.4): a Scan that is suspended after each match. Its
// state is in the upvalues of the iterator, whose number counts toward the script's memory.
class SuspendedScan {
 public:
  static int Start(lua_State* lua) {
    for (const int argument : {kText, kPattern}) CheckString(lua, argument);
    lua_settop(lua, kPattern);
    lua_pushnil(lua);  // kOffset: reads as 0 until the first match
    lua_pushcclosure(lua, Resume, kOffset);
    return 1;
  }

 private:
  enum Upvalue : int { kText = 1, kPattern, kOffset };

  static int Resume(lua_State* lua) {
    const std::string_view text = StringInSlot(lua, lua_upvalueindex(kText));
    PatternMatcher matcher(lua, text, StringInSlot(lua, lua_upvalueindex(kPattern)).data());
    const auto offset = static_cast<size_t>(lua_tonumber(lua, lua_upvalueindex(kOffset)));
    const Found found = FirstMatch(matcher, text, offset, /*anchored=*/false);
    if (found.start == nullptr) return 0;
    lua_pushnumber(lua, static_cast<lua_Number>(found.resume));
    lua_replace(lua, lua_upvalueindex(kOffset));
    return matcher.PushCaptures(found.start, found.end);
  }
};

// A replacement string of gsub is a sequence of pieces:
//
//   piece := bytes other than '%' | '%' digit | '%' other byte, which stands for that byte
struct TemplatePiece {
  std::string_view literal;  // empty for a reference
  int reference = 0;         // 0 is the whole match, 1 to 9 are captures
};

// Removes the first piece from `rest`, which is not empty.
TemplatePiece TakePiece(std::string_view& rest) {
  const auto take = [&rest](size_t size) {
    const std::string_view taken = rest.substr(0, size);
    rest.remove_prefix(taken.size());
    return taken;
  };
  if (!rest.starts_with('%')) return {take(rest.find('%'))};
  const std::string_view escaped = take(2).substr(1);
  // The manual leaves a final '%' open. Scripts in Redis get a NUL for it.
  if (escaped.empty()) return {std::string_view("\0", 1)};
  if (escaped[0] >= '0' && escaped[0] <= '9') return {{}, escaped[0] - '0'};
  return {escaped};
}

// Writes the result of string.gsub (Lua 5.1 Reference Manual, 5.4). The sizes of the writes decide
// when the buffer grows, which is charged: literal text goes byte by byte, and values go whole.
class Substitution {
 public:
  static constexpr int kReplacement = 3;  // the argument of gsub

  Substitution(lua_State* lua, PatternMatcher& matcher, Bytes& out)
      : lua_(lua), matcher_(matcher), out_(out) {}

  // `match` is the matcher's last match.
  void Replace(std::string_view match) {
    if (lua_isstring(lua_, kReplacement)) {
      Expand(StringInSlot(lua_, kReplacement), match);
    } else {
      PushAnswerFor(match);
      WriteValue(match);
    }
  }

 private:
  void Expand(std::string_view rest, std::string_view match) {
    Charge(lua_, rest.size() / kBytesPerStep);
    while (!rest.empty()) {
      const TemplatePiece piece = TakePiece(rest);
      if (!piece.literal.empty()) {
        for (const char byte : piece.literal) out_.push_back(byte);
      } else if (piece.reference == 0) {
        Append(out_, match);
      } else {
        matcher_.PushCapture(piece.reference - 1, match.data(), match.data() + match.size());
        WriteValue(match);
      }
    }
  }

  // A table is indexed with the first capture; a function is called with all captures.
  void PushAnswerFor(std::string_view match) {
    const char* const end = match.data() + match.size();
    if (lua_istable(lua_, kReplacement)) {
      matcher_.PushCapture(0, match.data(), end);
      lua_gettable(lua_, kReplacement);
    } else {
      lua_pushvalue(lua_, kReplacement);
      lua_call(lua_, matcher_.PushCaptures(match.data(), end), 1);
    }
  }

  // Pops a value and writes it. False and nil stand for the match itself.
  void WriteValue(std::string_view match) {
    const std::string_view text = lua_toboolean(lua_, -1) ? StringInSlot(lua_, -1) : match;
    if (text.data() == nullptr) {
      luaL_error(lua_, "invalid replacement value (a %s)", luaL_typename(lua_, -1));
    }
    Append(out_, text);
    lua_pop(lua_, 1);
  }

  lua_State* const lua_;
  PatternMatcher& matcher_;
  Bytes& out_;
};

int GSub(lua_State* lua) {
  const std::string_view text = CheckString(lua, 1);
  const char* pattern = CheckString(lua, 2).data();
  const int type = lua_type(lua, Substitution::kReplacement);
  // Of 32 bits, as Lua's own.
  const int most =
      static_cast<int>(luaL_optinteger(lua, 4, static_cast<lua_Integer>(text.size() + 1)));
  luaL_argcheck(
      lua,
      type == LUA_TNUMBER || type == LUA_TSTRING || type == LUA_TFUNCTION || type == LUA_TTABLE,
      Substitution::kReplacement, "string/function/table expected");
  const bool anchored = *pattern == '^';
  if (anchored) ++pattern;
  PatternMatcher matcher(lua, text, pattern);
  Bytes out(lua);
  Substitution substitution(lua, matcher, out);
  int count = 0;
  const auto replace = [&](const char* start, const char* end) {
    substitution.Replace({start, end});
    return ++count < most;
  };
  // Copying byte by byte fixes when the buffer grows, which is charged to the script.
  const auto copy = [&out](char byte) { out.push_back(byte); };
  const size_t scanned = most > 0 ? Scan(matcher, text, 0, anchored, replace, copy) : 0;
  if (scanned < text.size()) Append(out, text.substr(scanned));
  Charge(lua, out.size() / kBytesPerStep);
  PushString(lua, out);
  lua_pushinteger(lua, count);
  return 2;
}

int Repeat(lua_State* lua) {
  const std::string_view text = CheckString(lua, 1);
  // Of 32 bits, as Lua's own.
  const int count = static_cast<int>(luaL_checkinteger(lua, 2));
  Bytes out(lua);
  if (count > 0 && !text.empty()) {
    const size_t size = text.size() * static_cast<size_t>(count);
    out.Reserve(size);
    Charge(lua, static_cast<size_t>(count) / kBytesPerStep);
    for (int i = 0; i < count; ++i) out.Append(text.data(), text.size());
  }
  PushString(lua, out);
  return 1;
}

// Lua's own functions, the upvalue, whose work is what they return.
int ChargeResult(lua_State* lua) {
  const int results = lua_tocfunction(lua, lua_upvalueindex(1))(lua);
  Charge(lua, lua_objlen(lua, -1) / kBytesPerStep);
  return results;
}

// Digits take longer than bytes that are copied.
int Format(lua_State* lua) {
  constexpr uint64_t kStepsPerArgument = 30;
  constexpr uint64_t kBytesPerStepOfFormat = 4;
  Charge(lua, static_cast<uint64_t>(lua_gettop(lua)) * kStepsPerArgument);
  const int results = lua_tocfunction(lua, lua_upvalueindex(1))(lua);
  Charge(lua, lua_objlen(lua, -1) / kBytesPerStepOfFormat);
  return results;
}
int Byte(lua_State* lua) {
  const int results = lua_tocfunction(lua, lua_upvalueindex(1))(lua);
  Charge(lua, static_cast<uint64_t>(results) / 4);
  return results;
}

}  // namespace

void OpenString(lua_State* lua) {
  static const luaL_Reg kOwn[] = {
      {"find", Find}, {"match", Match}, {"gmatch", SuspendedScan::Start},
      {"gsub", GSub}, {"rep", Repeat},  {nullptr, nullptr},
  };
  static const luaL_Reg kCharged[] = {
      {"sub", ChargeResult},     {"lower", ChargeResult}, {"upper", ChargeResult}, {"byte", Byte},
      {"reverse", ChargeResult}, {"dump", ChargeResult},  {"format", Format},
  };
  lua_pushcfunction(lua, luaopen_string);
  lua_call(lua, 0, 0);
  luaL_register(lua, "string", kOwn);
  lua_getfield(lua, -1, "gmatch");
  lua_setfield(lua, -2, "gfind");
  for (const luaL_Reg& function : kCharged) {
    lua_getfield(lua, -1, function.name);
    lua_pushcclosure(lua, function.func, 1);
    lua_setfield(lua, -2, function.name);
  }
  lua_pop(lua, 1);
}

}  // namespace metastore::script
