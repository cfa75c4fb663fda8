// `metaStore restore --list` and `metaStore log`: what can be restored, and to which position.
#pragma once

#include <optional>
#include <string>

#include "cli/tools/check.h"
#include "commands/core/command_spec.h"
#include "features/backup/node/catalog.h"

namespace metastore::backup {

// A line for each backup, each damaged segment, each unbroken range of the log, and each gap. Reads
// the whole log, and fails if damage has left an entry without an intact copy.
Status ListBackups(const Catalog& catalog, const replica::PrintLine& print);

struct LogFilter {
  std::optional<LogPoint> since;
  std::optional<LogPoint> until;
  std::string pattern;  // a glob for the command's name or any argument; empty: all commands
  std::optional<std::string> key;
  std::optional<int> db;  // of `key`; none: all databases
};

// A line for each write command, starting with its position. Gaps and damage go to `warn`; the
// listing continues after them and fails at the end. `warn` also gets a note if the
// listing reaches the end of an archive that may lack recent entries.
Status ListLog(const Catalog& catalog, const LogFilter& filter,
               commands::CommandFinder find_command, const replica::PrintLine& print,
               const replica::PrintLine& warn);

// The same for what changed `filter.key`, which it finds by replaying the log on a backup in
// `scratch_parent`. After a gap it continues with the next backup. `warn` gets each searched range.
Status ListKeyChanges(const Catalog& catalog, const LogFilter& filter,
                      commands::CommandFinder find_command, const std::string& scratch_parent,
                      const replica::PrintLine& print, const replica::PrintLine& warn);

}  // namespace metastore::backup
