// bit: operations on the low 32 bits of numbers, whose results are signed.
#include <algorithm>
#include <bit>
#include <cstdint>
#include <functional>
#include <lua5.1/lua.hpp>

#include "script/arena.h"
#include "script/libraries.h"

namespace metastore::script {
namespace {

// The number is rounded to a whole one, halves to the even one: added to 1.5 * 2^52 its bits are
// the low ones of the sum. Beyond 2^51 it is no more than a number that is the same everywhere.
uint32_t BitsOf(lua_State* lua, int argument) {
  const double sum = luaL_checknumber(lua, argument) + 0x1.8p52;
  return static_cast<uint32_t>(std::bit_cast<uint64_t>(sum));
}

int Return(lua_State* lua, uint32_t bits) {
  lua_pushnumber(lua, static_cast<int32_t>(bits));
  return 1;
}

int ToBit(lua_State* lua) { return Return(lua, BitsOf(lua, 1)); }
int Not(lua_State* lua) { return Return(lua, ~BitsOf(lua, 1)); }
int SwapBytes(lua_State* lua) { return Return(lua, __builtin_bswap32(BitsOf(lua, 1))); }

// Of one argument or more.
template <class Operation>
int Fold(lua_State* lua) {
  uint32_t bits = BitsOf(lua, 1);
  const int count = lua_gettop(lua);
  Charge(lua, static_cast<uint64_t>(count) / 8);
  for (int i = 2; i <= count; ++i) bits = Operation()(bits, BitsOf(lua, i));
  return Return(lua, bits);
}

// Of the distance the low 5 bits count.
template <class Operation>
int Shift(lua_State* lua, Operation operation) {
  const uint32_t bits = BitsOf(lua, 1);
  return Return(lua, operation(bits, BitsOf(lua, 2) & 31));
}
int ShiftLeft(lua_State* lua) {
  return Shift(lua, [](uint32_t bits, uint32_t by) { return bits << by; });
}
int ShiftRight(lua_State* lua) {
  return Shift(lua, [](uint32_t bits, uint32_t by) { return bits >> by; });
}
int ShiftRightSigned(lua_State* lua) {
  return Shift(lua, [](uint32_t bits, uint32_t by) {
    return static_cast<uint32_t>(static_cast<int32_t>(bits) >> by);
  });
}
int RotateLeft(lua_State* lua) {
  return Shift(lua, [](uint32_t bits, uint32_t by) { return bits << by | bits >> (-by & 31); });
}
int RotateRight(lua_State* lua) {
  return Shift(lua, [](uint32_t bits, uint32_t by) { return bits >> by | bits << (-by & 31); });
}

// The last digits, as many as the second argument says; less than 0: in capitals.
int ToHex(lua_State* lua) {
  uint32_t bits = BitsOf(lua, 1);
  const int64_t wanted =
      lua_isnone(lua, 2) ? 8 : static_cast<int64_t>(static_cast<int32_t>(BitsOf(lua, 2)));
  const char* digits = wanted < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
  const size_t count = static_cast<size_t>(std::min<int64_t>(wanted < 0 ? -wanted : wanted, 8));
  char text[8];
  for (size_t i = count; i-- > 0; bits >>= 4) text[i] = digits[bits & 15];
  lua_pushlstring(lua, text, count);
  return 1;
}

}  // namespace

void OpenBit(lua_State* lua) {
  static const luaL_Reg kFunctions[] = {
      {"tobit", ToBit},
      {"tohex", ToHex},
      {"bnot", Not},
      {"band", Fold<std::bit_and<>>},
      {"bor", Fold<std::bit_or<>>},
      {"bxor", Fold<std::bit_xor<>>},
      {"lshift", ShiftLeft},
      {"rshift", ShiftRight},
      {"arshift", ShiftRightSigned},
      {"rol", RotateLeft},
      {"ror", RotateRight},
      {"bswap", SwapBytes},
      {nullptr, nullptr},
  };
  luaL_register(lua, "bit", kFunctions);
  lua_pop(lua, 1);
}

}  // namespace metastore::script
