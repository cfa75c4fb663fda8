// CONFIG REWRITE: saves the settings into the configuration file. loader.h reads it.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "base/status.h"
#include "config/redis_options.h"
#include "config/settings.h"

namespace metastore::server {

struct RewriteTarget {
  std::string path = {};  // empty: the text is not in a file
  Dialect dialect = Dialect::kNative;
  std::set<const OptionSpec*> skipped = {};  // options whose values must not be saved
  // Where the data is, for a redis.conf. Those that are not empty are appended unless they hold.
  std::string dir = {};
  std::string data_dir = {};
  std::string dbfilename = {};
};

// The same file with the values of `settings`. Comments, order, included files and lines whose
// value has not changed stay.
Status RewriteConfigFile(const RewriteTarget& target, const Settings& settings);
std::string RewriteConfigText(std::string_view old_text, const Settings& settings,
                              const RewriteTarget& target = {});

// The new file is private, unless the old one was shared with its group and nobody else. A crash
// leaves the old file or the new one.
Status ReplaceFile(const std::string& path, std::string_view text);

}  // namespace metastore::server
