// JsonObject: builds the JSON of the /-/keys routes. The result never contains a line break, so it
// fits the data line of a server-sent event.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace metastore::net {

class JsonObject {
 public:
  void AddNumber(std::string_view name, int64_t number) { AddJson(name, std::to_string(number)); }
  // Bytes that are not UTF-8 become U+FFFD.
  void AddText(std::string_view name, std::string_view text);
  // Lossless: text if the bytes are UTF-8, and otherwise base64 under the name `name`_base64.
  void AddBytes(std::string_view name, std::string_view bytes);
  void AddJson(std::string_view name, std::string_view json);

  std::string Finish();

 private:
  std::string json_ = "{";
};

}  // namespace metastore::net
