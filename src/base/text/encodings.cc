#include "base/text/encodings.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <bit>
#include <vector>

#include "base/parse.h"

namespace metastore {

size_t Utf8CharacterBytes(std::string_view text) {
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
    const size_t length = Utf8CharacterBytes(text);
    if (length == 0) return false;
    text.remove_prefix(length);
  }
  return true;
}

void AppendUtf8(uint32_t code, std::string* text) {
  if (code < 0x80) {
    *text += static_cast<char>(code);
    return;
  }
  int following = 1;
  if (code >= 0x800) ++following;
  if (code >= 0x10000) ++following;
  *text += static_cast<char>((0xff80U >> following) | (code >> (6 * following)));
  while (following-- > 0) *text += static_cast<char>(0x80 | ((code >> (6 * following)) & 0x3f));
}

std::string EncodeHex(std::span<const unsigned char> bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (const unsigned char byte : bytes) {
    text += kDigits[byte >> 4];
    text += kDigits[byte & 15];
  }
  return text;
}

std::string EncodeBase64(std::string_view bytes) {
  std::string text((bytes.size() + 2) / 3 * 4 + 1, '\0');
  EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                  reinterpret_cast<const unsigned char*>(bytes.data()),
                  static_cast<int>(bytes.size()));
  text.pop_back();
  return text;
}

std::string DecodeBase64(std::string_view text) {
  std::vector<unsigned char> padded(text.begin(), text.end());
  while (!padded.empty() && padded.back() == '=') padded.pop_back();
  const int length = static_cast<int>(padded.size() * 3 / 4);
  if (length == 0) return "";
  while (padded.size() % 4 != 0) padded.push_back('=');
  std::vector<unsigned char> bytes(padded.size());
  if (EVP_DecodeBlock(bytes.data(), padded.data(), static_cast<int>(padded.size())) < length) {
    return "";
  }
  return {bytes.begin(), bytes.begin() + length};
}

std::string PrintableAscii(std::string_view text, size_t max_bytes) {
  std::string out;
  for (const char c : text.substr(0, max_bytes)) {
    if (c >= ' ' && c <= '~') {
      out += c;
    } else {
      out += fmt::format("\\x{:02x}", static_cast<uint8_t>(c));
    }
  }
  if (text.size() > max_bytes) out += "...";
  return out;
}

bool PercentDecode(std::string_view text, std::string* bytes) {
  bytes->reserve(text.size());
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      bytes->push_back(text[i]);
      continue;
    }
    if (text.size() - i < 3) return false;
    const int high = HexDigit(text[i + 1]);
    const int low = HexDigit(text[i + 2]);
    if (high < 0 || low < 0) return false;
    bytes->push_back(static_cast<char>(high << 4 | low));
    i += 2;
  }
  return true;
}

}  // namespace metastore
