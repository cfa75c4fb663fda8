// table: Lua's own library, with the work of its functions charged. Where that is known before they
// run, it is charged in front of them; the others are written here.
#include <algorithm>
#include <bit>
#include <lua5.1/lua.hpp>

#include "script/arena.h"
#include "script/arena_vector.h"
#include "script/libraries.h"

namespace metastore::script {
namespace {

constexpr size_t kBytesPerStep = 16;

int Length(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  return static_cast<int>(lua_objlen(lua, 1));
}

// Lua's own function is the upvalue; it checks the arguments and names itself in errors.
int CallOwn(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(1))(lua); }

// Insertion and removal move all that is behind their position.
int Insert(lua_State* lua) {
  const int64_t length = Length(lua);
  if (lua_gettop(lua) == 3 && lua_isnumber(lua, 2)) {
    const int64_t position = static_cast<int>(lua_tointeger(lua, 2));
    if (position <= length) Charge(lua, static_cast<uint64_t>(length - position + 1));
  }
  return CallOwn(lua);
}
int Remove(lua_State* lua) {
  const int64_t length = Length(lua);
  if (lua_isnumber(lua, 2)) {
    const int64_t position = static_cast<int>(lua_tointeger(lua, 2));
    if (position >= 1 && position <= length) Charge(lua, static_cast<uint64_t>(length - position));
  }
  return CallOwn(lua);
}

// What the sort compares with when it is given nothing. Its number of comparisons may be the square
// of the length, so each is charged.
int IsLess(lua_State* lua) {
  uint64_t bytes = 0;
  if (lua_type(lua, 1) == LUA_TSTRING && lua_type(lua, 2) == LUA_TSTRING) {
    bytes = std::min(lua_objlen(lua, 1), lua_objlen(lua, 2));
  }
  Charge(lua, 1 + bytes / kBytesPerStep);
  lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
  return 1;
}
int Sort(lua_State* lua) {
  const uint64_t length = static_cast<uint64_t>(Length(lua));
  if (lua_isnoneornil(lua, 2)) {
    lua_settop(lua, 1);
    lua_pushcfunction(lua, IsLess);
  } else {
    // The function may be one that charges nothing itself.
    Charge(lua, length * static_cast<uint64_t>(std::bit_width(length)));
  }
  return CallOwn(lua);
}

int Concat(lua_State* lua) {
  size_t separator_size;
  const char* separator = luaL_optlstring(lua, 2, "", &separator_size);
  const int length = Length(lua);
  // Of 32 bits, as Lua's own.
  const int first = static_cast<int>(luaL_optinteger(lua, 3, 1));
  const int last = lua_isnoneornil(lua, 4) ? length : static_cast<int>(luaL_checkinteger(lua, 4));
  Bytes out(lua);
  for (int64_t i = first; i <= last; ++i) {
    lua_rawgeti(lua, 1, static_cast<int>(i));
    if (!lua_isstring(lua, -1)) {
      return luaL_error(lua, "invalid value (%s) at index %d in table for 'concat'",
                        luaL_typename(lua, -1), static_cast<int>(i));
    }
    size_t size;
    const char* text = lua_tolstring(lua, -1, &size);
    Charge(lua, 1 + (size + separator_size) / kBytesPerStep);
    out.Append(text, size);
    if (i < last) out.Append(separator, separator_size);
    lua_pop(lua, 1);
  }
  PushString(lua, out);
  return 1;
}

// maxn, foreach and foreachi charge a step per element as they reach it, so that a script stops at
// the same element on every replica. The linked library offers no place for that charge.

// Offers the pairs of the table in argument 1 to `accept`, in the order of next(), until it returns
// true. `accept` gets the stack index of the key; the value is in the slot above.
bool FindPair(lua_State* lua, const auto& accept) {
  const int key = lua_gettop(lua) + 1;
  // The first lua_settop adds the nil that starts a traversal; the others leave the last key.
  for (lua_settop(lua, key); lua_next(lua, 1) != 0; lua_settop(lua, key)) {
    Charge(lua, 1);
    if (accept(key)) return true;
  }
  return false;
}

// The same for the indexes from 1 to `length`. `accept` gets the index.
bool FindIndex(lua_State* lua, int length, const auto& accept) {
  const int top = lua_gettop(lua);
  for (int visited = 0; visited < length; lua_settop(lua, top)) {
    Charge(lua, 1);
    if (accept(++visited)) return true;
  }
  return false;
}

// Makes an `accept` that calls the script's function, argument 2, with the two values that
// `push_element` pushes. A result other than nil accepts the element and stays on top of the stack.
// The height of the stack at the call decides when Lua grows it, so it must not change.
auto AskScript(lua_State* lua, auto push_element) {
  luaL_checktype(lua, 2, LUA_TFUNCTION);
  return [lua, push_element](int element) {
    lua_pushvalue(lua, 2);
    push_element(element);
    lua_call(lua, 2, 1);
    return !lua_isnil(lua, -1);
  };
}

// table.maxn: the largest positive numeric key, or 0 (Lua 5.1 Reference Manual, 5.5).
int LargestKey(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  double largest = 0;
  FindPair(lua, [lua, &largest](int key) {
    if (lua_type(lua, key) == LUA_TNUMBER) largest = std::max(largest, lua_tonumber(lua, key));
    return false;
  });
  lua_pushnumber(lua, largest);
  return 1;
}

// table.foreach and table.foreachi return the function's first result that is not nil, or nothing.
int ForEach(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const auto push_pair = [lua](int key) {
    for (const int slot : {key, key + 1}) lua_pushvalue(lua, slot);
  };
  return FindPair(lua, AskScript(lua, push_pair)) ? 1 : 0;
}
int ForEachIndex(lua_State* lua) {
  const int length = Length(lua);
  const auto push_element = [lua](int index) {
    lua_pushinteger(lua, index);
    lua_rawgeti(lua, 1, index);
  };
  return FindIndex(lua, length, AskScript(lua, push_element)) ? 1 : 0;
}

}  // namespace

void OpenTable(lua_State* lua) {
  static const luaL_Reg kCharged[] = {{"insert", Insert}, {"remove", Remove}, {"sort", Sort}};
  static const luaL_Reg kOwn[] = {
      {"concat", Concat},         {"maxn", LargestKey}, {"foreach", ForEach},
      {"foreachi", ForEachIndex}, {nullptr, nullptr},
  };
  lua_pushcfunction(lua, luaopen_table);
  lua_call(lua, 0, 0);
  luaL_register(lua, "table", kOwn);
  for (const luaL_Reg& function : kCharged) {
    lua_getfield(lua, -1, function.name);
    lua_pushcclosure(lua, function.func, 1);
    lua_setfield(lua, -2, function.name);
  }
  lua_pop(lua, 1);
}

}  // namespace metastore::script
