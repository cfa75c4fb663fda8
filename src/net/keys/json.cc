#include "net/keys/json.h"

#include <fmt/core.h>
#include <openssl/evp.h>

#include <algorithm>
#include <bit>
#include <utility>

namespace metastore::net {
namespace {

constexpr size_t kKeyStartBytes = 1024;

// The length of the UTF-8 character that begins the text; 0 if it is invalid.
size_t CharacterBytes(std::string_view text) {
  constexpr uint32_t kLowestOfLength[] = {0, 0, 0x80, 0x800, 0x10000};
  const auto lead = static_cast<uint8_t>(text[0]);
  const auto length = static_cast<size_t>(std::countl_one(lead));
  if (length == 0) return 1;
  if (length == 1 || length > 4 || length > text.size()) return 0;
  uint32_t code = lead & (0x7fu >> length);
  for (const char c : text.substr(1, length - 1)) {
    if ((c & 0xc0) != 0x80) return 0;
    code = code << 6 | static_cast<uint32_t>(c & 0x3f);
  }
  const bool is_surrogate = code >= 0xd800 && code <= 0xdfff;
  return code < kLowestOfLength[length] || code > 0x10ffff || is_surrogate ? 0 : length;
}

bool IsUtf8(std::string_view text) {
  while (!text.empty()) {
    const size_t length = CharacterBytes(text);
    if (length == 0) return false;
    text.remove_prefix(length);
  }
  return true;
}

std::string_view EscapeOf(std::string_view character) {
  // Many line readers also split at the last three.
  static constexpr std::pair<std::string_view, std::string_view> kEscapes[] = {
      {"", "\\ufffd"},
      {"\"", "\\\""},
      {"\\", "\\\\"},
      {"\n", "\\n"},
      {"\xc2\x85", "\\u0085"},
      {"\xe2\x80\xa8", "\\u2028"},
      {"\xe2\x80\xa9", "\\u2029"}};
  for (const auto& [plain, escaped] : kEscapes) {
    if (character == plain) return escaped;
  }
  return character;
}

std::string Base64(std::string_view bytes) {
  std::string text((bytes.size() + 2) / 3 * 4 + 1, '\0');
  EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                  reinterpret_cast<const unsigned char*>(bytes.data()),
                  static_cast<int>(bytes.size()));
  text.pop_back();
  return text;
}

}  // namespace

void JsonObject::AddText(std::string_view name, std::string_view text) {
  AddJson(name, "\"");
  for (size_t length = 1; !text.empty(); text.remove_prefix(std::exchange(length, 1))) {
    const auto byte = static_cast<uint8_t>(text[0]);
    if (byte >= ' ' && byte < 0x80 && byte != '"' && byte != '\\') {
      json_ += text[0];
    } else if (byte < ' ' && byte != '\n') {
      json_ += fmt::format("\\u{:04x}", byte);
    } else {
      const std::string_view character = text.substr(0, CharacterBytes(text));
      json_ += EscapeOf(character);
      length = std::max(length, character.size());
    }
  }
  json_ += '"';
}

void JsonObject::AddBytes(std::string_view name, std::string_view bytes) {
  if (IsUtf8(bytes)) return AddText(name, bytes);
  AddText(std::string(name).append("_base64"), Base64(bytes));
}

void JsonObject::AddKey(std::string_view key) {
  if (key.size() <= kMaxJsonKeyBytes) return AddBytes("key", key);
  AddText("key_start_base64", Base64(key.substr(0, kKeyStartBytes)));
  AddNumber("key_length", static_cast<int64_t>(key.size()));
}

void JsonObject::AddJson(std::string_view name, std::string_view json) {
  json_.append(json_.size() > 1 ? ",\"" : "\"").append(name).append("\":").append(json);
}

std::string JsonObject::Finish() {
  json_ += '}';
  return std::move(json_);
}

}  // namespace metastore::net
