// The slow commands and hot keys of a whole cluster, merged from what each member reports.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/doctor/survey.h"

namespace metastore::doctor {

struct Listing {
  std::vector<std::string> lines;
  std::vector<std::string> omissions;  // for each member that is left out, its name and the cause
};

Listing ListSlowCommands(const std::vector<Node>& members);
// Measures on all members at once for that long, which replaces their last result of HOTKEYS.
Listing ListHotKeys(const std::vector<Node>& members, int64_t seconds);

}  // namespace metastore::doctor
