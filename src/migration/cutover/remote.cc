#include "migration/cutover/remote.h"

#include <fmt/core.h>

#include "base/parse.h"

namespace metastore::cutover {

Result<resp::Value> Remote::Call(client::Client::Args args) {
  if (client_ == nullptr) {
    auto connected = members_.Connect();
    RETURN_IF_ERROR(connected.status());
    client_ = std::move(*connected);
  }
  Result<resp::Value> reply = client_->Call(args);
  if (reply.code() == Code::kReply) {
    // A server that does not know a command quotes its arguments, which may hold a password.
    const std::string& error = reply.status().message();
    if (error.starts_with("CLUSTERDOWN")) client_.reset();  // another member may have a quorum
    return Status(Code::kReply, fmt::format("{} refused {}: {}", name(), args[0],
                                            error.substr(0, error.find(", with args"))));
  }
  if (!reply.ok()) client_.reset();
  return reply;
}

Result<std::string> Remote::Info() {
  Result<resp::Value> reply = Call({"INFO"});
  RETURN_IF_ERROR(reply.status());
  return std::move(reply->text);
}

Result<std::string> Remote::Option(std::string_view name) {
  const Result<resp::Value> reply = Call({"CONFIG", "GET", name});
  RETURN_IF_ERROR(reply.status());
  return reply->children.size() == 2 ? reply->children[1].text : std::string();
}

uint64_t NumberIn(std::string_view text) {
  uint64_t number = 0;
  return ParseUint64(text, &number) ? number : 0;
}

std::string ListField(std::string_view list, std::string_view name) {
  const std::string label = std::string(name) + "=";
  for (const std::string& field : SplitAtAny(list, ",")) {
    if (field.starts_with(label)) return field.substr(label.size());
  }
  return "";
}

uint64_t CountKeys(std::string_view info) {
  uint64_t keys = 0;
  for (const std::string& line : SplitAtAny(info, "\r\n")) {
    if (line.starts_with("db"))
      keys += NumberIn(ListField(line.substr(line.find(':') + 1), "keys"));
  }
  return keys;
}

}  // namespace metastore::cutover
