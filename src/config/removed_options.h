// Options that earlier releases had, and that their files and images still name. The value that
// describes today's behaviour is ignored, so that one file serves both releases during an upgrade.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"

namespace metastore::server {

struct RemovedOption {
  // Refuses a value that asks for behaviour that is gone. Otherwise returns a warning, or "".
  Result<std::string> Check(std::string_view value) const;

  std::string_view name;
  std::string_view kept_value;
  std::string_view remedy;  // for any other value
  bool only_warns = false;  // the example file of 0.8.0 has the other value
};

// In any case; null if there is none.
const RemovedOption* FindRemovedOption(std::string_view name);

}  // namespace metastore::server
