// The commands behind `metaStore backup` and `metaStore shard attach` in a sharded cluster. Their
// rows are in the tables of ARCHIVE and SHARD.
#pragma once

#include <string>

#include "features/sharding/node/port.h"
#include "server/dispatch/local_context.h"

namespace metastore::server {

std::span<const commands::CommandSpec> ArchiveSubcommands();
// Replies with an encoded shard_recovery::Survey, or null if the group is not a shard.
Status ArchiveSurvey(LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ArchiveHold(LocalContext& ctx, commands::Args args, resp::Writer& reply);
// SHARD RECOVER COPY, STAGE attachment, ADMIT attachment, or COMMIT cluster [copy].
Status ShardRecover(LocalContext& ctx, commands::Args args, resp::Writer& reply);

// The work of SURVEY, ADMIT and COMMIT, which the shard simulator runs too.
Result<std::string> TakeSurvey(sharding::Port& port);
Result<std::string> AdmitAttachment(sharding::Port& port, const std::string& attachment);
Result<std::string> CommitAttachment(sharding::Port& port, const std::string& cluster,
                                     const std::string& copy);

}  // namespace metastore::server
