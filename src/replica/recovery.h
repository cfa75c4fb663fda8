// RecoverLog: what a node finds on its disk when it starts.
#pragma once

#include "base/status.h"
#include "engine/engine.h"
#include "raft/node.h"
#include "wal/log_store.h"

namespace metastore::replica {

// The last entry and the membership of a checkpoint, or of a database that nobody has open.
Result<raft::SnapshotMetadata> DescribeCheckpoint(const std::string& directory);

// Opens the log before the state. If it is damaged, the part that the state covers is discarded.
Result<std::unique_ptr<engine::LogStore>> OpenLog(engine::LogStoreOptions options);

// What a restarted node knows from its disk, in the form that raft::Config wants it. Repairs the
// one inconsistency a crash can leave: a snapshot that the engine has installed and the log has
// not yet recorded. kCorruption: the log ends before the state machine for any other reason.
Status RecoverLog(const engine::Engine& engine, engine::LogStore* log, raft::Config* config);
// The same for a node whose state is damaged. The log stays as it is.
void RecoverWithoutState(const engine::LogStore& log, raft::Config* config);

// What is in force at the end of the log. Changes that came behind the last flush stand only there.
raft::Membership KnownMembership(const engine::Engine& engine, const engine::LogStore& log);

// Records the entry that added this node, as KnownPeers does while the node runs.
Status RecordAddition(raft::Position added, bool has_entered, engine::LogStore* log);

}  // namespace metastore::replica
