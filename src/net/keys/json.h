// How a key appears in the JSON of the /-/keys routes.
#pragma once

#include <cstddef>
#include <string_view>

#include "base/text/encodings.h"
#include "base/text/json.h"

namespace metastore::net {

// Escaping can multiply a key's size by six, outside any memory budget. No request target is long
// enough to name a longer key.
inline constexpr size_t kMaxJsonKeyBytes = 128 << 10;

// Of a key above kMaxJsonKeyBytes, adds only its start and its length.
inline void AddKey(std::string_view key, JsonObject* json) {
  constexpr size_t kKeyStartBytes = 1024;
  if (key.size() <= kMaxJsonKeyBytes) return json->AddBytes("key", key);
  json->AddText("key_start_base64", EncodeBase64(key.substr(0, kKeyStartBytes)));
  json->AddNumber("key_length", key.size());
}

}  // namespace metastore::net
