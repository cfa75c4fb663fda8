// Everything that the server does differently for a client library that it believes to recognize.
// Each row is a guess that a new version of the library can invalidate, so do not add one: look for
// behaviour that suits all clients. docs/using/compatibility.md lists the rows for users.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

namespace metastore::server {

enum class Quirk : uint8_t {
  kResendsOnlyUnanswered,
  kRetriesAfterLoading,
  kKeepsConfiguredPort,
  kFailsOnMovingPush,
  kSendsScriptsToReplicas,
  kReadsRolesInClusterMode,
  kAwaitsRedirect,
  kMayAwaitRedirect,
  kAwaitsNewConnection,
  kNeedsNullMaster,
};

struct LibraryGuess {
  Quirk quirk;
  std::string_view library;
  std::string_view version;   // in which the behaviour was seen
  std::string_view lib_name;  // how the name in CLIENT SETINFO begins; "*" matches any but none
  std::string_view commands;  // how the client's commands so far end
  std::string_view reason;
};

inline constexpr LibraryGuess kLibraryGuesses[] = {
    {Quirk::kResendsOnlyUnanswered, "ioredis", "6.2", "*", "",
     "It reads on after it has left a master, and resends only what gets no reply."},
    {Quirk::kRetriesAfterLoading, "redis-py", "8.2", "redis-py", "",
     "It retries after LOADING, but not after CLUSTERDOWN."},
    {Quirk::kKeepsConfiguredPort, "redis-py", "8.2", "redis-py", "",
     "After MOVING it takes the new host, but keeps its configured port."},
    {Quirk::kFailsOnMovingPush, "node-redis", "6.4", "node-redis", "",
     "It keeps a new address for good, and exits or loses its subscriptions without one."},
    {Quirk::kSendsScriptsToReplicas, "StackExchange.Redis", "2.7", "SE.Redis", "",
     "It sends scripts to a replica while it knows no master."},
    {Quirk::kReadsRolesInClusterMode, "StackExchange.Redis", "2.7", "SE.Redis", "",
     "It follows the nodes' roles even in cluster mode."},
    {Quirk::kAwaitsRedirect, "redis-rs", "1.8", "redis-rs", "setinfo readonly",
     "Its cluster client renews its subscriptions only after MOVED."},
    {Quirk::kMayAwaitRedirect, "redis-rs", "1.8", "redis-rs", "setinfo ping",
     "Its cluster client can also start like a pool of plain connections."},
    {Quirk::kAwaitsNewConnection, "fred", "10.1", "", "client|id info cluster|info",
     "Its cluster client renews its subscriptions only on a new connection."},
    {Quirk::kNeedsNullMaster, "redis-rb", "4.8", "", "sentinel",
     "It asks the next Sentinel after null, but gives up after an error."},
};

inline bool HasQuirk(Quirk quirk, std::string_view lib_name, std::string_view commands) {
  const LibraryGuess& guess = *std::ranges::find(kLibraryGuesses, quirk, &LibraryGuess::quirk);
  return (guess.lib_name == "*" ? !lib_name.empty() : lib_name.starts_with(guess.lib_name)) &&
         commands.ends_with(guess.commands);
}

}  // namespace metastore::server
