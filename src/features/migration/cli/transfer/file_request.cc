#include "features/migration/cli/transfer/file_request.h"

#include <vector>

#include "rdb/rdb_format.h"

namespace metastore::migration {

Status RequestFile(client::Client& client, const rdb::FileOptions& options) {
  const std::string version = std::to_string(options.version);
  std::vector<std::string_view> args = {
      "REPLCONF", "capa", "eof", "rdb-only", "1", "rdb-allow-loss", options.allow_loss ? "1" : "0"};
  if (options.version != 0) {
    args.push_back("rdb-version");
    args.push_back(version);
  }
  // Only Valkey sends this option.
  if (options.is_for_valkey) args.insert(args.end(), {"version", "9.0.0"});
  RETURN_IF_ERROR(client.Call(args).status());
  client.Send({"SYNC"});
  return client.Flush();
}

Result<std::string> AwaitFile(client::Client& client) {
  const Result<std::string> line = client.ReadLine();
  if (!line.ok()) return line.status();
  constexpr std::string_view kLossy = "-LOSSY ", kMarked = "$EOF:";
  if (line->starts_with(kLossy)) return WouldLose(line->substr(kLossy.size()));
  if (line->starts_with(kMarked)) return line->substr(kMarked.size());
  return Status(Code::kReply, client.endpoint().Name() + " refused SYNC: " + rdb::QuoteName(*line));
}

Status WouldLose(const std::string& what) {
  return Status::InvalidArgument(what + "; " + std::string(kLossAdvice));
}

}  // namespace metastore::migration
