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

// An item says that it came over HTTP, and its script may then call no administrative command.
inline constexpr uint8_t kHttpScripts = 15;
// The key index keeps a balance, its upkeep in one entry is bounded, and DELPREFIX and paged
// queries choose their route by its cost.
inline constexpr uint8_t kIndexBalance = 15;
// ACL SETUSER has a form for edited `user` lines, whose revocations another edit may undo.
inline constexpr uint8_t kEditedLines = 15;

inline constexpr uint8_t kNewestVersion = kHttpScripts;

}  // namespace metastore::engine
