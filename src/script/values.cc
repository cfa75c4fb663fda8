#include "script/values.h"

#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <lua5.1/lua.hpp>
#include <string>

#include "base/algorithms/x86_numbers.h"
#include "base/check.h"
#include "base/memory_budget.h"
#include "script/arena.h"
#include "script/lua_work.h"

namespace metastore::script {
namespace {

// The longest reply, as a transaction's reads have one each.
constexpr size_t kMaxReplyBytes = size_t{512} << 20;
constexpr size_t kBytesPerStep = 16;
constexpr size_t kVerbatimFormatBytes = 3;

class ReplyReader {
 public:
  ReplyReader(lua_State* lua, std::string_view reply) : lua_(lua), rest_(reply) {}

  void Push() {
    luaL_checkstack(lua_, 4, "the reply is nested too deeply");
    const char type = rest_[0];
    const std::string_view line = TakeLine().substr(1);
    switch (type) {
      case '+':
        return PushField("ok", line);
      case '-':
        return PushField("err", line);
      case ':':
        return lua_pushnumber(lua_, static_cast<lua_Number>(ToNumber(line)));
      case '$':
        if (line == "-1") return lua_pushboolean(lua_, 0);
        return PushBytes(TakeBytes(line));
      case '*':
      case '>':
        if (line == "-1") return lua_pushboolean(lua_, 0);
        return PushArray(ToNumber(line));
      case '_':
        return lua_pushnil(lua_);
      case '#':
        return lua_pushboolean(lua_, line == "t");
      case ',':
        lua_createtable(lua_, 0, 1);
        lua_pushnumber(lua_, ToDouble(line));
        return lua_setfield(lua_, -2, "double");
      case '(':
        return PushField("big_number", line);
      case '=': {
        // The format, a colon and the text.
        const std::string_view text = TakeBytes(line);
        lua_createtable(lua_, 0, 1);
        lua_createtable(lua_, 0, 2);
        PushBytes(text.substr(0, kVerbatimFormatBytes));
        lua_setfield(lua_, -2, "format");
        PushBytes(text.substr(kVerbatimFormatBytes + 1));
        lua_setfield(lua_, -2, "string");
        return lua_setfield(lua_, -2, "verbatim_string");
      }
      case '%':
        return PushMap(ToNumber(line));
      case '~':
        return PushSet(ToNumber(line));
      default:
        CheckFailed(__FILE__, __LINE__, "a reply of an unknown type");
    }
  }

 private:
  std::string_view TakeLine() {
    const size_t end = rest_.find("\r\n");
    CHECK(end != std::string_view::npos);
    const std::string_view line = rest_.substr(0, end);
    rest_.remove_prefix(end + 2);
    return line;
  }
  std::string_view TakeBytes(std::string_view size) {
    const auto bytes = static_cast<size_t>(ToNumber(size));
    CHECK_LE(bytes + 2, rest_.size());
    const std::string_view taken = rest_.substr(0, bytes);
    rest_.remove_prefix(bytes + 2);
    return taken;
  }
  static int64_t ToNumber(std::string_view digits) {
    int64_t number = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), number);
    return number;
  }
  static double ToDouble(std::string_view digits) {
    return std::strtod(std::string(digits).c_str(), nullptr);  // "inf" and "nan" included
  }

  void PushBytes(std::string_view bytes) { lua_pushlstring(lua_, bytes.data(), bytes.size()); }
  void PushField(const char* name, std::string_view text) {
    lua_createtable(lua_, 0, 1);
    PushBytes(text);
    lua_setfield(lua_, -2, name);
  }
  void PushArray(int64_t size) {
    lua_createtable(lua_, static_cast<int>(size), 0);
    for (int64_t i = 1; i <= size; ++i) {
      Push();
      lua_rawseti(lua_, -2, static_cast<int>(i));
    }
  }
  void PushMap(int64_t size) {
    lua_createtable(lua_, 0, 1);
    lua_createtable(lua_, 0, static_cast<int>(size));
    for (int64_t i = 0; i < size; ++i) {
      Push();
      Push();
      lua_rawset(lua_, -3);
    }
    lua_setfield(lua_, -2, "map");
  }
  void PushSet(int64_t size) {
    lua_createtable(lua_, 0, 1);
    lua_createtable(lua_, 0, static_cast<int>(size));
    for (int64_t i = 0; i < size; ++i) {
      Push();
      lua_pushboolean(lua_, 1);
      lua_rawset(lua_, -3);
    }
    lua_setfield(lua_, -2, "set");
  }

