// A Lua state in an arena of its own with all libraries, as scripts have it, and the results of
// scripts as text. The same text is what redis-server 7.0.15 returned for the expected results: see
// kShow, which runs there too.
#pragma once

#include <gtest/gtest.h>

#include <initializer_list>
#include <lua5.1/lua.hpp>
#include <string>
#include <string_view>

#include "script/arena.h"
#include "script/libraries.h"

namespace metastore::script {

// Strings in quotes, with \ddd for what is not printable; tables in the order of pairs(); errors
// without the line they are from.
inline constexpr std::string_view kShow = R"lua(
local function show(value)
  if type(value) == 'string' then
    return '"' .. value:gsub('[^ -~]', function(c) return ('\\%03d'):format(c:byte()) end) .. '"'
  elseif type(value) == 'number' then
    return ('%.17g'):format(value)
  elseif type(value) ~= 'table' then
    return type(value) == 'function' and 'function' or tostring(value)
  end
  local items = {}
  for k, v in pairs(value) do items[#items + 1] = show(k) .. '=' .. show(v) end
  return '{' .. table.concat(items, ', ') .. '}'
end
local function show_all(ok, ...)
  if not ok then return 'error: ' .. tostring((...)):gsub('^user_script:%d+: ', '') end
  local items = {...}
  for i = 1, select('#', ...) do items[i] = show((select(i, ...))) end
  return table.concat(items, ', ')
end
)lua";

class LuaTest : public testing::Test {
 protected:
  struct Case {
    const char* script;
    const char* result;
  };

  LuaTest() {
    arena_.Begin(Limits());
    lua_ = lua_newstate(Arena::Allocate, &arena_);
    lua_pushcfunction(lua_, luaopen_base);
    lua_call(lua_, 0, 0);
    OpenString(lua_);
    OpenTable(lua_);
    OpenMath(lua_);
    OpenBit(lua_);
    OpenStruct(lua_);
    OpenMsgpack(lua_);
    OpenJson(lua_, /*knows_array_mark=*/false);  // the pinned costs are those of the releases
  }

  // What the script returns, or its error. Limits count from here on.
  std::string Run(const std::string& script, const Limits& limits = {}) {
    arena_.Begin(limits);
    std::string source(kShow);
    source += "return show_all(pcall(function() " + script + "\nend))";
    lua_settop(lua_, 0);
    if (luaL_loadbuffer(lua_, source.data(), source.size(), "@user_script") == 0) {
      lua_pcall(lua_, 0, 1, 0);
    }
    size_t size;
    const char* text = lua_tolstring(lua_, -1, &size);
    return std::string(text, size);
  }

  void Check(std::initializer_list<Case> cases) {
    for (const Case& c : cases) EXPECT_EQ(Run(c.script), c.result) << c.script;
  }

  Arena arena_;
  lua_State* lua_;  // its memory is the arena's
};

}  // namespace metastore::script
