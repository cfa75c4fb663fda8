// cmsgpack: MessagePack as scripts of Redis write and read it, which is an early form of it: no
// binary and no extended types. What has no form of its own is written as nil.
#include <algorithm>
#include <bit>
#include <cmath>
#include <lua5.1/lua.hpp>
#include <string_view>

#include "script/arena.h"
#include "script/arena_vector.h"
#include "script/libraries.h"
#include "script/lua_work.h"

namespace metastore::script {
namespace {

// Tables within more tables than these are written as nil.
constexpr int kMaxNesting = 16;

// --- Packing -------------------------------------------------------------------------------------

class Packer {
 public:
  explicit Packer(lua_State* lua) : lua_(lua), out_(lua) {}
  Bytes& out() { return out_; }

  // Takes the value from the stack.
  void Pack(int nesting = 0) {
    Charge(lua_, 1);
    switch (lua_type(lua_, -1)) {
      case LUA_TSTRING:
        PackString();
        break;
      case LUA_TBOOLEAN:
        PutByte(lua_toboolean(lua_, -1) ? 0xc3 : 0xc2);
        break;
      case LUA_TNUMBER:
        PackNumber(lua_tonumber(lua_, -1));
        break;
      case LUA_TTABLE:
        if (nesting < kMaxNesting) {
          PackTable(nesting);
          break;
        }
        [[fallthrough]];
      default:
        PutByte(0xc0);
    }
    lua_pop(lua_, 1);
  }

 private:
  void PutByte(unsigned byte) { out_.push_back(static_cast<char>(byte)); }
  void PutBig(uint64_t value, int bytes) {
    for (int i = bytes - 1; i >= 0; --i) PutByte(static_cast<unsigned>(value >> (8 * i) & 0xff));
  }
  // The mark of a form and a number behind it.
  void Put(unsigned mark, uint64_t value, int bytes) {
    PutByte(mark);
    PutBig(value, bytes);
  }

  void PackString() {
    size_t size;
    const char* text = lua_tolstring(lua_, -1, &size);
    if (size < 32) {
      PutByte(0xa0 | static_cast<unsigned>(size));
    } else if (size <= 0xff) {
      Put(0xd9, size, 1);
    } else if (size <= 0xffff) {
      Put(0xda, size, 2);
    } else {
      Put(0xdb, size, 4);
    }
    Charge(lua_, size / 16);
    out_.Append(text, size);
  }

  void PackNumber(double number) {
    if (number >= -0x1p63 && number < 0x1p63 && std::trunc(number) == number) {
      return PackInteger(static_cast<int64_t>(number));
    }
    if (const float half = static_cast<float>(number); half == number) {
      Put(0xca, std::bit_cast<uint32_t>(half), 4);
    } else {
      Put(0xcb, std::bit_cast<uint64_t>(number), 8);
    }
  }
  void PackInteger(int64_t value) {
    const uint64_t bits = static_cast<uint64_t>(value);
    if (value >= -32 && value <= 127) return PutByte(bits & 0xff);
    if (value >= 0) {
      if (value <= 0xff) return Put(0xcc, bits, 1);
      if (value <= 0xffff) return Put(0xcd, bits, 2);
      if (value <= 0xffffffff) return Put(0xce, bits, 4);
      return Put(0xcf, bits, 8);
    }
    if (value >= INT8_MIN) return Put(0xd0, bits, 1);
    if (value >= INT16_MIN) return Put(0xd1, bits, 2);
    if (value >= INT32_MIN) return Put(0xd2, bits, 4);
    Put(0xd3, bits, 8);
  }

