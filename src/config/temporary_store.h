// The name by which a stand-in finds the temporary stores that it may delete (cli/stand_in).
#pragma once

#include <string_view>

namespace metastore::server {

inline constexpr std::string_view kTemporaryPrefix = "metastore.temporary.";

}  // namespace metastore::server
