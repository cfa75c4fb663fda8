#include "features/json/text.h"

#include <algorithm>

#include "base/memory_budget.h"
#include "base/parse.h"

namespace metastore::json {
namespace {

constexpr size_t kUnfinished = std::string_view::npos;
constexpr std::string_view kShortEscapes = "\"\\bfnrt";
constexpr std::string_view kShortEscaped = "\"\\\b\f\n\r\t";
constexpr size_t kLongEscapeBytes = 6;

// The position after the string whose opening quote is at `at`.
size_t StringEnd(std::string_view text, size_t at) {
  const size_t quote = text.find('"', at + 1);
  if (quote == kUnfinished) return kUnfinished;
  if (text[quote - 1] != '\\') return quote + 1;
  // A search for each of many escaped quotes would cost more than their bytes are charged.
  for (++at; at < text.size(); ++at) {
    if (text[at] == '"') return at + 1;
    if (text[at] == '\\') ++at;
  }
  return kUnfinished;
}

size_t ContainerEnd(std::string_view text) {
  size_t depth = 0;
  for (size_t at = 0; at < text.size();) {
    const char c = text[at];
    if (c == '"') {
      at = StringEnd(text, at);
      continue;
    }
    ++at;
    if (c == '[' || c == '{') ++depth;
    if ((c == ']' || c == '}') && --depth == 0) return at;
  }
  return kUnfinished;
}

}  // namespace

Kind KindOf(std::string_view text) {
  switch (text[0]) {
    case 'n':
      return Kind::kNull;
    case 't':
    case 'f':
      return Kind::kBoolean;
    case '"':
      return Kind::kString;
    case '[':
      return Kind::kArray;
    case '{':
      return Kind::kObject;
    default:
      return std::ranges::any_of(text, [](char c) { return c == '.' || c == 'e'; })
                 ? Kind::kDouble
                 : Kind::kInteger;
  }
}

std::string_view KindName(Kind kind) {
  constexpr std::string_view kNames[] = {"null",   "boolean", "integer", "number",
                                         "string", "array",   "object"};
  return kNames[static_cast<size_t>(kind)];
}

size_t ValueBytes(std::string_view text) {
  if (text[0] == '"') return StringEnd(text, 0);
  if (text[0] == '[' || text[0] == '{') return ContainerEnd(text);
  size_t at = 1;
  while (at < text.size() && text[at] != ',' && text[at] != ']' && text[at] != '}') ++at;
  return at;
}

void AppendEscaped(std::string_view content, std::string* escaped) {
  size_t copied = 0;
  for (size_t i = 0; i < content.size(); ++i) {
    const auto byte = static_cast<uint8_t>(content[i]);
    if (byte >= ' ' && byte != '"' && byte != '\\') continue;
    escaped->append(content.substr(copied, i - copied)).push_back('\\');
    copied = i + 1;
    if (const size_t known = kShortEscaped.find(content[i]); known != kUnfinished) {
      escaped->push_back(kShortEscapes[known]);
    } else {
      escaped->append(byte < 0x10 ? "u000" : "u001").push_back("0123456789abcdef"[byte & 0xf]);
    }
  }
  escaped->append(content.substr(copied));
}

std::string Unescape(std::string_view escaped) {
  std::string content;
  content.reserve(escaped.size());
  for (size_t at = 0; (at = escaped.find('\\')) != kUnfinished;) {
    content.append(escaped.substr(0, at));
    if (escaped[at + 1] == 'u') {
      content += static_cast<char>(HexDigit(escaped[at + 4]) * 16 + HexDigit(escaped[at + 5]));
      escaped.remove_prefix(at + kLongEscapeBytes);
    } else {
      content += kShortEscaped[kShortEscapes.find(escaped[at + 1])];
      escaped.remove_prefix(at + 2);
    }
  }
  content.append(escaped);
  return content;
}

uint64_t UnescapedBytes(std::string_view escaped) {
  uint64_t bytes = escaped.size();
  for (size_t at = 0; (at = escaped.find('\\', at)) != kUnfinished; at += 2) {
    bytes -= escaped[at + 1] == 'u' ? kLongEscapeBytes - 1 : 1;
  }
  return bytes;
}

std::string Quote(std::string_view content) {
  std::string text = "\"";
  AppendEscaped(content, &text);
  text += '"';
  return text;
}

std::string LayOut(std::string_view text, const Layout& layout, Work* work) {
  std::string out;
  size_t depth = 0;
  const auto repeat = [&](std::string_view filler, size_t times) {
    if (filler.empty()) return;
    work->Charge(times, times * filler.size());
    RequireReplyBytes(out.size() + times * filler.size());
    while (times-- > 0) out.append(filler);
  };
  const auto start_line = [&] {
    repeat(layout.newline, 1);
    repeat(layout.indent, depth);
  };
  while (!text.empty()) {
    const char c = text[0];
    const bool opens = c == '[' || c == '{';
    const bool closes = c == ']' || c == '}';
    const bool is_empty = opens && (text[1] == ']' || text[1] == '}');
    const bool is_mark = opens || closes || c == ',' || c == ':';
    const size_t bytes = is_empty ? 2 : is_mark ? 1 : ValueBytes(text);
    work->Charge(1, bytes);
    if (closes) --depth, start_line();
    out.append(text.substr(0, bytes));
    text.remove_prefix(bytes);
    if (opens && !is_empty) ++depth, start_line();
    if (c == ',') start_line();
    if (c == ':') repeat(layout.space, 1);
  }
  return out;
}

void RequireReplyBytes(uint64_t bytes) {
  if (bytes > kMaxReplyBytes) {
    throw LimitReached{Limit("ERR the JSON reply would exceed the limit of 256 MB")};
  }
  MemoryBudget::Require(bytes);
}

}  // namespace metastore::json
