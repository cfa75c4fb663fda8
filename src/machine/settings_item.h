// The log item that changes cluster-wide options (engine/core/cluster_settings.h).
//
// The state also records what each member's configuration declares, and only a change of that takes
// effect. Restarting a node with its old file therefore cannot undo a later CONFIG SET.
//
//   arguments := action node:be64 values          values: EncodeSettingValues
//   Family::kSystem 'e' node:be64 := values       what that member declares
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/status.h"
#include "commands/core/context.h"
#include "engine/core/cluster_settings.h"
#include "raft/types.h"

namespace metastore::replica {

// After a restore, this id holds what the former cluster's members declared, until a member
// declares the option. Starting a node with one of their files then changes nothing.
inline constexpr raft::NodeId kFormerCluster = raft::kNoNode;

enum class SettingsAction : char {
  kSet = 's',      // CONFIG SET
  kFill = 'f',     // first values: they fill gaps and extend lists; from version 16 on
  kDeclare = 'd',  // a member has started with these values
  kRecord = 'r',   // only the declaration changes, as after a join, CONFIG REWRITE or a restore
};

// A batch of one item, which gets a reply.
std::string SettingsBatch(SettingsAction action, raft::NodeId node,
                          const engine::SettingValues& values);

// For a cluster that reaches engine::kRuleSets without ever having had the modules.
void StartWithRedisRules(engine::Txn& txn);

engine::SettingValues DeclarationOf(const engine::View& view, raft::NodeId node);
// The nodes that have a declaration, former members included.
std::vector<raft::NodeId> DeclaringNodes(const engine::View& view);

Status CheckSettingsItem(commands::Args args);
// `members` is null until the membership first changes: a node that joined later and replays the
// log does not know the founders.
Status ApplySettingsItem(engine::Txn& txn, commands::Args args, const raft::Membership* members);

}  // namespace metastore::replica
