// Lua's basic functions as scripts find them, and the guard of the global names.
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <lua5.1/lua.hpp>
#include <string>
#include <string_view>

#include "script/interface.h"
#include "script/lua_work.h"

namespace metastore::script {
namespace {

constexpr uint64_t kBytesPerStep = 16;

constexpr const char* kForbidden[] = {"print",   "dofile", "loadfile", "getfenv",
                                      "setfenv", "module", "require",  "newproxy"};
constexpr const char* kLibraries[] = {"string", "table", "math",     "coroutine", "bit",
                                      "struct", "cjson", "cmsgpack", "redis"};

// As Lua's, but for addresses: of these it shows the low half, which is the same on every replica.
int ToString(lua_State* lua) {
  luaL_checkany(lua, 1);
  if (luaL_callmeta(lua, 1, "__tostring") != 0) return 1;
  switch (lua_type(lua, 1)) {
    case LUA_TNUMBER:
    case LUA_TSTRING:
      lua_pushvalue(lua, 1);
      lua_tostring(lua, -1);
      return 1;
    case LUA_TBOOLEAN:
      lua_pushstring(lua, lua_toboolean(lua, 1) != 0 ? "true" : "false");
      return 1;
    case LUA_TNIL:
      lua_pushliteral(lua, "nil");
      return 1;
    default: {
      if (lua_topointer(lua, 1) == nullptr) {  // cjson.null
        lua_pushfstring(lua, "%s: (nil)", luaL_typename(lua, 1));
        return 1;
      }
      const auto address =
          static_cast<uint32_t>(reinterpret_cast<uintptr_t>(lua_topointer(lua, 1)));
      char text[64];
      std::snprintf(text, sizeof text, "%s: 0x%08x", luaL_typename(lua, 1), address);
      lua_pushstring(lua, text);
      return 1;
    }
  }
}

// nil and the message, or the function, as loadstring and load return them.
int Loaded(lua_State* lua, std::string_view text, const char* chunk) {
  if (Interface::CompileText(lua, text, chunk)) return 1;
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int LoadString(lua_State* lua) {
  size_t size;
  const char* text = luaL_checklstring(lua, 1, &size);
  return Loaded(lua, {text, size}, luaL_optstring(lua, 2, text));
}

// The pieces are gathered first: no script code runs while the compiler is at work.
int Load(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  const char* chunk = luaL_optstring(lua, 2, "=(load)");
  std::string text;
  for (;;) {
    lua_pushvalue(lua, 1);
    lua_call(lua, 0, 1);
    if (lua_isnil(lua, -1)) break;
    size_t size;
    const char* piece = lua_tolstring(lua, -1, &size);
    if (piece == nullptr) return luaL_error(lua, "reader function must return a string");
    if (size == 0) break;
    Charge(lua, size);
    if (!Interface::MayGather(lua, text.size() + size)) {
      return luaL_error(lua, Interface::NamesBothMemoryOptions(Interface::Of(lua))
                                 ? "the chunk exceeds script-memory or command-memory"
                                 : "the chunk exceeds script-memory");
    }
    text.append(piece, size);
    lua_pop(lua, 1);
  }
  return Loaded(lua, text, chunk);
}

// A failed command raises a table. Scripts expect its message, which is in the field `err`.
void ReduceToMessage(lua_State* lua) {
  constexpr int kTop = -1, kBelow = -2;
  if (lua_type(lua, kTop) != LUA_TTABLE) return;
  lua_getfield(lua, kTop, "err");
  lua_remove(lua, lua_isstring(lua, kTop) != 0 ? kBelow : kTop);
}

// Returns whether the call succeeded, followed by its results or its error.
int ProtectedCall(lua_State* lua) {
  luaL_checkany(lua, 1);
  const int arguments = lua_gettop(lua) - 1;
  const bool succeeded = lua_pcall(lua, arguments, LUA_MULTRET, /*errfunc=*/0) == 0;
  if (!succeeded) ReduceToMessage(lua);
  const int results = lua_gettop(lua);
  lua_pushboolean(lua, succeeded);
  lua_insert(lua, -results - 1);
  return results + 1;
}

// Lua's own writes beyond its stack where the range wraps around (CVE-2025-46817).
int Unpack(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const int64_t first = luaL_optinteger(lua, 2, 1);
  const int64_t last = lua_isnoneornil(lua, 3) ? static_cast<int64_t>(lua_objlen(lua, 1))
                                               : luaL_checkinteger(lua, 3);
  if (first > last) return 0;
  // Limited before adding 1, which would wrap around for the widest range.
  const uint64_t span = static_cast<uint64_t>(last) - static_cast<uint64_t>(first);
  const uint64_t count = std::min<uint64_t>(span, LUAI_MAXCSTACK) + 1;
  if (count >= LUAI_MAXCSTACK || !CheckStack(lua, static_cast<int>(count))) {
    return luaL_error(lua, "too many results to unpack");
  }
  Charge(lua, count);
  for (uint64_t i = 0; i < count; ++i) lua_rawgeti(lua, 1, static_cast<int>(first + i));
  return static_cast<int>(count);
}

// Lua's own is the upvalue, and reads digits of other bases than 10 uncounted.
int ToNumber(lua_State* lua) {
  if (lua_type(lua, 1) == LUA_TSTRING) Charge(lua, lua_objlen(lua, 1) / kBytesPerStep);
  return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

// The first upvalue is Lua's own. A whole collection walks over all that the script holds, so when
// one is due is not the script's to choose.
int CollectGarbage(lua_State* lua) {
  const std::string_view option = luaL_optstring(lua, 1, "collect");
  if (option == "setpause" || option == "setstepmul") {
    lua_pushinteger(lua, 200);  // Lua's defaults
    return 1;
  }
  Charge(lua, static_cast<uint64_t>(lua_gc(lua, LUA_GCCOUNT, 0)) * 1024 / kBytesPerStep);
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, lua_gettop(lua) - 1, LUA_MULTRET);
  return lua_gettop(lua);
}

int RefuseUnknown(lua_State* lua) {
  const char* name = lua_tostring(lua, 2);
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                    name == nullptr ? "?" : name);
}

int RefuseChange(lua_State* lua) { return luaL_error(lua, "Attempt to modify a readonly table"); }

void ProtectLibrary(lua_State* lua, const char* name) {
  lua_getglobal(lua, name);
  lua_createtable(lua, 0, 1);
  lua_pushcfunction(lua, RefuseChange);
  lua_setfield(lua, -2, "__newindex");
  lua_setmetatable(lua, -2);
  lua_pop(lua, 1);
}

int StepClock(lua_State* lua) {
  constexpr uint64_t kStepsPerReading = 10;
  Charge(lua, kStepsPerReading);
  lua_pushnumber(lua, static_cast<double>(Interface::Of(lua).steps()) / kStepsPerClockSecond);
  return 1;
}

}  // namespace

bool Interface::CompileText(lua_State* lua, std::string_view text, const char* chunk,
                            bool stops_collector) {
  // Bytes that Lua has compiled earlier are not checked by it, and could do anything.
  if (text.starts_with(LUA_SIGNATURE[0])) {
    lua_pushliteral(lua, "bytecode is not allowed");
    return false;
  }
  // Whatever garbage collection was under way goes on behind it.
  constexpr uint64_t kStepsPerKilobyte = 16;
  Charge(lua, 100 + text.size() +
                  static_cast<uint64_t>(lua_gc(lua, LUA_GCCOUNT, 0)) * kStepsPerKilobyte);
  // The name, too, is gone through for each error.
  Arena::Holding(lua).NoteText(text.size() + std::strlen(chunk));
  // What the compiler holds is not always where the collector sees it (CVE-2025-49844).
  if (stops_collector) lua_gc(lua, LUA_GCSTOP, 0);
  const int failed = luaL_loadbuffer(lua, text.data(), text.size(), chunk);
  if (stops_collector) lua_gc(lua, LUA_GCRESTART, 0);
  return failed == 0;
}

void Interface::OpenBase(lua_State* lua) {
  lua_pushcfunction(lua, luaopen_base);
  lua_pushliteral(lua, "");
  lua_call(lua, 1, 0);
  for (const char* name : kForbidden) {
    lua_pushnil(lua);
    lua_setglobal(lua, name);
  }
  lua_register(lua, "tostring", ToString);
  lua_getglobal(lua, "tonumber");
  lua_pushcclosure(lua, ToNumber, 1);
  lua_setglobal(lua, "tonumber");
  lua_register(lua, "loadstring", LoadString);
  lua_register(lua, "load", Load);
  lua_register(lua, "pcall", ProtectedCall);
  lua_register(lua, "unpack", Unpack);
  lua_getglobal(lua, "collectgarbage");
  lua_pushcclosure(lua, CollectGarbage, 1);
  lua_setglobal(lua, "collectgarbage");
}

bool Interface::MayGather(lua_State* lua, size_t bytes) {
  return Of(lua).dialect_ == Dialect::kRedis7 || bytes <= Of(lua).limits().memory_bytes / 2;
}

void Interface::OpenOs(lua_State* lua) {
  if (Of(lua).dialect_ == Dialect::kRedis7) return;
  lua_createtable(lua, 0, 1);
  lua_pushcfunction(lua, StepClock);
  lua_setfield(lua, -2, "clock");
  lua_setglobal(lua, "os");
  ProtectLibrary(lua, "os");
}

void Interface::Protect(lua_State* lua) {
  for (const char* name : kLibraries) ProtectLibrary(lua, name);
  lua_createtable(lua, 0, 3);
  lua_pushcfunction(lua, RefuseUnknown);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, RefuseChange);
  lua_setfield(lua, -2, "__newindex");
  lua_pushboolean(lua, 0);
  lua_setfield(lua, -2, "__metatable");
  lua_setmetatable(lua, LUA_GLOBALSINDEX);
}

}  // namespace metastore::script
