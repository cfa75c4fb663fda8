#include "config/inert_options.h"

#include "base/parse.h"

namespace metastore::server {
namespace {

using enum InertOption::Kind;

constexpr InertOption kInertOptions[] = {
    // No client gets BUSY, however long a script runs.
    {"busy-reply-threshold", "lua-time-limit", kCount, "0"},
    // Large values are always freed in the background.
    {"lazyfree-lazy-eviction", "", kYesOrNo, "no"},
    {"lazyfree-lazy-expire", "", kYesOrNo, "no"},
    {"lazyfree-lazy-server-del", "", kYesOrNo, "no"},
    {"lazyfree-lazy-user-del", "", kYesOrNo, "no"},
    {"lazyfree-lazy-user-flush", "", kYesOrNo, "no"},
    {"replica-lazy-flush", "slave-lazy-flush", kYesOrNo, "no"},
    // Background work follows its backlog, and there is no table to rehash.
    {"active-expire-effort", "", kCount, "1"},
    {"activerehashing", "", kYesOrNo, "yes"},
    {"dynamic-hz", "", kYesOrNo, "yes"},
};

}  // namespace

Result<std::string> InertOption::Parse(std::string_view text) const {
  if (kind == kYesOrNo) {
    if (EqualsIgnoreCase(text, "yes")) return std::string("yes");
    if (EqualsIgnoreCase(text, "no")) return std::string("no");
    return Status::InvalidArgument("argument must be 'yes' or 'no'");
  }
  int64_t count = 0;
  if (!ParseInt64(text, &count)) {
    return Status::InvalidArgument("argument couldn't be parsed into an integer");
  }
  if (count >= 0) return std::to_string(count);
  return Status::InvalidArgument("argument must be between 0 and 9223372036854775807 inclusive");
}

std::span<const InertOption> InertOptions() { return kInertOptions; }

const InertOption* FindInertOption(std::string_view name) {
  for (const InertOption& option : kInertOptions) {
    if (EqualsIgnoreCase(option.name, name)) return &option;
    if (!option.alias.empty() && EqualsIgnoreCase(option.alias, name)) return &option;
  }
  return nullptr;
}

}  // namespace metastore::server
