// Remote: a tool's connection to one of several servers that can stand in for each other, such as
// the members of a Raft group. It is opened on demand. After a failure, or when the server has no
// quorum, the next call goes to the next member. One thread at a time.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/client.h"

namespace metastore::client {

class Remote {
 public:
  // An error rejects a member that has accepted the connection.
  using Check = std::function<Status(Client* member)>;

  Remote(Endpoint only) : members_{std::move(only)} {}  // NOLINT: one server is the usual case
  // In the order of preference. There must be at least one.
  explicit Remote(std::vector<Endpoint> members, Check check = nullptr);

  // Tries each member at most once, unless it is connected already.
  Result<Client*> Connect(const Cancelled& cancelled = nullptr);
  // The same, but the caller takes the connection.
  Result<std::unique_ptr<Client>> Take(const Cancelled& cancelled = nullptr);
  // Null without a connection.
  Client* client() const { return client_.get(); }
  // The next connection goes to the same member, or to the next one.
  void Close() { client_.reset(); }
  void FailOver();

  // An error reply becomes a kReply status, whose message is the error line.
  Result<resp::Value> CallPlainly(Client::Args args);
  // The same, but the message names the server and the command.
  Result<resp::Value> Call(Client::Args args);
  Result<resp::Value> Call(Client::ArgList args) {
    return Call(Client::Args(args.begin(), args.size()));
  }
  // The default sections of INFO.
  Result<std::string> Info();
  // Empty if the server has no such option.
  Result<std::string> Option(std::string_view name);

  // The member that is connected, or else the one to be tried next.
  const Endpoint& endpoint() const { return members_[current_]; }
  std::string name() const { return endpoint().Name(); }
  void set_timeout_ms(int64_t timeout_ms);

 private:
  std::vector<Endpoint> members_;
  Check check_;
  size_t current_ = 0;
  std::unique_ptr<Client> client_;
};

}  // namespace metastore::client
