#include "client/remote.h"

#include <fmt/format.h>

#include "resp/refusal.h"

namespace metastore::client {
namespace {

// The longest wait for a member while others remain to be tried.
constexpr int64_t kMemberProbeMs = 2000;

bool LacksQuorum(const Status& status) {
  return resp::Refusal::OfRemote(status).row().retry == resp::Retry::kOnAnyNode;
}

}  // namespace

Remote::Remote(std::vector<Endpoint> members, Check check)
    : members_(std::move(members)), check_(std::move(check)) {
  CHECK(!members_.empty());
}

Result<Client*> Remote::Connect(const Cancelled& cancelled) {
  if (client_ != nullptr) return client_.get();
  Status failure;
  for (size_t left = members_.size(); left > 0; --left, FailOver()) {
    Endpoint member = endpoint();
    if (left > 1 && (member.timeout_ms == 0 || member.timeout_ms > kMemberProbeMs)) {
      member.timeout_ms = kMemberProbeMs;
    }
    Result<std::unique_ptr<Client>> opened = Client::Connect(member, cancelled);
    if (opened.code() == Code::kUnavailable) return opened.status();
    const Status status = opened.ok() && check_ ? check_(opened->get()) : opened.status();
    if (status.ok()) {
      client_ = std::move(*opened);
      client_->set_timeout_ms(endpoint().timeout_ms);
      return client_.get();
    }
    // A refused password says more than a member that is down.
    if (failure.ok() || status.code() == Code::kInvalidArgument) failure = status;
  }
  return failure;
}

Result<std::unique_ptr<Client>> Remote::Take(const Cancelled& cancelled) {
  RETURN_IF_ERROR(Connect(cancelled).status());
  return std::move(client_);
}

void Remote::FailOver() {
  Close();
  current_ = (current_ + 1) % members_.size();
}

Result<resp::Value> Remote::CallPlainly(Client::Args args) {
  RETURN_IF_ERROR(Connect().status());
  Result<resp::Value> reply = client_->Call(args);
  if (!reply.ok() && (reply.code() != Code::kReply || LacksQuorum(reply.status()))) FailOver();
  return reply;
}

Result<resp::Value> Remote::Call(Client::Args args) {
  RETURN_IF_ERROR(Connect().status());
  const std::string server = name();
  Result<resp::Value> reply = CallPlainly(args);
  if (reply.code() != Code::kReply) return reply;
  // A server that does not know a command quotes its arguments, which may hold a password.
  const std::string& error = reply.status().message();
  return Status(Code::kReply, fmt::format("{} refused {}: {}", server, args[0],
                                          error.substr(0, error.find(", with args"))));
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

void Remote::set_timeout_ms(int64_t timeout_ms) {
  for (Endpoint& member : members_) member.timeout_ms = timeout_ms;
}

}  // namespace metastore::client
