// struct: numbers and strings in the binary forms of C, as scripts of Redis pack and unpack them.
//
//   > < !n      big and little endian, alignment to n (a power of 2; without n to 8)
//   x           a byte that is 0 and stands for no value
//   b h i l T   integers of 1, 2, 4, 8, 8 bytes; in capitals unsigned, as T is; i and I take a size
//   f d         float and double
//   s  cn       a string that a 0 ends; n bytes (1 without n); c0: as many as the number before
//   says
//
// Each option is a row of kOptions, which names its width and its codec. A format is executed while
// it is read, because the first error and the steps charged before it are visible to the script.
#include <algorithm>
#include <array>
#include <bit>
#include <cctype>
#include <charconv>
#include <cstdint>
#include <lua5.1/lua.hpp>
#include <string_view>

#include "base/algorithms/x86_numbers.h"
#include "script/arena.h"
#include "script/arena_vector.h"
#include "script/libraries.h"

namespace metastore::script {
namespace {

constexpr size_t kMaxIntegerBytes = 32;
constexpr size_t kDefaultAlignment = 8;

// One option of a format, with the modes that apply to it.
struct Field {
  char letter = '\0';
  std::string_view digits;
  size_t width = 0;
  bool big_endian = false;
  size_t max_alignment = 1;

  // The offset of the byte with weight 256^n.
  size_t OffsetOfByte(size_t n) const { return big_endian ? width - 1 - n : n; }
};

// The arguments and the output of struct.pack.
struct Sink {
  double NextNumber() { return luaL_checknumber(lua, ++argument); }
  void PutWord(const Field& field, uint64_t word) {
    char bytes[kMaxIntegerBytes] = {};
    for (size_t n = 0; n < field.width; ++n, word >>= 8) {
      bytes[field.OffsetOfByte(n)] = static_cast<char>(word);
    }
    out.Append(bytes, field.width);
  }

  lua_State* lua;
  Bytes out;
  int argument = 1;  // the last one consumed
};

// The input of struct.unpack. Results collect on the Lua stack above the arguments.
struct Source {
  int results() const { return lua_gettop(lua) - arguments; }
  void Require(size_t bytes) const {
    if (offset > data.size() || bytes > data.size() - offset) {
      luaL_argerror(lua, 2, "data string too short");
    }
  }
  uint64_t TakeWord(const Field& field) {
    uint64_t word = 0;
    for (size_t n = 0; n < std::min(field.width, sizeof word); ++n) {
      word |= uint64_t{static_cast<uint8_t>(data[offset + field.OffsetOfByte(n)])} << 8 * n;
    }
    offset += field.width;
    return word;
  }
  void PushText(size_t bytes) {
    Require(bytes);
    lua_pushlstring(lua, data.data() + offset, bytes);
    offset += bytes;
  }

