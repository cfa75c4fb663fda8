// The version of metaStore.
#pragma once

#include <string_view>

namespace metastore {

inline constexpr std::string_view kVersion = "0.9.0";

}  // namespace metastore
