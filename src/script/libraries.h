// The libraries that scripts find beside Lua's own, and those of Lua's own whose functions could
// work without end or not alike on every machine. Each call sets the global table of its name.
#pragma once

#include <cstdint>

struct lua_State;

namespace metastore::script {

void OpenJson(lua_State* lua, bool knows_array_mark);  // cjson
void OpenMsgpack(lua_State* lua);                      // cmsgpack
void OpenStruct(lua_State* lua);                       // struct
void OpenBit(lua_State* lua);                          // bit
void OpenString(lua_State* lua);                       // string
void OpenTable(lua_State* lua);                        // table
void OpenMath(lua_State* lua);                         // math

// As math.randomseed does, whatever scripts have made of that.
void SeedRandom(lua_State* lua, int32_t seed);

// What stands in Lua's registry, where functions of libraries stand by name.
inline constexpr int kScriptPlace = 1;  // the function that a compiled script is
inline constexpr int kRandomPlace = 2;  // the state of math.random

}  // namespace metastore::script
