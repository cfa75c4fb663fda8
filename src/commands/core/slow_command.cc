#include "commands/core/slow_command.h"

#include <algorithm>

namespace metastore::commands {
namespace {

// Redis's SLOWLOG_ENTRY_MAX_ARGC and SLOWLOG_ENTRY_MAX_STRING.
constexpr size_t kMaxArgs = 32;
constexpr size_t kMaxArgBytes = 128;

}  // namespace

SlowCommand::SlowCommand(int64_t ns, Args all) : ns(ns) {
  const size_t shown = all.size() <= kMaxArgs ? all.size() : kMaxArgs - 1;
  args.reserve(std::min(all.size(), kMaxArgs));
  for (std::string_view arg : all.first(shown)) {
    args.emplace_back(arg.substr(0, kMaxArgBytes));
    if (arg.size() <= kMaxArgBytes) continue;
    args.back() += "... (" + std::to_string(arg.size() - kMaxArgBytes) + " more bytes)";
  }
  if (shown == all.size()) return;
  args.push_back("... (" + std::to_string(all.size() - shown) + " more arguments)");
}

}  // namespace metastore::commands
