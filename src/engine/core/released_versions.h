// The versions of the state machine that releases have written, under the names of their changes.
// Most files include this one, so newer names stay in machine_version.h until their release.
#pragma once

#include <cstdint>

namespace metastore::engine {

inline constexpr uint8_t kOldestMachineVersion = 2;
// A score that changes is moved (WritableRanked::Move) where it was erased and put.
inline constexpr uint8_t kMovesScores = 3;

// Version 9 has several names, so that a condition says which of its changes it is about.
// Retry tokens, revisions, locks and the change stream.
inline constexpr uint8_t kCoordination = 9;
// Entries carry a memory budget for commands and the offset of the expiry clock. WATCH detects a
// key that was created and deleted again, and the digest covers users, functions and databases.
inline constexpr uint8_t kGuardedApply = kCoordination;
// Collections are stored in trees of pages, and those in rows are converted in the background.
inline constexpr uint8_t kPagedCollections = kCoordination;
// Floating-point results come from libraries that agree on every architecture.
inline constexpr uint8_t kPortableMath = kCoordination;
// Keys are imported in chunks, and the cluster can follow a Redis server.
inline constexpr uint8_t kMigration = kCoordination;
// The commands of Redis 8 and Valkey 9, eviction, and cluster-wide settings and subscriber counts.
inline constexpr uint8_t kCurrentRedis = kCoordination;

// Long scripts can be aborted, and background work and the change stream are bounded.
inline constexpr uint8_t kBoundedWork = 10;
// Slots can be divided among several Raft groups, and move between them.
inline constexpr uint8_t kSharding = kBoundedWork;

// A command pays for all the work and memory that it causes, in indexes too.
inline constexpr uint8_t kFullBudget = 11;
// Any command or transaction that runs for long can be stopped by a verdict.
inline constexpr uint8_t kStoppableCommands = kFullBudget;
// The freeze of a slot move may last longer between distant shards.
inline constexpr uint8_t kFarMoves = kFullBudget;
// Shards notice rollbacks, take slots back or over, and go on moving beside a silent target.
inline constexpr uint8_t kShardRepairs = kFullBudget;
// SCAN and KEYS read only the slot that their pattern names, and `cluster-enabled` is propagated.
inline constexpr uint8_t kLiveConversion = kFullBudget;
// Passwords that commands remove are remembered (acl/revocations.h).
inline constexpr uint8_t kRevocations = kFullBudget;
// JSON, Bloom and search commands follow a rule set (commands/core/rule_set.h).
inline constexpr uint8_t kRuleSets = kFullBudget;
// The option `read-only` stops the writes of all clients.
inline constexpr uint8_t kReadOnlyOption = kFullBudget;
// Indexes have TEXT, GEO and VECTOR fields and aliases, and the leader finds the keys of a build.
inline constexpr uint8_t kFullSearch = kFullBudget;
// A renewed expiry moves a string to rows, and a huge Bloom filter lists its first bits.
inline constexpr uint8_t kSmallWrites = kFullBudget;

// A command that is stopped leaves no ONCE token, and work that it does not pay for takes none of
// its memory.
inline constexpr uint8_t kEqualRoutes = 12;
// A renewed expiry leaves a small string in its record.
inline constexpr uint8_t kPackedRenewals = kEqualRoutes;
// Floats with over 5,119 bytes, and weights of SORT with a zero byte, are refused as in Redis.
inline constexpr uint8_t kStrictNumbers = kEqualRoutes;
// A limit undoes the whole transaction or script, and memory is charged as it is really used.
inline constexpr uint8_t kBacklogs = kEqualRoutes;
// The cluster remembers its standbys and its cutover, and a live import loads a new snapshot beside
// the old one.
inline constexpr uint8_t kWayBack = kEqualRoutes;
// FT.AGGREGATE computes with values as the index has them, and queries have more options.
inline constexpr uint8_t kExactAggregates = kEqualRoutes;

// FT.AGGREGATE and FT.HYBRID page, group and format times as Redis does.
inline constexpr uint8_t kRedisAggregates = 13;
// FT.CREATE takes TEMPORARY, and the members vote on the expiry of such an index.
inline constexpr uint8_t kTemporaryIndexes = kRedisAggregates;
// SCAN, HSCAN, SSCAN and ZSCAN return cursors of 31 bits (types/core/scan_cursors.h).
inline constexpr uint8_t kShortCursors = kRedisAggregates;
// A script's large reply is charged once while its heap exists (script::Call::measures_reply).
inline constexpr uint8_t kMeasuredReplies = kRedisAggregates;
// All members know the command SCRUB.
inline constexpr uint8_t kScrubCommand = kRedisAggregates;
// A live import checks and tracks the destination of COPY and MOVE.
inline constexpr uint8_t kImportDestinations = kRedisAggregates;

// Scripts run while the disk is nearly full, under the rules for maxmemory. A script that is
// refused at its first write does not use up its ONCE token.
inline constexpr uint8_t kLowDiskScripts = 14;
// A command that changes bits of a long string reads and writes each row once.
inline constexpr uint8_t kOpenRows = kLowDiskScripts;
// An index of key names answers queries by prefix (types/core/name_index.h). SCAN with a pattern
// has longer pages, and RANDOMKEY reads less.
inline constexpr uint8_t kNameIndex = kLowDiskScripts;
// A script may have Upstash's flag allow-key-locking, which has no effect here.
inline constexpr uint8_t kKeyLockingFlag = kLowDiskScripts;

// An item says that it came over HTTP, and its script may then call no administrative command.
inline constexpr uint8_t kHttpScripts = 15;
// The key index keeps a balance, its upkeep in one entry is bounded, and DELPREFIX and paged
// queries choose their route by its cost.
inline constexpr uint8_t kIndexBalance = kHttpScripts;
// ACL SETUSER has a form for edited `user` lines, whose revocations another edit may undo.
inline constexpr uint8_t kEditedLines = kHttpScripts;

// The cluster has one value of each of its options, which its founders set
// (machine/settings_item.h), and the state counts its users.
inline constexpr uint8_t kOneConfiguration = 16;
// ACL rules may name what only Redis or Valkey has, WAIT is in @blocking, and scripts get
// script::Dialect::kRedis88.
inline constexpr uint8_t kRedisNames = kOneConfiguration;
// An import and the end of `read-only` raise the revision counter
// (machine/new_history.h), and a standby takes over its source's locks and ONCE tokens.
inline constexpr uint8_t kNewHistories = kOneConfiguration;
// The error about a JSON text names a byte order mark or UTF-16.
inline constexpr uint8_t kJsonEncodingErrors = kOneConfiguration;
// BF.RESERVE refuses unknown words, and DELPREFIX says when its own entry has dropped the index.
inline constexpr uint8_t kNamedCauses = kOneConfiguration;
// An index holds whole documents, and queries keep the type and the text of values.
inline constexpr uint8_t kWholeValues = kOneConfiguration;
// Users can be confined to databases, and databases and users can have limits.
inline constexpr uint8_t kSharedClusters = kOneConfiguration;

// That of the previous release. A node refuses older peers, and proposes no older entry, so only
// code that applies the log or reads stored data has to ask for an earlier version.
inline constexpr uint8_t kOldestPeerVersion = kHttpScripts;
// The newest version that this binary computes: kNewestVersion of machine_version.h.
extern const uint8_t kMachineVersion;

// No release wrote versions 4 to 8, and this binary cannot compute them.
constexpr bool IsUnreleasedVersion(int version) {
  return version > kMovesScores && version < kCoordination;
}

}  // namespace metastore::engine
