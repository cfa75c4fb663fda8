#include "features/migration/cli/cutover/origin.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/subcommands/progress.h"
#include "client/server_info.h"
#include "features/migration/cli/compare/summary.h"
#include "features/migration/cli/cutover/verification.h"
#include "features/migration/cli/cutover/write_counts.h"
#include "machine/fields.h"

namespace metastore::migration {
namespace {

using client::InfoField;

// A promotion moves the replication ID to the second field.
constexpr std::string_view kIdFields[] = {"master_replid", "master_replid2"};

std::string LineOf(const Server& master, const TargetState& cluster, std::string_view id_field) {
  return fmt::format("{} {} {}\n", cluster.identity, InfoField(master.info, "run_id"),
                     InfoField(master.info, id_field));
}

Status Connect(const Deployment& source, Dataset* dataset) {
  return dataset->Connect(source.Masters()[0]->endpoint, source.is_cluster);
}

// A read-only standby takes no writes of its own. Once it is promoted, any write moves its offset
// past the one at which the cluster's stream ended, but only while it has a backlog, which one that
// has restarted may lack. Redis clears the second ID when a master creates or frees its backlog, so
// an active one has existed since the promotion. A promoted metaStore reports no second ID.
bool HasOnlyStream(const Server& master, std::string_view stream_prefix) {
  const std::string_view info = master.info;
  if (InfoField(info, "master_replid").starts_with(stream_prefix)) {
    return InfoField(info, "slave_read_only") != "0";
  }
  if (!InfoField(info, "master_replid2").starts_with(stream_prefix) ||
      InfoField(info, "repl_backlog_active") != "1" ||
      NumberIn(InfoField(info, "master_repl_offset")) + 1 !=
          NumberIn(InfoField(info, "second_repl_offset"))) {
    return false;
  }
  // Writes to a writable replica do not move its offset, and a master's INFO omits this option.
  const Result<std::string> read_only = Remote(master.endpoint).Option("replica-read-only");
  return read_only.ok() && *read_only == "yes";
}

}  // namespace

Origin Origin::Of(const Deployment& source, const TargetState& cluster) {
  Origin origin;
  origin.fence = cluster.tag;
  // A source that has the only copy of some keys gets no proof, so that nothing overwrites them.
  for (const Server* master : source.Masters()) {
    if (!cluster.skips_unsupported) origin.masters += LineOf(*master, cluster, kIdFields[0]);
  }
  for (const Server& server : source.servers) origin.servers += server.endpoint.Name() + " ";
  return origin;
}

Result<std::optional<Origin>> Origin::Read(Target* cluster) {
  const Result<resp::Value> reply = cluster->first_shard().Call({"CUTOVER"});
  if (!reply.ok() && (reply.code() != Code::kReply || MayPass(reply.status())))
    return reply.status();
  Origin origin;
  std::string_view in = reply.ok() ? std::string_view(reply->text) : "";
  const bool exists = TakeFields(&in, origin.fence, origin.was_rolled_back, origin.masters,
                                 origin.summary, origin.servers);
  TakeFields(&in, origin.writes);  // 0.5.0 stores none
  return exists ? std::optional(origin) : std::nullopt;
}

Status Origin::Write(Target* cluster) const {
  std::string record;
  PutFields(&record, fence, was_rolled_back, masters, summary, servers, writes);
  return cluster->first_shard().Call({"CUTOVER", record}).status();
}

bool Origin::HasSameMasters(const Deployment& source, const TargetState& cluster) const {
  const bool are_same = std::ranges::all_of(source.Masters(), [&](const Server* master) {
    return std::ranges::any_of(kIdFields, [&](std::string_view field) {
      return masters.find(LineOf(*master, cluster, field)) != masters.npos;
    });
  });
  return are_same && (writes.empty() || ReadWriteCounts(source).starts_with(writes));
}

void Origin::CountWrites(const Deployment& source, bool before_copy) {
  writes = ReadWriteCounts(source);
  if (before_copy) writes.resize(writes.find(';') + 1);
}

Status Origin::Summarize(const Deployment& source) {
  Dataset dataset;
  RETURN_IF_ERROR(Connect(source, &dataset));
  Result<std::string> made = migration::Summarize(&dataset);
  if (made.ok()) summary = std::move(*made);
  return made.status();
}

Result<bool> IsUnwritten(const Deployment& source, const TargetState& cluster,
                         const std::optional<Origin>& origin) {
  if (HasOnlyStream(*source.Masters()[0], cluster.stream_prefix)) return true;
  if (!origin) return false;
  // The data is the better proof, because it also holds after a restart or a failover.
  if (origin->summary.empty()) return origin->HasSameMasters(source, cluster);
  Dataset dataset;
  RETURN_IF_ERROR(Connect(source, &dataset));
  return IsUnwrittenSince(&dataset, origin->summary);
}

Status CheckNothingIsLost(const CutoverOptions& options, const Deployment& source) {
  if (options.overwrite_source) return Status::Ok();
  const Result<std::vector<std::string>> losses = FindLosses(source, options.target);
  if (!losses.ok() || losses->empty()) return losses.status();
  for (const std::string& line : *losses) PrintNotice(line);
  return Status::InvalidArgument(
      "the source may have taken writes since the cutover, or kept unsupported keys, and a copy "
      "would destroy the keys above and any others that metaStore compare shows. If the cluster "
      "has the newer data, add --overwrite-source. If the source has, use --rollback "
      "--accept-loss");
}

}  // namespace metastore::migration
