// bit: the interface of the library of that name in Redis's scripts. Its operands are 32-bit words,
// and its results are signed. Each entry of the table lifts an operation on words into Lua.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <lua5.1/lua.hpp>
#include <type_traits>

#include "script/arena.h"
#include "script/libraries.h"

namespace metastore::script {
namespace {

using Word = uint32_t;
constexpr int kWordBits = 32;
constexpr int kWordDigits = 8;

// Between 2^52 and 2^53 a double counts in ones, so adding the middle of that range rounds to even
// and leaves the two's complement in the mantissa. Larger numbers give the same word everywhere.
Word Operand(lua_State* lua, int index) {
  constexpr double kMiddle = 0x1p52 + 0x1p51;
  return static_cast<Word>(std::bit_cast<uint64_t>(kMiddle + luaL_checknumber(lua, index)));
}

// The operation's parameters say what it takes: one word, a word and a distance, or any number of
// words, which it combines in pairs.
struct Distance {
  int bits;
};

template <auto Operation>
int Lifted(lua_State* lua) {
  Word word = Operand(lua, 1);
  if constexpr (std::is_invocable_v<decltype(Operation), Word>) {
    word = Operation(word);
  } else if constexpr (std::is_invocable_v<decltype(Operation), Word, Distance>) {
    word = Operation(word, Distance{static_cast<int>(Operand(lua, 2) % kWordBits)});
  } else {
    const int operands = lua_gettop(lua);
    Charge(lua, static_cast<uint64_t>(operands) / 8);
    for (int next = 2; next <= operands; ++next) word = Operation(word, Operand(lua, next));
  }
  lua_pushnumber(lua, std::bit_cast<int32_t>(word));
  return 1;
}

// The optional width keeps that many of the last digits. A negative one asks for capitals.
int Hexadecimal(lua_State* lua) {
  const Word word = Operand(lua, 1);
  const int64_t width = lua_gettop(lua) < 2 ? kWordDigits : std::bit_cast<int32_t>(Operand(lua, 2));
  char digits[kWordDigits];
  fmt::format(fmt::runtime(width < 0 ? "{:08X}" : "{:08x}"), word).copy(digits, 8);
  const int64_t kept = std::min<int64_t>(std::abs(width), kWordDigits);
  lua_pushlstring(lua, digits + kWordDigits - kept, static_cast<size_t>(kept));
  return 1;
}

constexpr auto kSame = [](Word word) { return word; };
constexpr auto kMirrored = [](Word word) { return Word{__builtin_bswap32(word)}; };
constexpr auto kUp = [](Word word, Distance by) { return word << by.bits; };
constexpr auto kDown = [](Word word, Distance by) { return word >> by.bits; };
constexpr auto kDownWithSign = [](Word word, Distance by) {
  return std::bit_cast<Word>(std::bit_cast<int32_t>(word) >> by.bits);
};
template <int Direction>
constexpr auto kAround =
    [](Word word, Distance by) { return std::rotl(word, Direction * by.bits); };

}  // namespace

// The order decides where the functions lie in the heap, which scripts can observe.
void OpenBit(lua_State* lua) {
  static const luaL_Reg kFunctions[] = {
      {"tobit", Lifted<kSame>},
      {"tohex", Hexadecimal},
      {"bnot", Lifted<std::bit_not<Word>{}>},
      {"band", Lifted<std::bit_and<Word>{}>},
      {"bor", Lifted<std::bit_or<Word>{}>},
      {"bxor", Lifted<std::bit_xor<Word>{}>},
      {"lshift", Lifted<kUp>},
      {"rshift", Lifted<kDown>},
      {"arshift", Lifted<kDownWithSign>},
      {"rol", Lifted<kAround<1>>},
      {"ror", Lifted<kAround<-1>>},
      {"bswap", Lifted<kMirrored>},
      {nullptr, nullptr},
  };
  luaL_register(lua, "bit", kFunctions);
  lua_pop(lua, 1);
}

}  // namespace metastore::script
