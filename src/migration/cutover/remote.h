// Remote: a connection that is opened on demand, and again after a failure, then to the next
// member.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "client/members.h"

namespace metastore::cutover {

class Remote {
 public:
  explicit Remote(client::Members members) : members_(std::move(members)) {}

  // An error reply becomes a kReply status that names the server and the command.
  Result<resp::Value> Call(client::Client::Args args);
  Result<resp::Value> Call(client::Client::ArgList args) {
    return Call(client::Client::Args(args.begin(), args.size()));
  }
  // The default sections of INFO.
  Result<std::string> Info();
  // Empty if the server has no such option.
  Result<std::string> Option(std::string_view name);

  const client::Endpoint& endpoint() const { return members_.current(); }
  std::string name() const { return endpoint().Name(); }

 private:
  client::Members members_;
  std::unique_ptr<client::Client> client_;
};

// 0 if `text` is not a number.
uint64_t NumberIn(std::string_view text);

// One value of a list such as "ip=10.0.0.1,port=6379". Empty if it is absent.
std::string ListField(std::string_view list, std::string_view name);

// The number of keys in all databases, from the text of INFO.
uint64_t CountKeys(std::string_view info);

}  // namespace metastore::cutover
