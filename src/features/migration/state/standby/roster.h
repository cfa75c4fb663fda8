// What the cluster remembers about the way back: the standbys that it should have, and the record
// that `metaStore migrate` keeps of its cutover. Backups carry both.
//
//   '+standby:' name := node target:bytes has_modules user:bytes
//   '+cutover:'      := the record, which only the tool reads
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "commands/core/command_spec.h"
#include "machine/system_records.h"
#include "raft/types.h"

namespace metastore::migration {

struct ExpectedStandby {
  static std::optional<ExpectedStandby> Decode(std::string_view value);
  std::string Encode() const;

  raft::NodeId node = raft::kNoNode;  // that it followed last
  std::string target;                 // that node's standby-target and standby-modules
  bool has_modules = false;
  std::string user;
  std::string name = {};  // HOST:PORT, or NameOfCluster
};

// The ID may be a long list of URLs, so the name has only its first address, and a hash.
std::string NameOfCluster(std::string_view cluster_id);
// Names appear in INFO, logs and alarms.
bool IsStandbyName(std::string_view name);

std::vector<ExpectedStandby> ReadRoster(const engine::View& view);
std::vector<replica::RecordType> RosterRecordTypes();
// STANDBY and CUTOVER.
std::span<const commands::CommandSpec> RosterCommands();

}  // namespace metastore::migration
