// JsonObject: builds the JSON of the /-/keys routes. The result never contains a line break, so it
// fits the data line of a server-sent event.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace metastore::net {

// Escaping can multiply a key's size by six, outside any memory budget. No request target is long
// enough to name a longer key.
inline constexpr size_t kMaxJsonKeyBytes = 128 << 10;

class JsonObject {
 public:
  void AddNumber(std::string_view name, int64_t number) { AddJson(name, std::to_string(number)); }
  // Bytes that are not UTF-8 become U+FFFD.
  void AddText(std::string_view name, std::string_view text);
  // Lossless: text if the bytes are UTF-8, and otherwise base64 under the name `name`_base64.
  void AddBytes(std::string_view name, std::string_view bytes);
  // Of a key above kMaxJsonKeyBytes, adds only its start and its length.
  void AddKey(std::string_view key);
  void AddJson(std::string_view name, std::string_view json);

  std::string Finish();

 private:
  std::string json_ = "{";
};

}  // namespace metastore::net
