// The databases that SELECT, SWAPDB, MOVE and COPY name in their arguments.
#pragma once

#include <vector>

#include "base/parse.h"
#include "commands/core/command_spec.h"
#include "engine/core/view.h"

namespace metastore::commands {

struct NamedDatabase {
  int position = 0;  // in args
  int db = 0;
};

// The number of arguments must fit the command. One that names no database is left out.
inline std::vector<NamedDatabase> NamedDatabases(const CommandSpec& spec, Args args) {
  const bool has_keys = spec.keys.step != 0;
  const bool copies_or_moves = has_keys && spec.Has(Trait::kNeedsOneGroup);
  const bool swaps = spec.Has(Trait::kNeedsOneGroup) && spec.Has(Trait::kReplacesDatabase);
  if (!copies_or_moves && !swaps && !spec.Has(Trait::kSelects)) return {};
  std::vector<NamedDatabase> named;
  for (size_t i = has_keys ? 2 : 1; i < args.size(); ++i) {
    const bool names_one = spec.arity > 0 || (i > 3 && EqualsIgnoreCase(args[i - 1], "DB"));
    if (int64_t db = 0; names_one && ParseInt64(args[i], &db) && db >= 0 && db < engine::kDatabases)
      named.push_back({static_cast<int>(i), static_cast<int>(db)});
  }
  return named;
}

}  // namespace metastore::commands
