#include "machine/prefix.h"

#include <string>

#include "commands/blocking.h"
#include "commands/core/errors.h"
#include "commands/core/keys.h"

namespace metastore::replica {
namespace {

using commands::Args;
using commands::CommandSpec;
using commands::errors::Custom;

constexpr size_t kMaxQuotedBytes = 128;

// Empty if the command may follow a prefix.
std::string_view Objection(const CommandSpec* spec, Args args) {
  if (spec == nullptr) return "unknown command";
  if (!commands::ArityFits(*spec, args) || IsGuard(*spec, args)) return "wrong number of arguments";
  if (IsOnce(*spec)) return "ONCE must come first";
  if ((spec->categories & commands::kAclTransaction) != 0) {
    return "to guard a transaction, send the prefix without a command after MULTI";
  }
  if (spec->handler.write == nullptr || (spec->flags & commands::kAdmin) != 0) {
    return "only writes to data and scripts take a prefix";
  }
  const commands::Blocking* blocking = commands::BlockingOf(*spec);
  if (blocking != nullptr && commands::TimeoutMs(*blocking, args))
    return "it may block; use its non-blocking form";
  return {};
}

}  // namespace

Status CheckPrefix(const CommandSpec& spec, Args args, commands::CommandFinder find) {
  if (IsOnce(spec) && (args[1].empty() || args[1].size() > kMaxTokenBytes)) {
    return Custom("ERR a ONCE token must have 1 to " + std::to_string(kMaxTokenBytes) + " bytes");
  }
  args = InnerArgs(spec, args);
  for (int prefixes = 1; !args.empty(); ++prefixes) {
    if (prefixes > kMaxPrefixes) {
      return Custom("ERR a command may have at most " + std::to_string(kMaxPrefixes) +
                    " prefixes; use a transaction");
    }
    const CommandSpec* inner = commands::FindSubcommand(find(args[0]), args);
    if (const std::string_view objection = Objection(inner, args); !objection.empty()) {
      return Custom("ERR '" + std::string(spec.name) + "' cannot run '" +
                    std::string(args[0].substr(0, kMaxQuotedBytes)) +
                    "': " + std::string(objection));
    }
    args = InnerArgs(*inner, args);
  }
  return Status::Ok();
}

}  // namespace metastore::replica
