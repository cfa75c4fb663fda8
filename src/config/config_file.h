// The configuration file: Redis's form, `name value` on each line, and comments.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "config/settings.h"

namespace metastore::server {

// Takes what the file says into `settings`; the other values stay. The message of an error is one
// line for an operator, and names the file's line.
Status ReadConfigFile(const std::string& path, Settings* settings);
Status ReadConfigText(std::string_view text, std::string_view file_name, Settings* settings);

// CONFIG REWRITE: the same file with the values of `settings`. Comments, order and lines whose
// value has not changed stay. A crash leaves the old file or the new one.
Status RewriteConfigFile(const std::string& path, const Settings& settings);
std::string RewriteConfigText(std::string_view old_text, const Settings& settings);

}  // namespace metastore::server