  lua_State* const lua_;
  std::string_view rest_;
};

class ValueWriter {
 public:
  ValueWriter(lua_State* lua, int protocol, bool limits_size, resp::Writer& reply)
      : lua_(lua),
        protocol_(protocol),
        limits_size_(limits_size),
        reply_(reply),
        start_(reply.out()->size()) {}

  // As Write, but a large reply is made twice. The first pass keeps only its size and half of its
  // charges, and the second fills a buffer of that size.
  void WriteMeasured() {
    const uint64_t held_before = held_bytes_ = MemoryBudget::CurrentCharges().held_bytes;
    Arena& arena = Arena::Holding(lua_);
    const uint64_t steps_before = arena.steps();
    measures_ = true;
    Write();
    if (measured_bytes_ == 0) return;
    Measure();
    measures_ = false;
    // The sum wraps around, and so takes back the steps that the second pass will charge again.
    arena.Charge(steps_before - arena.steps());
    // The reply's second copy is made after the script, and takes the place of the heap.
    const uint64_t copy_bytes = held_bytes_ - held_before;
    const uint64_t heap_bytes = static_cast<uint64_t>(lua_gc(lua_, LUA_GCCOUNT, 0)) << 10;
    MemoryBudget::Hold(copy_bytes - std::min(copy_bytes, heap_bytes));
    reply_.out()->reserve(start_ + measured_bytes_);
    const MemoryBudget::Scope uncharged(nullptr);
    Write();
  }

  // The value on top of the stack.
  void Write() {
    if (measures_) Measure();
    const size_t bytes = reply_.out()->size() - start_;
    if (bytes > kMaxReplyBytes && limits_size_) luaL_error(lua_, "the reply is longer than 512 MB");
    Charge(lua_, 1);
    // The writer charges strings only, and a table can repeat any value any number of times.
    constexpr uint64_t kValueBytes = 24;
    MemoryBudget::Hold(MemoryBudget::kReplyCopies * kValueBytes);
    switch (lua_type(lua_, -1)) {
      case LUA_TSTRING:
        return reply_.Bulk(Text());
      case LUA_TBOOLEAN:
        if (protocol_ >= 3) return reply_.Bool(lua_toboolean(lua_, -1) != 0);
        return lua_toboolean(lua_, -1) != 0 ? reply_.Integer(1) : reply_.Null();
      case LUA_TNUMBER:
        return reply_.Integer(x86::ToInt64(lua_tonumber(lua_, -1)));
      case LUA_TTABLE:
        return WriteTable();
      default:
        return reply_.Null();
    }
  }

 private:
  // Charges decide, because the size of a reply depends on the client's protocol.
  void Measure() {
    constexpr uint64_t kSmallChargeBytes = 1 << 20;
    const uint64_t charged = MemoryBudget::CurrentCharges().held_bytes - held_bytes_;
    if (measured_bytes_ == 0 && charged < kSmallChargeBytes) return;
    MemoryBudget::Release(charged / 2);
    held_bytes_ += charged - charged / 2;
    measured_bytes_ += reply_.out()->size() - start_;
    reply_.out()->resize(start_);
  }

  std::string_view Text() {
    size_t size;
    const char* text = lua_tolstring(lua_, -1, &size);
    Charge(lua_, size / kBytesPerStep);
    return {text, size};
  }
  // The same where a line of the protocol holds it, which CR and LF would end.
  std::string Line() {
    std::string line(Text());
    for (char& c : line) {
      if (c == '\r' || c == '\n') c = ' ';
    }
    return line;
  }
  // Pushes a field of the table on top, past metatables, and says whether it is of that type;
  // otherwise pops it again.
  bool Has(const char* field, int type) {
    lua_pushstring(lua_, field);
    lua_rawget(lua_, -2);
    if (lua_type(lua_, -1) == type) return true;
    lua_pop(lua_, 1);
    return false;
  }

