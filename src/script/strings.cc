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

// The function that gmatch returns. Upvalues: the text, the pattern, where the next match may
// begin.
int NextMatch(lua_State* lua) {
  size_t size;
  const char* const text = lua_tolstring(lua, lua_upvalueindex(1), &size);
  PatternMatcher matcher(lua, {text, size}, lua_tostring(lua, lua_upvalueindex(2)));
  const auto from = static_cast<size_t>(lua_tointeger(lua, lua_upvalueindex(3)));
  const Found found = FirstMatch(matcher, {text, size}, from, /*anchored=*/false);
  if (found.start == nullptr) return 0;
  lua_pushinteger(lua, static_cast<lua_Integer>(found.resume));
  lua_replace(lua, lua_upvalueindex(3));
  return matcher.PushCaptures(found.start, found.end);
}

int GMatch(lua_State* lua) {
  CheckString(lua, 1);
  CheckString(lua, 2);
  lua_settop(lua, 2);
  lua_pushinteger(lua, 0);
  lua_pushcclosure(lua, NextMatch, 3);
  return 1;
}

// --- gsub ----------------------------------------------------------------------------------------

void AppendTop(lua_State* lua, Bytes& out) {
  size_t size;
  const char* text = lua_tolstring(lua, -1, &size);
  out.Append(text, size);
  lua_pop(lua, 1);
}

// A replacement that is a string: %0 to %9 are the match and its captures, %x is x.
void AppendTemplate(lua_State* lua, Bytes& out, PatternMatcher& matcher, const char* start,
                    const char* end) {
  size_t size;
  const char* text = lua_tolstring(lua, 3, &size);
  Charge(lua, size / kBytesPerStep);
  for (size_t i = 0; i < size; ++i) {
    if (text[i] != '%') {
      out.push_back(text[i]);
      continue;
    }
    // Of a % at the end it is the NUL behind it.
    const char c = text[++i];
    if (c < '0' || c > '9') {
      out.push_back(c);
    } else if (c == '0') {
      out.Append(start, static_cast<size_t>(end - start));
    } else {
      matcher.PushCapture(c - '1', start, end);
      AppendTop(lua, out);
    }
  }
}

void AppendReplacement(lua_State* lua, Bytes& out, PatternMatcher& matcher, const char* start,
                       const char* end) {
  switch (lua_type(lua, 3)) {
    case LUA_TFUNCTION: {
      lua_pushvalue(lua, 3);
      const int captures = matcher.PushCaptures(start, end);
      lua_call(lua, captures, 1);
      break;
    }
    case LUA_TTABLE:
      matcher.PushCapture(0, start, end);
      lua_gettable(lua, 3);
      break;
    default:
      return AppendTemplate(lua, out, matcher, start, end);
  }
  if (!lua_toboolean(lua, -1)) {
    lua_pop(lua, 1);
    out.Append(start, static_cast<size_t>(end - start));
    return;
  }
  if (!lua_isstring(lua, -1)) {
    luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
  }
  AppendTop(lua, out);
}

int GSub(lua_State* lua) {
  const std::string_view text = CheckString(lua, 1);
  const char* pattern = CheckString(lua, 2).data();
  const int type = lua_type(lua, 3);
  // Of 32 bits, as Lua's own.
  const int most =
      static_cast<int>(luaL_optinteger(lua, 4, static_cast<lua_Integer>(text.size() + 1)));
  luaL_argcheck(
      lua,
      type == LUA_TNUMBER || type == LUA_TSTRING || type == LUA_TFUNCTION || type == LUA_TTABLE, 3,
      "string/function/table expected");
  const bool anchored = *pattern == '^';
  if (anchored) ++pattern;
  PatternMatcher matcher(lua, text, pattern);
  Bytes out(lua);
  int count = 0;
  const auto replace = [&](const char* start, const char* end) {
    AppendReplacement(lua, out, matcher, start, end);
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

// --- The others ----------------------------------------------------------------------------------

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
      {"find", Find}, {"match", Match}, {"gmatch", GMatch},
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
