#include "features/migration/cli/cutover/settings.h"

#include <fmt/format.h>

#include "base/parse.h"
#include "cli/subcommands/progress.h"
#include "resp/value.h"

namespace metastore::migration {
namespace {

constexpr char kOptions[] =
    "maxmemory maxmemory-policy maxmemory-samples lfu-log-factor lfu-decay-time "
    "notify-keyspace-events timeout maxclients proto-max-bulk-len client-query-buffer-limit "
    "stream-idmp-duration stream-idmp-maxsize cluster-enabled cluster-strict "
    "once-retention script-steps script-memory change-stream change-stream-keys "
    "change-stream-values change-stream-maxlen search-default-dialect";

}  // namespace

void WarnOfSettings(const Deployment& source, Remote* target) {
  Remote master(source.Masters()[0]->endpoint);
  for (const std::string& name : SplitAtAny(kOptions, " ")) {
    const Result<std::string> old = master.Option(name);
    const Result<std::string> own = old.ok() ? target->Option(name) : old;
    if (!own.ok()) {
      return PrintNotice(
          "Warning: options such as maxmemory, maxmemory-policy and notify-keyspace-events are "
          "not copied, and cannot be compared: " +
          own.status().message() + ".");
    }
    if (old->empty() || *old == *own) continue;
    std::string wanted, present;
    resp::AppendQuoted(*old, &wanted);
    resp::AppendQuoted(*own, &present);
    PrintNotice(fmt::format(
        "Warning: {0} is not copied, and is {2} on the target. To keep the source's value{3}, "
        "run CONFIG SET {0} {1} there.",
        name, wanted, present,
        name == "maxmemory" ? " as a limit on the data's logical size" : ""));
  }
}

}  // namespace metastore::migration
