// math: Lua's own library, but for what could differ: random numbers, which here are Redis's, the
// same for the same seed, and functions whose last bits depend on the processor in the C library.
#include <cmath>
#include <cstdint>
#include <lua5.1/lua.hpp>

#include "base/algorithms/elementary.h"
#include "base/algorithms/x86_numbers.h"
#include "base/check.h"
#include "script/libraries.h"

namespace metastore::script {
namespace {

constexpr int32_t kRandomRange = 2147483647;

// The generator of drand48, whose state is the upvalue of both functions.
uint64_t& RandomState(lua_State* lua) {
  return *static_cast<uint64_t*>(lua_touserdata(lua, lua_upvalueindex(1)));
}

uint64_t StateOfSeed(int32_t seed) {
  return (uint64_t{static_cast<uint32_t>(seed)} << 16) + 0x330e;
}

// 31 bits.
int32_t NextRandom(uint64_t& state) {
  state = (state * 0x5deece66d + 0xb) & ((uint64_t{1} << 48) - 1);
  return static_cast<int32_t>(state >> 17);
}

// Arguments are taken as 32 bits, and the size of a range is counted in them, as in Redis.
int32_t CheckInt32(lua_State* lua, int argument) {
  return static_cast<int32_t>(luaL_checkinteger(lua, argument));
}

int Random(lua_State* lua) {
  const double fraction = static_cast<double>(NextRandom(RandomState(lua)) % kRandomRange) /
                          static_cast<double>(kRandomRange);
  const int arguments = lua_gettop(lua);
  if (arguments == 0) {
    lua_pushnumber(lua, fraction);
    return 1;
  }
  if (arguments > 2) return luaL_error(lua, "wrong number of arguments");
  const int32_t low = arguments == 1 ? 1 : CheckInt32(lua, 1);
  const int32_t high = CheckInt32(lua, arguments);
  luaL_argcheck(lua, low <= high, arguments, "interval is empty");
  const int32_t count =
      static_cast<int32_t>(static_cast<uint32_t>(high) - static_cast<uint32_t>(low) + 1);
  lua_pushnumber(lua, std::floor(fraction * count) + low);
  return 1;
}

int RandomSeed(lua_State* lua) {
  RandomState(lua) = StateOfSeed(CheckInt32(lua, 1));
  return 0;
}

template <double (*kFunction)(double)>
int Apply(lua_State* lua) {
  lua_pushnumber(lua, kFunction(luaL_checknumber(lua, 1)));
  return 1;
}
template <double (*kFunction)(double, double)>
int ApplyToTwo(lua_State* lua) {
  const double first = luaL_checknumber(lua, 1);
  lua_pushnumber(lua, kFunction(first, luaL_checknumber(lua, 2)));
  return 1;
}

// Which NaN Lua's own function returns depends on the compiler that built the library. This one
// matches Debian 12's, also in the order of its argument checks.
int Remainder(lua_State* lua) {
  const double divisor = luaL_checknumber(lua, 2);
  const double dividend = luaL_checknumber(lua, 1);
  const double remainder = std::fmod(dividend, divisor);
  lua_pushnumber(lua, std::isnan(remainder) ? x86::NanOf(dividend, divisor) : remainder);
  return 1;
}

// Changes the closure in place. A new one would move all later objects of the arena, and with them
// the order of pairs() in released state machines.
void ReplaceFunction(lua_State* lua, const char* name, lua_CFunction function) {
  struct Closure {
    void* header[4];
    lua_CFunction function;
  };
  lua_getfield(lua, -1, name);
  auto* closure = static_cast<Closure*>(const_cast<void*>(lua_topointer(lua, -1)));
  CHECK(closure->function == lua_tocfunction(lua, -1));
  closure->function = function;
  lua_pop(lua, 1);
}

}  // namespace

void SeedRandom(lua_State* lua, int32_t seed) {
  lua_rawgeti(lua, LUA_REGISTRYINDEX, kRandomPlace);
  *static_cast<uint64_t*>(lua_touserdata(lua, -1)) = StateOfSeed(seed);
  lua_pop(lua, 1);
}

void OpenMath(lua_State* lua) {
  static const luaL_Reg kSameEverywhere[] = {
      {"exp", Apply<Exponential>},
      {"log", Apply<Logarithm>},
      {"log10", Apply<DecimalLogarithm>},
      {"pow", ApplyToTwo<Power>},
      {"sinh", Apply<HyperbolicSine>},
      {"cosh", Apply<HyperbolicCosine>},
      {"tanh", Apply<HyperbolicTangent>},
      {"sin", Apply<Sine>},
      {"cos", Apply<Cosine>},
      {"tan", Apply<Tangent>},
      {"asin", Apply<ArcSine>},
      {"acos", Apply<ArcCosine>},
      {"atan", Apply<ArcTangent>},
      {"atan2", ApplyToTwo<ArcTangent>},
      {nullptr, nullptr},
  };
  lua_pushcfunction(lua, luaopen_math);
  lua_call(lua, 0, 0);
  luaL_register(lua, "math", kSameEverywhere);
  ReplaceFunction(lua, "fmod", Remainder);
  lua_newuserdata(lua, sizeof(uint64_t));
  lua_pushvalue(lua, -1);
  lua_rawseti(lua, LUA_REGISTRYINDEX, kRandomPlace);
  SeedRandom(lua, 0);
  lua_pushvalue(lua, -1);
  lua_pushcclosure(lua, Random, 1);
  lua_setfield(lua, -3, "random");
  lua_pushcclosure(lua, RandomSeed, 1);
  lua_setfield(lua, -2, "randomseed");
  lua_pop(lua, 1);
}

}  // namespace metastore::script
