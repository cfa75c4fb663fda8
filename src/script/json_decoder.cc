#include <cstdint>
#include <cstdlib>
#include <lua5.1/lua.hpp>
#include <string_view>

#include "base/parse.h"
#include "base/text/encodings.h"
#include "script/arena.h"
#include "script/arena_vector.h"
#include "script/json_codec.h"
#include "script/lua_work.h"

namespace metastore::script {
namespace {

class Decoder {
 public:
  Decoder(lua_State* lua, const JsonSettings& settings, std::string_view text)
      : lua_(lua), settings_(settings), text_(text), string_(lua), open_(lua) {}

  void Decode() {
    Next();
    do {
      // A value is next, or the end of a table that has none yet.
      if (!TakeValue()) continue;
      while (!open_.empty() && !TakeComma()) {
      }
    } while (!open_.empty());
    Next();
    if (token_ != Token::kEnd) Refuse("the end");
  }

 private:
  enum class Token {
    kObjectBegin,
    kObjectEnd,
    kArrayBegin,
    kArrayEnd,
    kString,
    kNumber,
    kBoolean,
    kNull,
    kColon,
    kComma,
    kEnd,
    kError,
  };
  // The table is on the stack and, of an object, the key of the value that is read.
  struct Level {
    bool array;
    int items;
  };

  // Reads the value that begins with the token. False: it is a table whose first value is next.
  bool TakeValue() {
    switch (token_) {
      case Token::kString:
        PushString(lua_, string_);
        return true;
      case Token::kNumber:
        lua_pushnumber(lua_, number_);
        return true;
      case Token::kBoolean:
        lua_pushboolean(lua_, number_ != 0);
        return true;
      case Token::kNull:
        lua_pushlightuserdata(lua_, nullptr);
        return true;
      case Token::kArrayBegin:
        Open(true);
        Next();
        if (token_ != Token::kArrayEnd) return false;
        break;
      case Token::kObjectBegin:
        Open(false);
        Next();
        if (token_ != Token::kObjectEnd) {
          TakeKey();
          return false;
        }
        break;
      default:
        Refuse("value");
    }
    open_.pop_back();
    return true;
  }

  // Puts the value on the stack into the table that it belongs to. False: the table is finished,
  // and now a value itself.
  bool TakeComma() {
    Level& level = open_.back();
    if (level.array) {
      lua_rawseti(lua_, -2, ++level.items);
    } else {
      lua_rawset(lua_, -3);
    }
    Next();
    if (token_ == (level.array ? Token::kArrayEnd : Token::kObjectEnd)) {
      open_.pop_back();
      return false;
    }
    if (token_ != Token::kComma) Refuse(level.array ? "comma or array end" : "comma or object end");
    Next();
    if (!level.array) TakeKey();
    return true;
  }

  void TakeKey() {
    if (token_ != Token::kString) Refuse("object key string");
    PushString(lua_, string_);
    Next();
    if (token_ != Token::kColon) Refuse("colon");
    Next();
  }

  void Open(bool array) {
    open_.push_back({array, 0});
    const int depth = static_cast<int>(open_.size());
    if (depth > settings_.decode_max_depth ||
        !CheckStack(lua_, settings_.marks_decoded_arrays ? 3 : 2)) {
      luaL_error(lua_, "Found too many nested data structures (%d) at character %d", depth,
                 static_cast<int>(at_));
    }
    lua_newtable(lua_);
    if (!array || !settings_.marks_decoded_arrays) return;
    lua_createtable(lua_, 0, 1);
    lua_pushboolean(lua_, 1);
    lua_setfield(lua_, -2, kArrayMark);
    lua_setmetatable(lua_, -2);
  }

  // The text ends with a NUL, as Lua's strings do; one inside of it ends it too.
  char Peek() const { return text_.data()[at_]; }

  void Next() {
    Charge(lua_, 1);
    while (Peek() == ' ' || Peek() == '\t' || Peek() == '\n' || Peek() == '\r') ++at_;
    start_ = at_;
    const char c = Peek();
    static constexpr std::string_view kMarks = "{}[]:,";
    static constexpr Token kTokens[] = {Token::kObjectBegin, Token::kObjectEnd, Token::kArrayBegin,
                                        Token::kArrayEnd,    Token::kColon,     Token::kComma};
    if (const size_t mark = kMarks.find(c); mark != std::string_view::npos) {
      ++at_;
      token_ = kTokens[mark];
    } else if (c == '\0') {
      token_ = Token::kEnd;
    } else if (c == '"') {
      NextString();
    } else if (c == '-' || (c >= '0' && c <= '9')) {
      if (settings_.decode_invalid == InvalidNumbers::kRefuse && IsInvalidNumber()) {
        return Fail(start_, "invalid number");
      }
      NextNumber();
    } else if (TakeWord("true") || TakeWord("false")) {
      token_ = Token::kBoolean;
      number_ = c == 't';
    } else if (TakeWord("null")) {
      token_ = Token::kNull;
    } else if (settings_.decode_invalid == InvalidNumbers::kAllow && IsInvalidNumber()) {
      NextNumber();
    } else {
      Fail(start_, "invalid token");
    }
  }

