#include <algorithm>
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <lua5.1/lua.hpp>
#include <string_view>
#include <utility>

#include "base/text/json.h"
#include "script/arena.h"
#include "script/arena_vector.h"
#include "script/json_codec.h"
#include "script/lua_work.h"

namespace metastore::script {
namespace {

class Encoder {
 public:
  Encoder(lua_State* lua, const JsonSettings& settings)
      : lua_(lua), settings_(settings), out_(lua), open_(lua) {}

  void Encode() {
    AppendValue();
    while (!open_.empty()) {
      if (open_.back().length >= 0 ? NextItem() : NextField()) AppendValue();
    }
    PushString(lua_, out_);
  }

 private:
  // The stack holds a table for each and, of an object, the key that was last written.
  struct Level {
    int length;  // of an array; -1: an object
    int done;    // items; 1 when an object has any
  };

  // Takes the value from the stack, but leaves a table there: it is open then.
  void AppendValue() {
    Charge(lua_, 1);
    switch (lua_type(lua_, -1)) {
      case LUA_TSTRING:
        AppendString();
        break;
      case LUA_TNUMBER:
        AppendNumber(lua_tonumber(lua_, -1));
        break;
      case LUA_TBOOLEAN:
        Append(out_, lua_toboolean(lua_, -1) ? "true" : "false");
        break;
      case LUA_TNIL:
        Append(out_, "null");
        break;
      case LUA_TTABLE:
        Open();
        return;
      case LUA_TLIGHTUSERDATA:
        if (lua_touserdata(lua_, -1) == nullptr) {
          Append(out_, "null");
          break;
        }
        [[fallthrough]];
      default:
        Refuse("type not supported");
    }
    lua_pop(lua_, 1);
  }

  void Open() {
    const int depth = static_cast<int>(open_.size()) + 1;
    if (depth > settings_.encode_max_depth || !CheckStack(lua_, 3)) {
      luaL_error(lua_, "Cannot serialise, excessive nesting (%d)", depth);
    }
    const bool is_marked = IsMarkedAsArray();
    const int length = is_marked
                           ? static_cast<int>(std::min<size_t>(lua_objlen(lua_, -1), INT32_MAX))
                           : ArrayLength();
    const bool is_array = is_marked || length > 0;
    out_.push_back(is_array ? '[' : '{');
    if (!is_array) lua_pushnil(lua_);
    open_.push_back({is_array ? length : -1, 0});
  }

  bool IsMarkedAsArray() {
    if (!settings_.knows_array_mark || luaL_getmetafield(lua_, -1, kArrayMark) == 0) return false;
    const bool is_marked = lua_toboolean(lua_, -1) != 0;
    lua_pop(lua_, 1);
    return is_marked;
  }

  // Puts the next value on the stack; false: there is none, and the table is closed.
  bool NextItem() {
    Level& level = open_.back();
    if (level.done == level.length) return Close(']');
    if (level.done++ > 0) out_.push_back(',');
    lua_rawgeti(lua_, -1, level.done);
    return true;
  }
  bool NextField() {
    if (lua_next(lua_, -2) == 0) return Close('}');
    if (std::exchange(open_.back().done, 1) > 0) out_.push_back(',');
    lua_pushvalue(lua_, -2);
    if (lua_type(lua_, -1) == LUA_TNUMBER) {
      out_.push_back('"');
      AppendNumber(lua_tonumber(lua_, -1));
      out_.push_back('"');
    } else if (lua_type(lua_, -1) == LUA_TSTRING) {
      AppendString();
    } else {
      Refuse("table key must be a number or string");
    }
    out_.push_back(':');
    lua_pop(lua_, 1);
    return true;
  }
  bool Close(char end) {
    out_.push_back(end);
    open_.pop_back();
    lua_pop(lua_, 1);
    return false;
  }

  // The largest key, when all are whole and above 0; 0 when the table is to be an object.
  int ArrayLength() {
    int length = 0;
    int64_t items = 0;
    lua_pushnil(lua_);
    while (lua_next(lua_, -2) != 0) {
      lua_pop(lua_, 1);
      const double key = lua_type(lua_, -1) == LUA_TNUMBER ? lua_tonumber(lua_, -1) : 0;
      if (!(key >= 1 && std::floor(key) == key)) {
        lua_pop(lua_, 1);
        return 0;
      }
      // As in Redis a key beyond 32 bits counts as the least number: whether the table is an object
      // hangs on what comes behind it.
      if (key > length) length = key <= INT32_MAX ? static_cast<int>(key) : INT32_MIN;
      ++items;
      Charge(lua_, 1);
    }
    if (settings_.sparse_ratio > 0 && length > items * settings_.sparse_ratio &&
        length > settings_.sparse_safe) {
      if (settings_.convert_sparse_arrays) return 0;
      Refuse("excessively sparse array");
    }
    return length;
  }

  void AppendNumber(double number) {
    if (!std::isfinite(number)) {
      if (settings_.encode_invalid == InvalidNumbers::kNull) return Append(out_, "null");
      if (settings_.encode_invalid == InvalidNumbers::kRefuse) Refuse("must not be NaN or Inf");
      if (std::isnan(number)) return Append(out_, "nan");
    }
    Charge(lua_, 30);
    char text[32];
    Append(out_, {text, static_cast<size_t>(std::snprintf(text, sizeof text, "%.*g",
                                                          settings_.precision, number))});
  }

  void AppendString() {
    size_t size;
    const char* text = lua_tolstring(lua_, -1, &size);
    Charge(lua_, size / 8);
    out_.Reserve(size + 2);
    out_.push_back('"');
    size_t plain = 0;  // where what needs no escape, and is not written yet, begins
    for (size_t i = 0; i < size; ++i) {
      if (IsPlainInJson(text[i]) || static_cast<unsigned char>(text[i]) >= 0x80) continue;
      std::string_view byte(text + i, 1);
      const std::string escape = TakeJsonCharacter(&byte, JsonStyle::kCjson);
      out_.Append(text + plain, i - plain);
      out_.Append(escape.data(), escape.size());
      plain = i + 1;
    }
    out_.Append(text + plain, size - plain);
    out_.push_back('"');
  }

  // Of the value on the top of the stack.
  void Refuse(const char* why) {
    luaL_error(lua_, "Cannot serialise %s: %s", luaL_typename(lua_, -1), why);
  }

  lua_State* const lua_;
  const JsonSettings& settings_;
  Bytes out_;
  ArenaVector<Level> open_;
};

}  // namespace

void EncodeJson(lua_State* lua, const JsonSettings& settings) { Encoder(lua, settings).Encode(); }

}  // namespace metastore::script
