// Versions of the state machine. Each entry of the log names the one that computes it, so nodes of
// two builds come to the same bytes while a cluster is upgraded, and a new program computes the end
// of its log as the old one did.
//
// Whoever changes what a command writes adds a version here, asks Txn::machine_version for it and
// keeps the way of before. The same holds for what a writing command reads: by that scripts are
// ended. The leader writes entries of the newest version that all members know
// (replica/peers/known_peers.h). tests/server/known_log_test.cc holds each version still.
//
// No header may include this file, so that a new version rebuilds only the files that ask for it.
// A release moves its names to released_versions.h.
#pragma once

#include <cstdint>

#include "engine/core/released_versions.h"

namespace metastore::engine {

// FT.AGGREGATE and FT.HYBRID page, group and format times as Redis does.
inline constexpr uint8_t kRedisAggregates = 13;
// FT.CREATE takes TEMPORARY, and the members vote on the expiry of such an index.
inline constexpr uint8_t kTemporaryIndexes = kRedisAggregates;
// SCAN, HSCAN, SSCAN and ZSCAN return cursors of 31 bits (types/core/scan_cursors.h).
inline constexpr uint8_t kShortCursors = 13;
// Every member accepts the subkey classes of notify-keyspace-events.
inline constexpr uint8_t kSubkeyEvents = 13;
// All members accept CLIENT MAINT_NOTIFICATIONS.
inline constexpr uint8_t kMaintenanceNotices = 13;
// A script's large reply is charged once while its heap exists (script::Call::measures_reply).
inline constexpr uint8_t kMeasuredReplies = 13;
// All members accept the frame kReadSample.
inline constexpr uint8_t kReadSamples = 13;
// All members read tables with partitioned filters and indexes. An older release may take one that
// arrives in a snapshot for damaged.
inline constexpr uint8_t kPartitionedTables = 13;
// All members know the command SCRUB.
inline constexpr uint8_t kScrubCommand = 13;

inline constexpr uint8_t kNewestVersion = kRedisAggregates;

}  // namespace metastore::engine
