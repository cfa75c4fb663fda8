#include "features/backup/cli/subcommands/stored_data.h"

#include <unistd.h>

#include <cstdlib>
#include <new>

#include "base/log.h"
#include "base/parse.h"
#include "disk/stream_files.h"

namespace metastore::backup {

cli::TakeValue Into(std::optional<LogPoint>* point) {
  return [point](const std::string& value) {
    const Result<LogPoint> parsed = LogPoint::Parse(value);
    if (parsed.ok()) *point = *parsed;
    return parsed.status();
  };
}

cli::TakeValue Into(std::optional<shards::ShardId>* shard) {
  return [shard](const std::string& value) {
    uint64_t id = 0;
    if (!ParseUint64(value, &id) || id > UINT32_MAX) {
      return Status::InvalidArgument("'" + value + "' is not the number of a shard");
    }
    *shard = static_cast<shards::ShardId>(id);
    return Status::Ok();
  };
}

// /tmp is often held in memory.
std::string DefaultTempDirectory() {
  const char* named = std::getenv("TMPDIR");
  if (named != nullptr && *named != '\0') return named;
  return access("/var/tmp", W_OK) == 0 ? "/var/tmp" : "/tmp";
}

void PrepareForReplay() {
  CHECK_OK(log::SetLevel("warn"));
  FailReadsOnInterrupt();
  // As in a node: a script must not see a failed allocation as its own error.
  std::set_new_handler([] { CheckFailed(__FILE__, __LINE__, "out of memory"); });
}

}  // namespace metastore::backup
