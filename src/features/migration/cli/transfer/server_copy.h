// Copies a cluster into a running Redis, Valkey or Redis Cluster, through ordinary connections.
#pragma once

#include <functional>
#include <string>

#include "base/status.h"
#include "client/endpoint.h"

namespace metastore::migration {

// Such as "redis-8.8.0" or "valkey-9.1.0", from the text of INFO.
std::string ProductOf(std::string_view info);
// Whether it has a module for JSON documents or Bloom filters.
bool HasModules(std::string_view info);

struct ServerCopy {
  // The server is changed only after the whole snapshot has arrived in `temp_dir`. Its keys and
  // functions are then replaced. A server that min-replicas-to-write closes stays closed to others.
  Status Run() const;
  // A server that persists by snapshots would lose the copy in a crash. This waits for one.
  Status Save() const;

  client::Endpoint cluster;
  client::Endpoint server;  // a master; in a Redis Cluster it stands for all
  std::string temp_dir;
  bool may_replace = false;  // otherwise the server must have no keys or functions
  bool allow_loss = false;
  bool needs_fence = false;
  std::function<Status()> prepare = nullptr;  // runs after all checks, before the first change
  // Ends the error for a key that the server's version cannot hold.
  std::string loss_advice = "change that key, or use --allow-loss";
  // If set, only these keys are copied, and the server keeps its other keys and its functions.
  std::function<bool(int db, std::string_view key)> has_key = nullptr;
};

}  // namespace metastore::migration
