// Canonical JSON text, the form in which values are stored and passed around. It has no white
// space and no repeated member names, and each string and number has exactly one spelling.
//
// Only ParseText (parser.h) accepts text from outside. The functions here trust their input.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "features/json/limits.h"

namespace metastore::json {

enum class Kind : uint8_t { kNull, kBoolean, kInteger, kDouble, kString, kArray, kObject };

Kind KindOf(std::string_view text);
// As JSON.TYPE replies.
std::string_view KindName(Kind kind);
inline bool IsNumber(Kind kind) { return kind == Kind::kInteger || kind == Kind::kDouble; }
inline bool IsContainer(Kind kind) { return kind == Kind::kArray || kind == Kind::kObject; }

// The length of the value that begins the text, or npos if the text ends within it.
size_t ValueBytes(std::string_view text);
// A string without its quotes, or a container without its brackets.
inline std::string_view Inside(std::string_view text) { return text.substr(1, text.size() - 2); }

// These convert between UTF-8 and what is inside the quotes of a string.
void AppendEscaped(std::string_view content, std::string* escaped);
std::string Unescape(std::string_view escaped);
uint64_t UnescapedBytes(std::string_view escaped);
std::string Quote(std::string_view content);

struct Layout {
  std::string_view indent;   // once per level, at the start of a line
  std::string_view newline;  // at the end of a line
  std::string_view space;    // after a member's name

  bool compact() const { return indent.empty() && newline.empty() && space.empty(); }
};
std::string LayOut(std::string_view text, const Layout& layout, Work* work);

// Refuses a reply whose text would have this size, or that the memory budget cannot hold.
void RequireReplyBytes(uint64_t bytes);

}  // namespace metastore::json
