// The filters of CLIENT LIST and CLIENT KILL. A client must pass all of them.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "server/dispatch/local_context.h"

namespace metastore::server {

class ClientFilter {
 public:
  // `args` are the filters alone, and must outlive the result. `skip_self` is SKIPME's default.
  static Result<ClientFilter> Parse(LocalContext& ctx, commands::Args args, bool skip_self);
  // Under the registry's lock.
  bool operator()(const Session& client) const;

 private:
  // By name; a repeated filter replaces the earlier one.
  std::map<std::string, std::function<bool(const Session&)>> tests_;
};

}  // namespace metastore::server