  // An array has the keys 1 to its length, and nothing else; so the empty table is one.
  void PackTable(int nesting) {
    luaL_checkstack(lua_, 4, "in function table_is_an_array");
    size_t items = 0;
    double largest = 0;
    bool is_array = true;
    lua_pushnil(lua_);
    while (lua_next(lua_, -2) != 0) {
      lua_pop(lua_, 1);
      const double key = lua_type(lua_, -1) == LUA_TNUMBER ? lua_tonumber(lua_, -1) : 0;
      is_array = is_array && key > 0 && std::floor(key) == key;
      largest = std::max(largest, key);
      ++items;
      Charge(lua_, 1);
    }
    if (is_array && largest == static_cast<double>(items)) {
      PutCount(items, 0x90, 0xdc);
      for (size_t i = 1; i <= items; ++i) {
        lua_rawgeti(lua_, -1, static_cast<int>(i));
        Pack(nesting + 1);
      }
      return;
    }
    PutCount(items, 0x80, 0xde);
    lua_pushnil(lua_);
    while (lua_next(lua_, -2) != 0) {
      lua_pushvalue(lua_, -2);
      Pack(nesting + 1);
      Pack(nesting + 1);
    }
  }
  void PutCount(size_t count, unsigned small_mark, unsigned mark) {
    if (count < 16) return PutByte(small_mark | static_cast<unsigned>(count));
    if (count <= 0xffff) return Put(mark, count, 2);
    Put(mark + 1, count, 4);
  }

  lua_State* const lua_;
  Bytes out_;
};

int Pack(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count == 0) return luaL_argerror(lua, 0, "MessagePack pack needs input.");
  if (!CheckStack(lua, count)) {
    return luaL_argerror(lua, 0, "Too many arguments for MessagePack pack.");
  }
  Packer packer(lua);
  for (int i = 1; i <= count; ++i) {
    lua_pushvalue(lua, i);
    packer.Pack();
  }
  PushString(lua, packer.out());
  return 1;
}

// --- Unpacking -----------------------------------------------------------------------------------

// Does not recurse: of each table that is open the stack holds the table and then a key.
class Unpacker {
 public:
  Unpacker(lua_State* lua, std::string_view input) : lua_(lua), rest_(input), open_(lua) {}
  std::string_view rest() const { return rest_; }

  // Leaves the next value on the stack.
  void Unpack() {
    TakeValue();
    while (!open_.empty()) {
      Level& level = open_.back();
      if (level.left == 0) {
        open_.pop_back();
        // The table is a value itself now.
        if (!open_.empty()) Store();
        continue;
      }
      --level.left;
      if (level.is_array) lua_pushnumber(lua_, static_cast<double>(++level.index));
      const size_t depth = open_.size();
      TakeValue();
      if (open_.size() == depth) Store();
    }
  }

 private:
  struct Level {
    bool is_array;
    uint64_t left;   // values to come; a map's keys are values too
    uint64_t index;  // of an array
  };

  // A value that was read goes into the innermost open table, unless it is a map's key.
  void Store() {
    const Level& level = open_.back();
    if (level.is_array || level.left % 2 == 0) lua_rawset(lua_, -3);
  }

  void TakeValue() {
    Charge(lua_, 1);
    // The words, here and below, are those that scripts of Redis get to see.
    luaL_checkstack(lua_, 1,
                    "too many return values at once; use unpack_one or unpack_limit instead.");
    const unsigned mark = static_cast<unsigned>(TakeBig(1));
    if (mark <= 0x7f) return lua_pushinteger(lua_, static_cast<lua_Integer>(mark));
    if (mark <= 0x8f) return Open(false, mark & 0xf);
    if (mark <= 0x9f) return Open(true, mark & 0xf);
    if (mark <= 0xbf) return TakeString(mark & 0x1f);
    if (mark >= 0xe0) return lua_pushinteger(lua_, static_cast<int8_t>(mark));
    switch (mark) {
      case 0xc0:
        return lua_pushnil(lua_);
      case 0xc2:
      case 0xc3:
        return lua_pushboolean(lua_, mark == 0xc3);
      case 0xca:
        return lua_pushnumber(lua_, std::bit_cast<float>(static_cast<uint32_t>(TakeBig(4))));
      case 0xcb:
        return lua_pushnumber(lua_, std::bit_cast<double>(TakeBig(8)));
      case 0xcc:
      case 0xcd:
      case 0xce:
        return lua_pushnumber(lua_, static_cast<double>(TakeBig(size_t{1} << (mark - 0xcc))));
      case 0xd0:
        return lua_pushnumber(lua_, static_cast<int8_t>(TakeBig(1)));
      case 0xd1:
        return lua_pushnumber(lua_, static_cast<int16_t>(TakeBig(2)));
      case 0xd2:
        return lua_pushnumber(lua_, static_cast<int32_t>(TakeBig(4)));
      // Redis reads both as signed.
      case 0xcf:
      case 0xd3:
        return lua_pushnumber(lua_, static_cast<double>(static_cast<int64_t>(TakeBig(8))));
      case 0xd9:
        return TakeString(TakeBig(1));
      case 0xda:
        return TakeString(TakeBig(2));
      case 0xdb:
        return TakeString(TakeBig(4));
      case 0xdc:
        return Open(true, TakeBig(2));
      case 0xdd:
        return Open(true, TakeBig(4));
      case 0xde:
        return Open(false, TakeBig(2));
      case 0xdf:
        return Open(false, TakeBig(4));
      default:
        luaL_error(lua_, "Bad data format in input.");
    }
  }

