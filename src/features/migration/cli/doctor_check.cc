#include <fmt/format.h>
#include <fmt/ranges.h>

#include "client/remote.h"
#include "features/migration/cli/compare/fingerprint.h"
#include "features/migration/cli/tools.h"
#include "features/migration/state/portable_libraries.h"
#include "rdb/rdb_format.h"

namespace metastore::migration {

// Not a finding, because such a library works here. A standby that lacks one raises an alarm.
void JudgeLibraries(const std::vector<doctor::Node>& nodes,
                    std::vector<doctor::Verdict>* verdicts) {
  if (nodes.empty() || nodes.front().Number("has_libraries") == 0) return;
  client::Remote node(nodes.front().endpoint);
  const Result<resp::Value> libraries = node.Call({"FUNCTION", "LIST", "WITHCODE"});
  if (!libraries.ok()) return;
  std::vector<std::string> names;
  for (const resp::Value& library : libraries->children) {
    const std::string& code = FieldOf(library, "library_code").text;
    if (Loads(Loader::kAll, code)) continue;
    names.push_back(rdb::QuoteName(LibraryName(code)));
  }
  if (names.empty()) return;
  verdicts->push_back(
      {"functions", fmt::format("Redis or Valkey would refuse these libraries, and "
                                "does not get them from an export or as a standby: {}",
                                fmt::join(names, ", "))});
}

}  // namespace metastore::migration
