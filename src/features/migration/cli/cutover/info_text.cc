#include "features/migration/cli/cutover/info_text.h"

#include <fmt/format.h>

#include "base/parse.h"
#include "client/server_info.h"

namespace metastore::migration {

uint64_t NumberIn(std::string_view text) {
  uint64_t number = 0;
  return ParseUint64(text, &number) ? number : 0;
}

std::string ListField(std::string_view list, std::string_view name) {
  const std::string label = std::string(name) + "=";
  for (const std::string& field : SplitAtAny(list, ",")) {
    if (field.starts_with(label)) return field.substr(label.size());
  }
  return "";
}

bool IsMetaStore(std::string_view info) {
  return !client::InfoField(info, "metastore_version").empty();
}

uint64_t KeysInInfo(std::string_view info) {
  uint64_t keys = 0;
  for (const std::string& line : SplitAtAny(info, "\r\n")) {
    if (line.starts_with("db"))
      keys += NumberIn(ListField(line.substr(line.find(':') + 1), "keys"));
  }
  return keys;
}

}  // namespace metastore::migration
