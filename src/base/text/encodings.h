// UTF-8, hexadecimal, base64, percent-encoding, and bytes in messages.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

namespace metastore {

// The length of the UTF-8 character that begins the non-empty text; 0 if it is invalid.
size_t Utf8CharacterBytes(std::string_view text);
bool IsUtf8(std::string_view text);
void AppendUtf8(uint32_t code, std::string* text);

// Two lowercase digits for each byte.
std::string EncodeHex(std::span<const unsigned char> bytes);

std::string EncodeBase64(std::string_view bytes);
// Empty if the text is not base64. Padding is optional.
std::string DecodeBase64(std::string_view text);

// Shows bytes other than printable ASCII as \xNN, and those after `max_bytes` as "...".
std::string PrintableAscii(std::string_view text, size_t max_bytes = SIZE_MAX);

// Appends to *bytes. False if a "%" is not followed by two hexadecimal digits.
bool PercentDecode(std::string_view text, std::string* bytes);

}  // namespace metastore
