#include "features/migration/cli/cutover/write_counts.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/server_info.h"

namespace metastore::migration {

std::string ReadWriteCounts(const Deployment& source) {
  uint64_t copies = 0;
  uint64_t others = 0;
  for (const Server* master : source.Masters()) {
    Remote remote(master->endpoint);
    const auto writes = remote.Call({"COMMAND", "LIST", "FILTERBY", "ACLCAT", "write"});
    if (!writes.ok()) return "";
    const auto blocking = remote.Call({"COMMAND", "LIST", "FILTERBY", "ACLCAT", "blocking"});
    const auto statistics = remote.Call({"INFO", "commandstats"});
    if (!blocking.ok() || !statistics.ok()) return "";
    for (const resp::Value& command : writes->children) {
      const std::string& name = command.text;
      // One that has blocked before the fence counts when it times out.
      if (std::ranges::count(blocking->children, name, &resp::Value::text) > 0) continue;
      const std::string_view line = client::InfoField(statistics->text, "cmdstat_" + name);
      const bool is_of_copy = name == "flushall" || name == "restore" || name == "function|restore";
      (is_of_copy ? copies : others) +=
          NumberIn(ListField(line, "calls")) - NumberIn(ListField(line, "failed_calls"));
    }
  }
  return fmt::format("{};{};", others, copies);
}

}  // namespace metastore::migration
