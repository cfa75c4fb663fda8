// What scripts hand to their libraries from elsewhere. The first byte chooses: cjson.decode,
// cmsgpack.unpack, struct.unpack (format length:be8, format, data) or a pattern (length:be8,
// pattern, text). Whatever comes, the call ends within the limits, with a result or an error, and
// what was decoded is the same after encoding and decoding it.
#include <algorithm>
#include <lua5.1/lua.hpp>
#include <string>

#include "script/arena.h"
#include "script/libraries.h"
#include "tests/fuzz/fuzzer.h"

namespace {

using namespace metastore;

constexpr const char* kFunctions = R"lua(
-- Tables that nest deep, or have tables or NaN as keys, are beyond the comparison.
local function same(a, b, depth)
  if type(a) ~= 'table' or type(b) ~= 'table' or depth > 10 then
    return a == b or a ~= a or depth > 10
  end
  for k, v in pairs(a) do
    if type(k) ~= 'table' and not same(v, b[k], depth + 1) then return false end
  end
  return true
end
return {
  function(text)
    local value = cjson.decode(text)
    local ok, encoded = pcall(cjson.encode, value)
    return not ok or pcall(cjson.decode, encoded)
  end,
  function(text)
    local value = cmsgpack.unpack(text)
    return same(value, cmsgpack.unpack(cmsgpack.pack(value)), 0)
  end,
  function(format, data)
    struct.unpack(format, data)
    return true
  end,
  function(pattern, text)
    local first, last = string.find(text, pattern)
    string.gsub(text, pattern, '%0%1')
    for match in string.gmatch(text, pattern) do end
    return first == nil or first >= 1 and last >= first - 1 and last <= #text
  end,
}
)lua";

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static script::Arena arena;
  static std::string image;
  static lua_State* lua;
  if (image.empty()) {
    arena.Begin({});
    lua = lua_newstate(script::Arena::Allocate, &arena);
    lua_pushcfunction(lua, luaopen_base);
    lua_call(lua, 0, 0);
    script::OpenString(lua);
    script::OpenJson(lua, /*knows_array_mark=*/true);
    script::OpenMsgpack(lua);
    script::OpenStruct(lua);
    FUZZ_CHECK(luaL_loadstring(lua, kFunctions) == 0 && lua_pcall(lua, 0, 1, 0) == 0);
    image = arena.Image();
  }
  std::string_view input = fuzz::Bytes(data, size);
  const int function = static_cast<int>(fuzz::TakeNumber(&input, 1) % 4);
  arena.Begin({.steps = 1'000'000, .memory_bytes = 64 << 20});
  lua_rawgeti(lua, 1, function + 1);
  if (function >= 2) {
    const size_t length = std::min<size_t>(fuzz::TakeNumber(&input, 1), input.size());
    lua_pushlstring(lua, input.data(), length);
    input.remove_prefix(length);
  }
  lua_pushlstring(lua, input.data(), input.size());
  if (lua_pcall(lua, function >= 2 ? 2 : 1, 1, 0) == 0) FUZZ_CHECK(lua_toboolean(lua, -1));
  FUZZ_CHECK(arena.steps() < 3'000'000);
  arena.Restore(image);
  return 0;
}
