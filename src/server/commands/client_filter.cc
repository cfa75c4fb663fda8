#include "server/commands/client_filter.h"

#include <algorithm>
#include <cctype>
#include <set>

#include "base/parse.h"
#include "commands/core/errors.h"

namespace metastore::server {

using commands::Args;
using commands::errors::Custom;

namespace {

using Identity = Session::Identity;
using Test = std::function<bool(const Session&)>;

constexpr std::string_view kNot = "NOT-";
// Valkey's flags, including those that no client has here.
constexpr std::string_view kFlags = "ABEIMNOPRSTUbcdeirtux";

constexpr std::pair<std::string_view, std::string Identity::*> kTextFilters[] = {
    {"ADDR", &Identity::peer_address},   {"LADDR", &Identity::local_address},
    {"NAME", &Identity::name},           {"LIB-NAME", &Identity::lib_name},
    {"LIB-VER", &Identity::lib_version}, {"USER", &Identity::user_name},
};

std::string_view HostOf(std::string_view address) {
  address = address.substr(0, address.rfind(':'));
  return address.starts_with('[') ? address.substr(1, address.size() - 2) : address;
}

Result<Test> TakeIds(Args* args) {
  std::set<uint64_t> ids;
  int64_t id = 0;
  for (; !args->empty() && ParseInt64(args->front(), &id); *args = args->subspan(1)) {
    ids.insert(static_cast<uint64_t>(std::max<int64_t>(id, 0)));
  }
  if (ids.empty() || ids.contains(0)) return Custom("ERR client-id should be greater than 0");
  return Test([ids](const Session& client) { return ids.contains(client.id()); });
}

Result<Test> TypeTest(std::string_view value) {
  for (const std::string_view type :
       {"normal", "pubsub", "master", "primary", "replica", "slave"}) {
    if (!EqualsIgnoreCase(value, type)) continue;
    return Test([type](const Session& client) { return TypeOf(client) == type; });
  }
  return Custom("ERR Unknown client type '" + std::string(value) + "'");
}

Result<Test> DatabaseTest(const std::string& filter, std::string_view value) {
  int64_t db = 0;
  if (!ParseInt64(value, &db))
    return Custom("ERR " + filter + " is not an integer or out of range");
  if (db < 0 || db >= engine::kDatabases)
    return Custom("ERR " + filter + " number should be between 0 and 15");
  return Test([db](const Session& client) { return client.db == db; });
}

Result<Test> AgeTest(bool idle, std::string_view value, int64_t now_ms) {
  const std::string name = idle ? "idle" : "maxage";
  int64_t seconds = 0;
  if (!ParseInt64(value, &seconds))
    return Custom("ERR " + name + " is not an integer or out of range");
  if (seconds <= 0) return Custom("ERR " + name + " should be greater than 0");
  return Test([=](const Session& client) {
    return (now_ms - (idle ? client.usage.last_command_ms : client.usage.created_ms).get()) /
               1000 >=
           seconds;
  });
}

Result<Test> LettersTest(const std::string& filter, std::string_view value) {
  const bool flags = filter.ends_with("FLAGS");
  if (value.find_first_not_of(flags ? kFlags : "r") != value.npos) {
    return Custom(std::string("ERR Unknown ") + (flags ? "flags" : "capa") + " found in the " +
                  (filter.starts_with(kNot) ? filter : "provided") +
                  " filter: " + std::string(value));
  }
  return Test([flags, letters = std::set(value.begin(), value.end())](const Session& client) {
    const std::string has = flags ? FlagsOf(client) : client.capa_redirect ? "r" : "";
    return std::ranges::all_of(letters, [&](char letter) { return has.find(letter) != has.npos; });
  });
}

// The test without its negation. Takes the filter's values off *args.
Result<Test> TakeTest(LocalContext& ctx, const std::string& filter, Args* args) {
  const std::string name = filter.substr(filter.starts_with(kNot) ? kNot.size() : 0);
  if (name == "ID") return TakeIds(args);
  const std::string_view value = args->front();
  *args = args->subspan(1);
  if (name == "TYPE") return TypeTest(value);
  if (name == "DB") return DatabaseTest(filter, value);
  if (name == "FLAGS" || name == "CAPA") return LettersTest(filter, value);
  if (filter == "IDLE" || filter == "MAXAGE") return AgeTest(filter == "IDLE", value, ctx.now_ms());
  if (name == "IP")
    return Test(
        [value](const Session& client) { return HostOf(client.identity.peer_address) == value; });
  if (name == "USER" && ctx.server().users()->Find(value) == nullptr) {
    return Custom("ERR No such user '" + std::string(value) + "'");
  }
  for (const auto& text : kTextFilters) {
    if (name != text.first) continue;
    // A client without a name does not have the empty name, but a user can.
    const bool possible = !value.empty() || name == "USER";
    return Test([=, member = text.second](const Session& client) {
      return possible && client.identity.*member == value;
    });
  }
  return Status(Code::kSyntax);
}

}  // namespace

Result<ClientFilter> ClientFilter::Parse(LocalContext& ctx, Args args, bool skip_self) {
  ClientFilter filter;
  while (args.size() >= 2) {
    std::string name(args.front());
    for (char& c : name) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    args = args.subspan(1);
    if (name == "SKIPME") {
      skip_self = EqualsIgnoreCase(args.front(), "yes");
      if (!skip_self && !EqualsIgnoreCase(args.front(), "no")) return Status(Code::kSyntax);
      args = args.subspan(1);
      continue;
    }
    Result<Test> test = TakeTest(ctx, name, &args);
    RETURN_IF_ERROR(test.status());
    Test& stored = filter.tests_[name];
    stored = name.starts_with(kNot) ? Test(std::not_fn(*test)) : *test;
  }
  if (!args.empty()) return Status(Code::kSyntax);
  if (skip_self) {
    filter.tests_["SKIPME"] = [self = &ctx.session()](const Session& client) {
      return &client != self;
    };
  }
  return filter;
}

bool ClientFilter::operator()(const Session& client) const {
  return std::ranges::all_of(tests_, [&](const auto& test) { return test.second(client); });
}

}  // namespace metastore::server
