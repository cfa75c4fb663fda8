// cjson: what scripts of Redis encode and decode JSON with.
#include <cstdint>
#include <lua5.1/lua.hpp>

#include "script/json_codec.h"
#include "script/libraries.h"

namespace metastore::script {
namespace {

constexpr int kMaxPrecision = 14;

// Each table of functions has settings, the upvalue of them all; new() makes both.
JsonSettings& SettingsOf(lua_State* lua) {
  return *static_cast<JsonSettings*>(lua_touserdata(lua, lua_upvalueindex(1)));
}

int Encode(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  EncodeJson(lua, SettingsOf(lua));
  return 1;
}

int Decode(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  size_t size;
  const char* text = luaL_checklstring(lua, 1, &size);
  if (size >= 2 && (text[0] == '\0' || text[1] == '\0')) {
    return luaL_error(lua, "JSON parser does not support UTF-16 or UTF-32");
  }
  DecodeJson(lua, SettingsOf(lua), {text, size});
  return 1;
}

// The other functions return their settings, after they took what is given and not nil.
void CheckCount(lua_State* lua, int most) {
  luaL_argcheck(lua, lua_gettop(lua) <= most, most + 1, "found too many arguments");
  lua_settop(lua, most);
}

void IntegerSetting(lua_State* lua, int argument, int* setting, int low, int high) {
  if (!lua_isnil(lua, argument)) {
    // Only the low 32 bits count, as in Redis.
    const int value = static_cast<int>(luaL_checkinteger(lua, argument));
    if (value < low || value > high) {
      // Redis names the first, whichever it is.
      luaL_argerror(lua, 1, lua_pushfstring(lua, "expected integer between %d and %d", low, high));
    }
    *setting = value;
  }
  lua_pushinteger(lua, *setting);
}

// "off", "on" or a boolean; the third choice only where it is allowed.
void ChoiceSetting(lua_State* lua, int argument, InvalidNumbers* setting, bool with_null) {
  static const char* const kWithNull[] = {"off", "on", "null", nullptr};
  static const char* const kChoices[] = {"off", "on", nullptr};
  if (lua_isboolean(lua, argument)) {
    *setting = lua_toboolean(lua, argument) ? InvalidNumbers::kAllow : InvalidNumbers::kRefuse;
  } else if (!lua_isnil(lua, argument)) {
    *setting = static_cast<InvalidNumbers>(
        luaL_checkoption(lua, argument, nullptr, with_null ? kWithNull : kChoices));
  }
  if (*setting == InvalidNumbers::kNull) {
    lua_pushliteral(lua, "null");
  } else {
    lua_pushboolean(lua, *setting == InvalidNumbers::kAllow);
  }
}
void SwitchSetting(lua_State* lua, int argument, bool* setting) {
  InvalidNumbers choice = *setting ? InvalidNumbers::kAllow : InvalidNumbers::kRefuse;
  ChoiceSetting(lua, argument, &choice, false);
  *setting = choice == InvalidNumbers::kAllow;
}

int EncodeSparseArray(lua_State* lua) {
  JsonSettings& settings = SettingsOf(lua);
  CheckCount(lua, 3);
  SwitchSetting(lua, 1, &settings.convert_sparse_arrays);
  IntegerSetting(lua, 2, &settings.sparse_ratio, 0, INT32_MAX);
  IntegerSetting(lua, 3, &settings.sparse_safe, 0, INT32_MAX);
  return 3;
}
int EncodeMaxDepth(lua_State* lua) {
  CheckCount(lua, 1);
  IntegerSetting(lua, 1, &SettingsOf(lua).encode_max_depth, 1, INT32_MAX);
  return 1;
}
int DecodeMaxDepth(lua_State* lua) {
  CheckCount(lua, 1);
  IntegerSetting(lua, 1, &SettingsOf(lua).decode_max_depth, 1, INT32_MAX);
  return 1;
}
int EncodeNumberPrecision(lua_State* lua) {
  CheckCount(lua, 1);
  IntegerSetting(lua, 1, &SettingsOf(lua).precision, 1, kMaxPrecision);
  return 1;
}
int EncodeKeepBuffer(lua_State* lua) {
  CheckCount(lua, 1);
  SwitchSetting(lua, 1, &SettingsOf(lua).keep_buffer);
  return 1;
}
int EncodeInvalidNumbers(lua_State* lua) {
  CheckCount(lua, 1);
  ChoiceSetting(lua, 1, &SettingsOf(lua).encode_invalid, true);
  return 1;
}
int DecodeInvalidNumbers(lua_State* lua) {
  CheckCount(lua, 1);
  ChoiceSetting(lua, 1, &SettingsOf(lua).decode_invalid, false);
  return 1;
}
int DecodeArrayWithArrayMt(lua_State* lua) {
  CheckCount(lua, 1);
  SwitchSetting(lua, 1, &SettingsOf(lua).marks_decoded_arrays);
  return 1;
}

int PushLibrary(lua_State* lua, bool knows_array_mark);
int New(lua_State* lua) { return PushLibrary(lua, SettingsOf(lua).knows_array_mark); }

int PushLibrary(lua_State* lua, bool knows_array_mark) {
  static const luaL_Reg kFunctions[] = {
      {"encode", Encode},
      {"decode", Decode},
      {"encode_sparse_array", EncodeSparseArray},
      {"encode_max_depth", EncodeMaxDepth},
      {"decode_max_depth", DecodeMaxDepth},
      {"encode_number_precision", EncodeNumberPrecision},
      {"encode_keep_buffer", EncodeKeepBuffer},
      {"encode_invalid_numbers", EncodeInvalidNumbers},
      {"decode_invalid_numbers", DecodeInvalidNumbers},
      {"new", New},
      {"decode_array_with_array_mt", DecodeArrayWithArrayMt},
  };
  lua_newtable(lua);
  auto* const settings = static_cast<JsonSettings*>(lua_newuserdata(lua, sizeof(JsonSettings)));
  *settings = {.knows_array_mark = knows_array_mark};
  for (const luaL_Reg& function : kFunctions) {
    if (function.func == DecodeArrayWithArrayMt && !knows_array_mark) continue;
    lua_pushvalue(lua, -1);
    lua_pushcclosure(lua, function.func, 1);
    lua_setfield(lua, -3, function.name);
  }
  lua_pop(lua, 1);
  lua_pushlightuserdata(lua, nullptr);
  lua_setfield(lua, -2, "null");
  lua_pushliteral(lua, "cjson");
  lua_setfield(lua, -2, "_NAME");
  lua_pushliteral(lua, "2.1.0");
  lua_setfield(lua, -2, "_VERSION");
  return 1;
}

}  // namespace

void OpenJson(lua_State* lua, bool knows_array_mark) {
  PushLibrary(lua, knows_array_mark);
  lua_setglobal(lua, "cjson");
}

}  // namespace metastore::script
