// Asks a node for an RDB file with SYNC. The file is followed by a random mark.
#pragma once

#include <string>
#include <string_view>

#include "base/status.h"
#include "client/client.h"
#include "rdb/file_writer.h"

namespace metastore::migration {

// The node takes its snapshot as soon as it can, whether or not the caller reads.
Status RequestFile(client::Client& client, const rdb::FileOptions& options);
// Waits until the file is next, and returns the mark.
Result<std::string> AwaitFile(client::Client& client);

// The error for data that the chosen RDB version cannot hold. It ends with kLossAdvice.
inline constexpr std::string_view kLossAdvice = "choose another --target, or use --allow-loss";
Status WouldLose(const std::string& what);

}  // namespace metastore::migration
