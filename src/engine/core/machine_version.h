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

inline constexpr uint8_t kNewestVersion = kOneConfiguration;

}  // namespace metastore::engine
