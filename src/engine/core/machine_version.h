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

inline constexpr uint8_t kNewestVersion = kOneConfiguration;

}  // namespace metastore::engine