  lua_State* lua;
  std::string_view data;
  size_t offset;
  int arguments;
};

struct Codec {
  void (*write)(const Field&, Sink&);
  void (*read)(const Field&, Source&);
};

constexpr Codec kUnsigned = {
    [](const Field& field, Sink& sink) { sink.PutWord(field, x86::ToUint64(sink.NextNumber())); },
    [](const Field& field, Source& source) {
      lua_pushnumber(source.lua, static_cast<double>(source.TakeWord(field)));
    },
};

constexpr Codec kSigned = {
    kUnsigned.write,
    [](const Field& field, Source& source) {
      const size_t unused = 64 - 8 * std::clamp<size_t>(field.width, 1, 8);
      const int64_t value = static_cast<int64_t>(source.TakeWord(field) << unused) >> unused;
      lua_pushnumber(source.lua, static_cast<double>(value));
    },
};

template <class Real, class Word>
void WriteReal(const Field& field, Sink& sink) {
  sink.PutWord(field, std::bit_cast<Word>(static_cast<Real>(sink.NextNumber())));
}
template <class Real, class Word>
void ReadReal(const Field& field, Source& source) {
  lua_pushnumber(source.lua, std::bit_cast<Real>(static_cast<Word>(source.TakeWord(field))));
}
constexpr Codec kFloat = {WriteReal<float, uint32_t>, ReadReal<float, uint32_t>};
constexpr Codec kDouble = {WriteReal<double, uint64_t>, ReadReal<double, uint64_t>};

constexpr Codec kFiller = {
    [](const Field&, Sink& sink) { sink.out.push_back('\0'); },
    [](const Field&, Source& source) { ++source.offset; },
};

constexpr Codec kCountedText = {
    [](const Field& field, Sink& sink) {
      size_t size = 0;
      const char* text = luaL_checklstring(sink.lua, ++sink.argument, &size);
      // Redis's message names the argument after the short one.
      if (size < field.width) luaL_argerror(sink.lua, sink.argument + 1, "string too short");
      sink.out.Append(text, field.width > 0 ? field.width : size);
    },
    [](const Field& field, Source& source) {
      if (field.width > 0) return source.PushText(field.width);
      if (source.results() == 0 || !lua_isnumber(source.lua, -1)) {
        luaL_error(source.lua, "format 'c0' needs a previous size");
      }
      const size_t size = x86::ToUint64(lua_tonumber(source.lua, -1));
      lua_pop(source.lua, 1);
      source.PushText(size);
    },
};

constexpr Codec kTerminatedText = {
    [](const Field& field, Sink& sink) {
      kCountedText.write(field, sink);
      kFiller.write(field, sink);
    },
    [](const Field& field, Source& source) {
      const size_t size = source.data.substr(source.offset).find('\0');
      if (size == std::string_view::npos) luaL_error(source.lua, "unfinished string in data");
      source.PushText(size);
      kFiller.read(field, source);
    },
};

inline size_t CountOr(lua_State* lua, std::string_view digits, size_t otherwise) {
  if (digits.empty()) return otherwise;
  int32_t count = 0;
  if (std::from_chars(digits.data(), digits.data() + digits.size(), count).ec != std::errc()) {
    luaL_error(lua, "integral size overflow");
  }
  return static_cast<size_t>(count);
}

void SetByteOrder(lua_State*, Field& field) { field.big_endian = field.letter == '>'; }

void SetAlignment(lua_State* lua, Field& field) {
  field.max_alignment = CountOr(lua, field.digits, kDefaultAlignment);
  if (!std::has_single_bit(field.max_alignment)) {
    luaL_error(lua, "alignment %d is not a power of 2", static_cast<int>(field.max_alignment));
  }
}

void Reject(lua_State* lua, Field& field) {
  luaL_argerror(lua, 1, lua_pushfstring(lua, "invalid format option '%c'", field.letter));
}

// An option has a codec if it stands for data, and a directive if it sets a mode or is invalid.
struct Option {
  const Codec* codec = nullptr;
  uint8_t width = 0;
  bool takes_digits = false;
  void (*directive)(lua_State*, Field&) = nullptr;
};

constexpr auto kOptions = [] {
  std::array<Option, 256> options{};
  options.fill({.directive = Reject});
  options['b'] = {&kSigned, 1};
  options['h'] = {&kSigned, 2};
  options['i'] = {&kSigned, 4, true};
  options['l'] = {&kSigned, 8};
  options['B'] = {&kUnsigned, 1};
  options['H'] = {&kUnsigned, 2};
  options['I'] = {&kUnsigned, 4, true};
  options['L'] = options['T'] = {&kUnsigned, 8};
  options['f'] = {&kFloat, 4};
  options['d'] = {&kDouble, 8};
  options['x'] = {&kFiller, 1};
  options['c'] = {&kCountedText, 1, true};
  options['s'] = {&kTerminatedText};
  options['<'] = options['>'] = {.directive = SetByteOrder};
  options['!'] = {.takes_digits = true, .directive = SetAlignment};
  options[' '] = {};
  return options;
}();

// Calls visit(codec, field) for each option; the codec is null if the option stands for no data.
// With `skip_unknown`, letters and digits without a meaning are not errors.
void ForEachField(lua_State* lua, const char* format, bool skip_unknown, const auto& visit) {
  for (Field field; *format != '\0'; format += 1 + field.digits.size()) {
    Charge(lua, 1);
    const auto byte = static_cast<unsigned char>(*format);
    const Option& option = kOptions[byte];
    field.letter = *format;
    const char* end = format + 1;
    while (option.takes_digits && *end >= '0' && *end <= '9') ++end;
    field.digits = {format + 1, end};
    field.width = option.codec != nullptr ? CountOr(lua, field.digits, option.width) : 0;
    if (field.width > kMaxIntegerBytes && option.codec != &kCountedText) {
      luaL_error(lua, "integral size %d is larger than limit of %d", static_cast<int>(field.width),
                 static_cast<int>(kMaxIntegerBytes));
    }
    visit(option.codec, field);
    if (option.directive != nullptr && !(skip_unknown && std::isalnum(byte) != 0)) {
      option.directive(lua, field);
    }
  }
}

// The padding before a field at `offset`. Packed data depends on the mask being applied to widths
// that are not powers of two as well.
size_t Padding(const Field& field, size_t offset) {
  const size_t mask = std::clamp<size_t>(field.width, 1, field.max_alignment) - 1;
  return field.letter == 'c' ? 0 : ((~offset & mask) + 1) & mask;
}

int Pack(lua_State* lua) {
  const char* format = luaL_checkstring(lua, 1);
  Sink sink{lua, Bytes(lua)};
  // Error messages call the first missing argument nil.
  lua_pushnil(lua);
  ForEachField(lua, format, /*skip_unknown=*/false, [&](const Codec* codec, const Field& field) {
    for (size_t n = Padding(field, sink.out.size()); n > 0; --n) kFiller.write(field, sink);
    if (codec != nullptr) codec->write(field, sink);
  });
  PushString(lua, sink.out);
  return 1;
}

int Unpack(lua_State* lua) {
  const char* format = luaL_checkstring(lua, 1);
  size_t size = 0;
  const char* data = luaL_checklstring(lua, 2, &size);
  const lua_Integer first = luaL_optinteger(lua, 3, 1);
  luaL_argcheck(lua, first != 0, 3, "offset must be 1 or greater");
  // A negative offset wraps around to one beyond the data.
  Source source{lua, {data, size}, static_cast<size_t>(first) - 1, lua_gettop(lua)};
  ForEachField(lua, format, /*skip_unknown=*/false, [&](const Codec* codec, const Field& field) {
    source.offset += Padding(field, source.offset);
    source.Require(field.width);
    luaL_checkstack(lua, 2, "too many results");
    if (codec != nullptr) codec->read(field, source);
  });
  lua_pushinteger(lua, static_cast<lua_Integer>(source.offset + 1));
  return source.results();
}

int Size(lua_State* lua) {
  const char* format = luaL_checkstring(lua, 1);
  size_t total = 0;
  ForEachField(lua, format, /*skip_unknown=*/true, [&](const Codec* codec, const Field& field) {
    luaL_argcheck(lua, codec != &kTerminatedText, 1, "option 's' has no fixed size");
    luaL_argcheck(lua, codec != &kCountedText || field.width > 0, 1,
                  "option 'c0' has no fixed size");
    total += Padding(field, total) + field.width;
  });
  lua_pushinteger(lua, static_cast<lua_Integer>(total));
  return 1;
}

}  // namespace

void OpenStruct(lua_State* lua) {
  static const luaL_Reg kFunctions[] = {
      {"pack", Pack}, {"unpack", Unpack}, {"size", Size}, {nullptr, nullptr}};
  luaL_register(lua, "struct", kFunctions);
  lua_pop(lua, 1);
}

}  // namespace metastore::script
