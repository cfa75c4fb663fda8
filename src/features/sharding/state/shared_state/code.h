// Copies of function libraries and cached scripts. Each shard has its own, because cluster clients
// load them on every master. A copy therefore only adds what a shard lacks, and never replaces.
//
//   record := 'f' code | 's' source
#pragma once

#include <string>
#include <string_view>

#include "machine/shards/participant.h"

namespace metastore::sharding {

Status ExportLibraries(const engine::View& view, const shards::Participant::Emit& emit);
// Those of SCRIPT LOAD. Clients send the others again when they are missing.
Status ExportScripts(const engine::View& view, const shards::Participant::Emit& emit);
Status ImportCode(engine::Txn& txn, commands::Scripting& scripting, std::string_view record);

// The names and digests of the libraries.
std::string DescribeLibraries(const engine::View& view);
// An error unless the View has each of them with the same code.
Status CheckLibraries(const engine::View& view, std::string_view description);

}  // namespace metastore::sharding
