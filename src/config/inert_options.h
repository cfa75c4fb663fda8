// Redis's tuning options that programs set when they connect, and that change nothing here. CONFIG
// SET validates and remembers their values until the node restarts, and CONFIG GET shows them.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/status.h"

namespace metastore::server {

struct InertOption {
  enum class Kind : uint8_t { kYesOrNo, kCount };

  // The value as CONFIG GET shows it, or why `text` is invalid.
  Result<std::string> Parse(std::string_view text) const;

  std::string_view name;
  std::string_view alias;
  Kind kind = Kind::kYesOrNo;
  std::string_view default_value;
};

std::span<const InertOption> InertOptions();
// By name or alias, in any case; null if there is none.
const InertOption* FindInertOption(std::string_view name);

}  // namespace metastore::server
