#include "base/text/json.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text/encodings.h"

namespace metastore {
namespace {

std::string EscapeByte(char c, JsonStyle style) {
  constexpr std::string_view kBytes = "\"\\\n/\b\f\r\t";
  constexpr std::string_view kLetters = "\"\\n/bfrt";
  // Each style has a short escape for this many of kBytes.
  const size_t count = style == JsonStyle::kCjson ? 8 : style == JsonStyle::kText ? 3 : 2;
  const size_t letter = kBytes.find(c);
  if (letter < count) return {'\\', kLetters[letter]};
  const auto byte = static_cast<uint8_t>(c);
  const bool is_escaped = byte < ' ' || (style == JsonStyle::kAscii && byte >= 0x7f) ||
                          (style == JsonStyle::kCjson && byte == 0x7f);
  return is_escaped ? fmt::format("\\u{:04x}", byte) : std::string(1, c);
}

}  // namespace

std::string TakeJsonCharacter(std::string_view* text, JsonStyle style) {
  const bool reads_utf8 = style == JsonStyle::kText || style == JsonStyle::kLog;
  const size_t length = reads_utf8 ? Utf8CharacterBytes(*text) : 1;
  const std::string_view character = text->substr(0, std::max<size_t>(length, 1));
  text->remove_prefix(character.size());
  if (length == 1) return EscapeByte(character[0], style);
  if (style == JsonStyle::kText) {
    // Many line readers also split at these three.
    if (character == "\xc2\x85") return "\\u0085";
    if (character == "\xe2\x80\xa8") return "\\u2028";
    if (character == "\xe2\x80\xa9") return "\\u2029";
  }
  if (length == 0) return fmt::format("\\\\x{:02x}", static_cast<uint8_t>(character[0]));
  return std::string(character);
}

void AppendJsonString(std::string_view text, JsonStyle style, std::string* json) {
  *json += '"';
  while (!text.empty()) {
    const std::string_view plain(text.begin(), std::ranges::find_if_not(text, IsPlainInJson));
    *json += plain;
    text.remove_prefix(plain.size());
    if (!text.empty()) *json += TakeJsonCharacter(&text, style);
  }
  *json += '"';
}

void JsonObject::AddText(std::string_view name, std::string_view text) {
  AddJson(name, "");
  AppendJsonString(text, style_, &json_);
}

void JsonObject::AddBytes(std::string_view name, std::string_view bytes) {
  if (IsUtf8(bytes)) return AddText(name, bytes);
  AddText(std::string(name).append("_base64"), EncodeBase64(bytes));
}

void JsonObject::AddJson(std::string_view name, std::string_view json) {
  json_.append(json_.size() > 1 ? ",\"" : "\"").append(name).append("\":").append(json);
}

std::string JsonObject::Finish() {
  json_ += '}';
  return std::move(json_);
}

}  // namespace metastore
