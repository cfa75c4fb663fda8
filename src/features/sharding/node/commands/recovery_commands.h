// The commands behind `metaStore backup` and `metaStore shard attach` in a sharded cluster. Their
// rows are in the tables of ARCHIVE and SHARD.
#pragma once

#include <string>

#include "features/sharding/node/port.h"
#include "server/dispatch/local_context.h"

namespace metastore::sharding {

std::span<const commands::CommandSpec> ArchiveSubcommands();
// Replies with an encoded backup::Survey, or null if the group is not a shard.
Status ArchiveSurvey(server::LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ArchiveHold(server::LocalContext& ctx, commands::Args args, resp::Writer& reply);
// SHARD RECOVER COPY, STAGE attachment, ADMIT attachment, or COMMIT cluster [copy].
Status ShardRecover(server::LocalContext& ctx, commands::Args args, resp::Writer& reply);

// The work of SURVEY, ADMIT and COMMIT, which the shard simulator runs too.
Result<std::string> TakeSurvey(Port& port);
Result<std::string> AdmitAttachment(Port& port, const std::string& attachment);
Result<std::string> CommitAttachment(Port& port, const std::string& cluster,
                                     const std::string& copy);

}  // namespace metastore::sharding