  void Open(bool is_array, uint64_t count) {
    lua_newtable(lua_);
    if (is_array) luaL_checkstack(lua_, 1, "in function mp_decode_to_lua_array");
    open_.push_back({is_array, is_array ? count : 2 * count, 0});
  }

  std::string_view Take(uint64_t size) {
    if (size > rest_.size()) luaL_error(lua_, "Missing bytes in input.");
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }
  uint64_t TakeBig(size_t bytes) {
    uint64_t value = 0;
    for (char c : Take(bytes)) value = value << 8 | static_cast<unsigned char>(c);
    return value;
  }
  void TakeString(uint64_t size) {
    const std::string_view text = Take(size);
    lua_pushlstring(lua_, text.data(), text.size());
  }

  lua_State* const lua_;
  std::string_view rest_;
  ArenaVector<Level> open_;
};

// Up to `limit` values of the text that is the first argument, from `offset` on. With neither all
// of them, and else in front of them where the next begins, -1 if there is none.
int Unpack(lua_State* lua, lua_Integer limit, lua_Integer offset) {
  size_t size;
  const char* text = luaL_checklstring(lua, 1, &size);
  if (offset < 0 || limit < 0) {
    return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.",
                      static_cast<int>(offset), static_cast<int>(size));
  }
  if (static_cast<size_t>(offset) > size) {
    return luaL_error(lua, "Start offset %d greater than input length %d.",
                      static_cast<int>(offset), static_cast<int>(size));
  }
  const bool all = limit == 0 && offset == 0;
  Unpacker unpacker(lua, std::string_view(text, size).substr(static_cast<size_t>(offset)));
  int count = 0;
  for (; !unpacker.rest().empty() && (all || count < limit); ++count) unpacker.Unpack();
  if (all) return count;
  luaL_checkstack(lua, 1, "in function mp_unpack_full");
  const size_t next = size - unpacker.rest().size();
  lua_pushinteger(lua, next == size ? -1 : static_cast<lua_Integer>(next));
  lua_insert(lua, -count - 1);
  return count + 1;
}

int UnpackAll(lua_State* lua) { return Unpack(lua, 0, 0); }

int UnpackOne(lua_State* lua) {
  const lua_Integer offset = luaL_optinteger(lua, 2, 0);
  // Only the text stays on the stack, which is short for what is deep.
  lua_settop(lua, std::min(lua_gettop(lua), 1));
  return Unpack(lua, 1, offset);
}

int UnpackLimit(lua_State* lua) {
  const lua_Integer limit = luaL_checkinteger(lua, 2);
  const lua_Integer offset = luaL_optinteger(lua, 3, 0);
  lua_settop(lua, 1);
  return Unpack(lua, limit, offset);
}

}  // namespace

void OpenMsgpack(lua_State* lua) {
  static const luaL_Reg kFunctions[] = {
      {"pack", Pack},
      {"unpack", UnpackAll},
      {"unpack_one", UnpackOne},
      {"unpack_limit", UnpackLimit},
  };
  static constexpr const char* kTexts[][2] = {
      {"_NAME", "cmsgpack"},
      {"_VERSION", "lua-cmsgpack 0.4.0"},
      {"_COPYRIGHT", "Copyright (C) 2012, Salvatore Sanfilippo"},
      {"_DESCRIPTION", "MessagePack C implementation for Lua"},
  };
  lua_newtable(lua);
  for (const luaL_Reg& function : kFunctions) {
    lua_pushcfunction(lua, function.func);
    lua_setfield(lua, -2, function.name);
  }
  for (const auto& text : kTexts) {
    lua_pushstring(lua, text[1]);
    lua_setfield(lua, -2, text[0]);
  }
  lua_setglobal(lua, "cmsgpack");
}

}  // namespace metastore::script
