// Writes JSON. The result never contains a line break, so it fits a line of the log or the data
// line of a server-sent event.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace metastore {

// How a string's bytes outside printable ASCII are written. Programs read each of these forms, and
// that of cjson is part of the replicated state, so none may change.
enum class JsonStyle : uint8_t {
  kText,   // UTF-8 is kept, except for line separators; other bytes become the text \xNN
  kLog,    // UTF-8 is kept; other bytes become the text \xNN
  kAscii,  // each byte becomes the escaped code point with its value
  kCjson,  // bytes above 127 are kept; "/" is escaped too
};

// Whether the byte stands for itself in every style.
inline bool IsPlainInJson(char c) {
  return c >= ' ' && c < 0x7f && c != '"' && c != '\\' && c != '/';
}

// Removes the first character from the non-empty *text and returns its form in a JSON string, which
// has at most six bytes.
std::string TakeJsonCharacter(std::string_view* text, JsonStyle style);

// Appends the text in quotes.
void AppendJsonString(std::string_view text, JsonStyle style, std::string* json);

template <class Items, class ToJson>
std::string JsonArray(const Items& items, ToJson to_json) {
  std::string json = "[";
  for (const auto& item : items) json.append(json.size() > 1 ? "," : "").append(to_json(item));
  return json + ']';
}

// Names are not escaped.
class JsonObject {
 public:
  explicit JsonObject(JsonStyle style = JsonStyle::kText) : style_(style) {}

  template <class Integer>
  void AddNumber(std::string_view name, Integer number) {
    AddJson(name, std::to_string(number));
  }
  void AddText(std::string_view name, std::string_view text);
  // Lossless: text if the bytes are UTF-8, and otherwise base64 under the name `name`_base64.
  void AddBytes(std::string_view name, std::string_view bytes);
  void AddJson(std::string_view name, std::string_view json);

  std::string Finish();

 private:
  const JsonStyle style_;
  std::string json_ = "{";
};

}  // namespace metastore
