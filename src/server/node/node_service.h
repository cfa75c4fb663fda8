// How a feature joins a running node: with commands, and with an object that owns its threads.
#pragma once

#include <deque>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

#include "commands/core/command_table.h"
#include "config/settings.h"
#include "machine/batch.h"

namespace metastore::replica {
class OwnedReplica;  // replica/threaded_replica.h
}

namespace metastore::server {

class Server;  // server/node/server.h

// The rows of the command table. They must live as long as the process.
class CommandGroups {
 public:
  using Group = std::span<const commands::CommandSpec>;

  void Add(Group group) { groups_.push_back(group); }
  // Extends a container that was added earlier.
  void AddSubcommands(std::string_view container, Group subcommands);
  const std::vector<Group>& groups() const { return groups_; }

 private:
  std::vector<Group> groups_;
  std::deque<std::vector<commands::CommandSpec>> copies_;
};

struct NodeParts {
  Server& server;
  replica::OwnedReplica& replica;
  // Returns a lane of the replica that nothing else uses.
  std::function<replica::Lane()> new_lane;
  // Of this node's own clients. Any thread.
  std::function<uint64_t()> commands_per_s;
};

// It is constructed before the replica starts, and offers itself to its commands through
// Server::Provide. It is destroyed after the replica has stopped.
class NodeService {
 public:
  virtual ~NodeService() = default;
  // Main thread, while the replica runs. The I/O loops start before it and stop before it.
  virtual void Start() {}
  virtual void Stop() {}
  // On a thread that all features share.
  virtual void EverySecond() {}
  // Any thread, after CONFIG SET and CONFIG RESETSTAT.
  virtual void OnSettingsChanged(const Settings& /*settings*/) {}
  virtual void OnStatsReset() {}
};

}  // namespace metastore::server