  bool TakeWord(std::string_view word) {
    if (text_.substr(at_, word.size()) != word) return false;
    at_ += word.size();
    return true;
  }

  void NextNumber() {
    char* end;
    number_ = std::strtod(text_.data() + at_, &end);
    if (end == text_.data() + at_) return Fail(start_, "invalid number");
    at_ = static_cast<size_t>(end - text_.data());
    Charge(lua_, (at_ - start_) / 8);
    token_ = Token::kNumber;
  }

  // What strtod would take and JSON does not know: "+1", "01", "0x1", "inf", "nan".
  bool IsInvalidNumber() const {
    std::string_view rest = text_.substr(at_);
    if (rest.starts_with('+')) return true;
    if (rest.starts_with('-')) rest.remove_prefix(1);
    if (rest.starts_with('0')) {
      const char next = rest.size() > 1 ? rest[1] : '\0';
      return next == 'x' || next == 'X' || (next >= '0' && next <= '9');
    }
    return EqualsIgnoreCase(rest.substr(0, 3), "inf") || EqualsIgnoreCase(rest.substr(0, 3), "nan");
  }

  void NextString() {
    string_.clear();
    ++at_;
    while (Peek() != '"') {
      const size_t plain = at_;
      while (Peek() != '"' && Peek() != '\\' && Peek() != '\0') ++at_;
      string_.Append(text_.data() + plain, at_ - plain);
      Charge(lua_, 1 + (at_ - plain) / 8);
      if (Peek() == '\0') return Fail(at_, "unexpected end of string");
      if (Peek() == '\\' && !TakeEscape()) return;
    }
    ++at_;
    token_ = Token::kString;
  }

  bool TakeEscape() {
    const size_t start = at_++;
    if (Peek() == 'u') {
      at_ = start;
      if (TakeCodePoint()) return true;
      Fail(start, "invalid unicode escape code");
      return false;
    }
    static constexpr std::string_view kLetters = "\"\\/bfnrt";
    static constexpr std::string_view kPlain = "\"\\/\b\f\n\r\t";
    const size_t letter = kLetters.find(Peek());
    if (letter == std::string_view::npos) {
      Fail(start, "invalid escape code");
      return false;
    }
    ++at_;
    string_.push_back(kPlain[letter]);
    return true;
  }

  // One \uXXXX, or the two that stand for a character beyond them; appends it as UTF-8.
  bool TakeCodePoint() {
    uint32_t code;
    if (!TakeUnit(&code)) return false;
    if (code >= 0xd800 && code < 0xe000) {
      uint32_t low;
      if (code >= 0xdc00 || !TakeUnit(&low) || low < 0xdc00 || low >= 0xe000) return false;
      code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
    }
    std::string character;
    AppendUtf8(code, &character);
    for (const char c : character) string_.push_back(c);
    return true;
  }
  bool TakeUnit(uint32_t* unit) {
    const std::string_view escape = text_.substr(at_, 6);
    if (escape.size() < 6 || !escape.starts_with("\\u")) return false;
    *unit = 0;
    for (char c : escape.substr(2)) {
      if (HexDigit(c) < 0) return false;
      *unit = *unit << 4 | static_cast<uint32_t>(HexDigit(c));
    }
    at_ += 6;
    return true;
  }

  void Fail(size_t at, const char* what) {
    token_ = Token::kError;
    start_ = at;
    what_ = what;
  }
  void Refuse(const char* expected) {
    static constexpr const char* kNames[] = {"T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END",
                                             "T_STRING",    "T_NUMBER",  "T_BOOLEAN",   "T_NULL",
                                             "T_COLON",     "T_COMMA",   "T_END"};
    luaL_error(lua_, "Expected %s but found %s at character %d", expected,
               token_ == Token::kError ? what_ : kNames[static_cast<size_t>(token_)],
               static_cast<int>(start_ + 1));
  }

  lua_State* const lua_;
  const JsonSettings& settings_;
  const std::string_view text_;
  size_t at_ = 0;
  Token token_ = Token::kEnd;
  size_t start_ = 0;  // of the token
  double number_ = 0;
  const char* what_ = "";  // of an error
  Bytes string_;
  ArenaVector<Level> open_;
};

}  // namespace

void DecodeJson(lua_State* lua, const JsonSettings& settings, std::string_view text) {
  Decoder(lua, settings, text).Decode();
}

}  // namespace metastore::script
