// UTF-8 validation, base64 and percent-encoding.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace metastore {

// The length of the UTF-8 character that begins the non-empty text; 0 if it is invalid.
size_t Utf8CharacterBytes(std::string_view text);
bool IsUtf8(std::string_view text);

std::string EncodeBase64(std::string_view bytes);

// Appends to *bytes. False if a "%" is not followed by two hexadecimal digits.
bool PercentDecode(std::string_view text, std::string* bytes);

}  // namespace metastore
