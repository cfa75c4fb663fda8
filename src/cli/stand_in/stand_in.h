// StandIn: under the name redis-server or valkey-server, the binary takes that program's command
// line, so that test fixtures can start it. The node itself is an ordinary one.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/stand_in/store.h"
#include "config/config.h"
#include "engine/core/txn.h"
#include "wal/log_store.h"

namespace metastore::stand_in {

class StandIn {
 public:
  // Null unless the program has one of those names.
  static std::unique_ptr<StandIn> For(std::string_view program);
  explicit StandIn(bool is_valkey) : is_valkey_(is_valkey) {}
  // Removes a temporary store, which must be closed.
  ~StandIn();
  StandIn(const StandIn&) = delete;
  StandIn& operator=(const StandIn&) = delete;

  // Returns the exit code if this process is done. With daemonize it forks, so no other thread may
  // run yet.
  std::optional<int> ReadConfiguration(std::vector<std::string> args,
                                       std::unique_ptr<server::Config>* config);
  // Call it before anything else is logged.
  void LogStore() const;
  // Logs the lines for which fixtures wait.
  void AnnounceReadiness(const server::Settings& settings) const;

 private:
  Status Adjust(bool is_temporary, server::Loaded* loaded);

  const bool is_valkey_;
  Store store_;
};

// Whether the node has neither other members nor other shards, whose options it would change too.
bool IsAlone(raft::NodeId id, const engine::LogStore& log, const engine::View& state);

}  // namespace metastore::stand_in