  void WriteTable() {
    if (!CheckStack(lua_, 4)) return reply_.Error("ERR reached lua stack limit");
    if (Has("err", LUA_TSTRING)) {
      MemoryBudget::Hold(MemoryBudget::kReplyCopies * lua_objlen(lua_, -1));
      reply_.Error(Text());
    } else if (Has("ok", LUA_TSTRING)) {
      reply_.SimpleString(Line());
    } else if (Has("double", LUA_TNUMBER)) {
      reply_.Double(lua_tonumber(lua_, -1));
    } else if (Has("map", LUA_TTABLE)) {
      WritePairs(true);
    } else if (Has("set", LUA_TTABLE)) {
      WritePairs(false);
    } else if (Has("big_number", LUA_TSTRING)) {
      reply_.BigNumber(Line());
    } else if (Has("verbatim_string", LUA_TTABLE)) {
      WriteVerbatim();
    } else {
      return WriteArray();
    }
    lua_pop(lua_, 1);
  }

  // Of the table on top: keys and values, or the keys alone.
  void WritePairs(bool values) {
    size_t size = 0;
    for (lua_pushnil(lua_); lua_next(lua_, -2) != 0; lua_pop(lua_, 1)) {
      ++size;
      Charge(lua_, 1);
    }
    values ? reply_.Map(size) : reply_.Set(size);
    lua_pushnil(lua_);
    while (lua_next(lua_, -2) != 0) {
      lua_pushvalue(lua_, -2);
      Write();
      lua_pop(lua_, 1);
      if (values) Write();
      lua_pop(lua_, 1);
    }
  }

  void WriteVerbatim() {
    if (Has("format", LUA_TSTRING)) {
      std::string format(Text());
      format.resize(kVerbatimFormatBytes, ' ');
      lua_pop(lua_, 1);
      if (Has("string", LUA_TSTRING)) {
        reply_.Verbatim(Text(), format);
        lua_pop(lua_, 1);
        return;
      }
    }
    reply_.Null();
  }

  // Up to the first nil.
  void WriteArray() {
    int size = 0;
    for (bool found = true; found; lua_pop(lua_, 1)) {
      lua_rawgeti(lua_, -1, size + 1);
      found = !lua_isnil(lua_, -1);
      if (found) ++size;
    }
    Charge(lua_, static_cast<uint64_t>(size));
    reply_.Array(static_cast<size_t>(size));
    for (int i = 1; i <= size; ++i) {
      lua_rawgeti(lua_, -1, i);
      Write();
      lua_pop(lua_, 1);
    }
  }

  lua_State* const lua_;
  const int protocol_;
  const bool limits_size_;
  resp::Writer& reply_;
  const size_t start_;
  bool measures_ = false;
  size_t measured_bytes_ = 0;
  uint64_t held_bytes_ = 0;  // in the budget, after the last Measure
};

}  // namespace

bool PushReply(lua_State* lua, std::string_view reply) {
  ReplyReader(lua, reply).Push();
  return reply[0] != '-';
}

void PushError(lua_State* lua, std::string_view line) {
  // What comes before the first space is the code.
  if (line.starts_with('-')) line.remove_prefix(1);
  std::string coded = line.find(' ') == std::string_view::npos ? "ERR " : "";
  coded += line;
  lua_createtable(lua, 0, 1);
  lua_pushlstring(lua, coded.data(), coded.size());
  lua_setfield(lua, -2, "err");
}

int Raise(lua_State* lua, std::string_view line) {
  PushError(lua, line);
  return lua_error(lua);
}

void WriteValue(lua_State* lua, int protocol, bool limits_size, bool measures,
                resp::Writer& reply) {
  ValueWriter writer(lua, protocol, limits_size, reply);
  measures ? writer.WriteMeasured() : writer.Write();
}

}  // namespace metastore::script
