// KeyFilter: the keys that --match and --db choose for an export or an import.
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "base/glob.h"
#include "base/parse.h"
#include "cli/subcommands/command_line.h"
#include "engine/core/view.h"
#include "machine/fields.h"

namespace metastore::migration {

struct KeyFilter {
  void AddFlags(cli::CommandLine* line) {
    line->Add("--match PATTERN", cli::Into(&patterns),
              "only the keys that match, as in SCAN, and no functions; may be repeated");
    const auto take_db = [this](const std::string& text) {
      uint64_t db = 0;
      if (!ParseUint64(text, &db) || db >= engine::kDatabases) {
        return Status::InvalidArgument("use a number from 0 to 15");
      }
      databases.insert(static_cast<int>(db));
      return Status::Ok();
    };
    line->Add("--db N", take_db,
              "only the keys of this database, and no functions; may be repeated");
  }

  bool IsSet() const { return !patterns.empty() || !databases.empty(); }
  bool Has(int db, std::string_view key) const {
    const auto matches = [key](const std::string& pattern) {
      return pattern == "*" || GlobMatch(pattern, key);
    };
    return (databases.empty() || databases.contains(db)) &&
           (patterns.empty() || std::ranges::any_of(patterns, matches));
  }

  // filter := databases:bytes pattern:bytes*      one byte for each database
  std::string Encode() const {
    std::string encoded;
    PutFields(&encoded, std::string(databases.begin(), databases.end()));
    for (const std::string& pattern : patterns) PutFields(&encoded, pattern);
    return encoded;
  }
  bool Decode(std::string_view encoded) {
    std::string_view numbers;
    bool is_valid = TakeFields(&encoded, numbers);
    databases.insert(numbers.begin(), numbers.end());
    while (is_valid && !encoded.empty()) is_valid = TakeFields(&encoded, patterns.emplace_back());
    return is_valid;
  }

  cli::Arguments patterns;
  std::set<int> databases;
};

}  // namespace metastore::migration
