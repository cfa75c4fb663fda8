// Makes Lua compute as Debian's x86-64 build does. mk/lua.mk compiles Lua with this header as its
// LUA_USER_H on other processors and systems; the server's own sources do not include it.
#pragma once

#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>
#include <type_traits>

#include "base/algorithms/x86_numbers.h"

namespace metastore::lua_numbers {

// `result` is that of an operation on a and b.
inline double WithX86Nan(double result, double a, double b) {
  if (std::isnan(result)) [[unlikely]] {
    return x86::NanOf(a, b);
  }
  return result;
}

inline double Add(double a, double b) { return WithX86Nan(a + b, a, b); }
inline double Subtract(double a, double b) { return WithX86Nan(a - b, a, b); }
inline double Multiply(double a, double b) { return WithX86Nan(a * b, a, b); }
inline double Divide(double a, double b) { return WithX86Nan(a / b, a, b); }
inline double Modulo(double a, double b) { return WithX86Nan(a - std::floor(a / b) * b, a, b); }
inline double SquareRoot(double x) { return WithX86Nan(std::sqrt(x), x, x); }

// A signalling NaN stays one.
inline double Floor(double x) { return std::isnan(x) ? x : std::floor(x); }
inline double Ceil(double x) { return std::isnan(x) ? x : std::ceil(x); }

// g++ evaluates arguments from right to left on x86-64, which decides the error message when both
// are invalid. Braces guarantee the order in which these members are initialized.
struct Operands {
  double second;
  double first;
};
inline double Scale(Operands x) { return std::ldexp(x.first, static_cast<int>(x.second)); }

// An argument of string.format, which casts it to the type that its conversion needs.
struct FormatArgument {
  explicit operator double() const { return value; }
  explicit operator int32_t() const { return x86::ToInt32(value); }
  explicit operator long() const { return x86::ToInt64(value); }
  explicit operator unsigned long() const { return x86::ToUint64(value); }
  double value;
};

// sprintf for one conversion. Not every C library prints the sign of a NaN.
template <class Value>
int Print(char* out, const char* format, Value value) {
  if constexpr (std::is_same_v<Value, double>) {
    if (std::isnan(value)) {
      const std::string flags(format + 1, std::strspn(format + 1, "-+ #0"));
      const int width = std::atoi(format + 1 + flags.size());
      const auto has = [&](char flag) { return flags.find(flag) != std::string::npos; };
      std::string word = std::signbit(value) ? "-" : has('+') ? "+" : has(' ') ? " " : "";
      word += format[std::strlen(format) - 1] <= 'Z' ? "NAN" : "nan";
      return std::sprintf(out, "%*s", has('-') ? -width : width, word.c_str());
    }
  }
  return std::sprintf(out, format, value);
}

}  // namespace metastore::lua_numbers

// It is BUFSIZ, and decides how much memory the string functions take.
#undef LUAL_BUFFERSIZE
#define LUAL_BUFFERSIZE 8192

#undef lua_number2str
#define lua_number2str(out, x) metastore::lua_numbers::Print(out, LUA_NUMBER_FMT, x)

#undef luai_numadd
#undef luai_numsub
#undef luai_nummul
#undef luai_numdiv
#undef luai_nummod
#undef lua_number2integer
#define luai_numadd metastore::lua_numbers::Add
#define luai_numsub metastore::lua_numbers::Subtract
#define luai_nummul metastore::lua_numbers::Multiply
#define luai_numdiv metastore::lua_numbers::Divide
#define luai_nummod metastore::lua_numbers::Modulo
#define lua_number2integer(result, x) ((result) = metastore::x86::ToInt64(x))

#ifdef lmathlib_c
#define sqrt metastore::lua_numbers::SquareRoot
#define floor metastore::lua_numbers::Floor
#define ceil metastore::lua_numbers::Ceil
#define ldexp(x, exponent) metastore::lua_numbers::Scale({static_cast<double>(exponent), x})
#endif

#ifdef lstrlib_c
#undef sprintf
#define sprintf metastore::lua_numbers::Print
#define luaL_checknumber(lua, index) \
  (metastore::lua_numbers::FormatArgument{luaL_checknumber(lua, index)})
#endif
