// `metaStore migrate --rollback`. The source opens only when it has every write that the cluster
// has acknowledged, and the cluster then stays read-only. A run that was stopped can be repeated.
#include <algorithm>

#include "base/clock.h"
#include "base/parse.h"
#include "cli/subcommands/progress.h"
#include "client/server_info.h"
#include "client/time_limit.h"
#include "features/migration/cli/cutover/checks.h"
#include "features/migration/cli/cutover/origin.h"
#include "features/migration/cli/cutover/procedure.h"
#include "features/migration/cli/cutover/rollback_pause.h"
#include "features/migration/cli/cutover/standby.h"
#include "features/migration/cli/cutover/switchover.h"
#include "features/migration/cli/cutover/target.h"
#include "features/migration/cli/cutover/verification.h"
#include "features/migration/cli/transfer/server_copy.h"
#include "features/migration/state/standby/roster.h"
#include "machine/new_history.h"

namespace metastore::migration {
namespace {

// A shard that is down does not keep the others importing.
Status CancelImports(const CutoverOptions& options, const Deployment& source) {
  const Result<ShardLayout> layout = FindShards(options.target, /*confirmed=*/false);
  RETURN_IF_ERROR(layout.status());
  Status first;
  bool has_ended = false;
  for (const ShardLayout::Group& group : layout->groups()) {
    Target shard{ShardLayout(group.members)};
    const Result<TargetState> state = shard.Read();
    const bool imports = state.ok() && state->ImportsAnyNode(source);
    const Status ended = imports ? shard.CancelImport() : state.status();
    if (first.ok()) first = ended;
    has_ended |= imports;
    if (imports && source.is_metastore) {
      Remote old(source.servers[0].endpoint);
      std::ignore = old.Call({"STANDBY", "FORGET", NameOfCluster(state->id)});
    }
  }
  if (has_ended && first.ok()) options.print("The import has ended.");
  return first;
}

// The cluster, if it has taken over and the source is to get its data.
struct Takeover {
  Target cluster;
  TargetState state;
  std::optional<Origin> origin;
  bool is_proven = false;  // that the source has taken no writes since
};
using MaybeTakeover = std::optional<Takeover>;

Result<MaybeTakeover> FindTakeover(const CutoverOptions& options, const Deployment& source) {
  std::vector<FenceTag> tags;
  for (const Server* master : source.Masters()) {
    Remote remote(master->endpoint);
    const Result<std::optional<FenceTag>> fence = ReadFence(&remote);
    RETURN_IF_ERROR(fence.status());
    if (*fence) tags.push_back(**fence);
  }
  const bool is_open = tags.size() < source.Masters().size();
  const Result<ShardLayout> layout = FindShards(options.target, /*confirmed=*/true);
  if (!layout.ok()) return is_open ? Result<MaybeTakeover>(MaybeTakeover()) : layout.status();
  Target target(*layout);
  const Result<TargetState> state = target.Read();
  if (!state.ok()) return is_open ? Result<MaybeTakeover>(MaybeTakeover()) : state.status();
  const Result<uint64_t> keys = target.CountKeys();
  RETURN_IF_ERROR(keys.status());
  const Result<std::string> read_only = Remote(options.target).Option("read-only");
  const bool is_idle = *keys == 0 || (read_only.ok() && *read_only == "yes");
  // An open master may have writes that a copy would destroy.
  if (is_open) {
    if (!state->links.empty() || is_idle) return MaybeTakeover();
    return Status::InvalidArgument(
        "the source has no fence, so both sides may have taken writes; metaStore compare shows "
        "them");
  }
  Result<std::optional<Origin>> origin = Origin::Read(&target);
  RETURN_IF_ERROR(origin.status());
  // A restore changes the cluster's tag, and keeps its record.
  if (*origin && (*origin)->fence != tags[0]) origin->reset();
  if (!*origin && !state->Raised(tags[0]) && !options.overwrite_source) {
    return Status::InvalidArgument(
        "the source was fenced by a migration to another cluster. If this one was restored from "
        "that one, --overwrite-source copies it back");
  }
  if (!state->links.empty()) {
    if (!state->IsPartial()) return MaybeTakeover();
    return Status::InvalidArgument("only some shards have cut over; finish the migration first");
  }
  const bool was_rolled_back = *origin && (*origin)->was_rolled_back;
  if (*keys == 0 && was_rolled_back) return MaybeTakeover();
  if (*keys == 0 && source.Keys() > 0) return Status::InvalidArgument("the cluster is empty");
  const Result<bool> is_proven = IsUnwritten(source, *state, *origin);
  RETURN_IF_ERROR(is_proven.status());
  if (was_rolled_back && is_idle && !*is_proven && !options.overwrite_source)
    return MaybeTakeover();
  return MaybeTakeover(Takeover{std::move(target), *state, std::move(*origin), *is_proven});
}

ServerCopy CopyOf(const CutoverOptions& options, const Deployment& source) {
  ServerCopy copy = {options.target, source.Masters()[0]->endpoint, options.temp_dir, true};
  copy.server.timeout_ms = options.source.endpoint.timeout_ms;
  return copy;
}

// The source's data is about to stop matching the summary, so the record names its processes, for
// a run that continues this one. A standby is not named, because its count of writes keeps growing.
// The new record is a weaker proof, so a run that leaves the data unchanged must not write it.
Status RecordOverwriting(const Deployment& source, bool is_standby, Takeover* takeover) {
  if (!takeover->origin) return Status::Ok();
  Origin& origin = *takeover->origin;
  origin.DropProofs();
  if (!is_standby) {
    origin.masters = Origin::Of(source, takeover->state).masters;
    origin.CountWrites(source, /*before_copy=*/true);
  }
  return origin.Write(&takeover->cluster);
}

Status CatchUpStandby(const CutoverOptions& options, const Deployment& source, Remote* node,
                      RollbackPause* pause) {
  Remote standby(source.Masters()[0]->endpoint);
  Result<KeysByDatabase> busy = KeysByDatabase();
  if (!options.no_compare) busy = CompareAll(source, options.target);
  RETURN_IF_ERROR(busy.status());
  RETURN_IF_ERROR(pause->NoteLinks(&standby, node));
  options.print("Stopping the cluster's writes.");
  const client::TimeLimit limit(pause->Limit(options.max_pause), "--max-pause");
  RETURN_IF_ERROR(pause->Begin(node));
  RETURN_IF_ERROR(AwaitStandby(&standby, node));
  const Result<std::string> info = standby.Info();
  RETURN_IF_ERROR(info.status());
  constexpr std::string_view kSkipped = "unexpected_error_replies";
  if (client::InfoField(*info, kSkipped) !=
      client::InfoField(source.Masters()[0]->info, kSkipped)) {
    return Status::Corruption("the standby has just skipped a write; its log says which");
  }
  if (!options.no_compare) RETURN_IF_ERROR(CompareAgain(source, options.target, *busy));
  if (source.is_metastore && !HandsOver(source)) {
    const Result<resp::Value> stats = node->Call({"INFO", "stats"});
    RETURN_IF_ERROR(stats.status());
    if (NumberIn(client::InfoField(stats->text, "lock_claims")) > 0) {
      return Status::InvalidArgument(
          "the source's version cannot take over the cluster's locks; upgrade it or release them");
    }
  }
  RETURN_IF_ERROR(pause->Confirm());
  return PromoteStandby(source, options.max_pause);
}

Status CopyBack(const CutoverOptions& options, const Deployment& source, Takeover* takeover,
                Remote* node, RollbackPause* pause) {
  const Server& master = *source.Masters()[0];
  options.print("Stopping the cluster's writes, and copying its data to the source.");
  RETURN_IF_ERROR(pause->Begin(node));
  ServerCopy copy = CopyOf(options, source);
  copy.needs_fence = true;
  copy.allow_loss = options.allow_loss;
  copy.loss_advice = "change that key, or add --allow-loss --no-compare to go back without that";
  copy.prepare = [&] {
    if (master.is_standby) RETURN_IF_ERROR(PromoteStandby(source));
    return RecordOverwriting(source, /*is_standby=*/false, takeover);
  };
  RETURN_IF_ERROR(copy.Run());
  if (options.no_compare) return pause->Confirm();
  const Result<KeysByDatabase> differing = CompareAll(source, options.target);
  RETURN_IF_ERROR(differing.status());
  RETURN_IF_ERROR(CompareAgain(source, options.target, *differing));
  return pause->Confirm();
}

Status AllowOverwriting(const CutoverOptions& options, const Deployment& source,
                        Takeover* takeover) {
  RETURN_IF_ERROR(source.CheckRoles());
  if (!takeover->is_proven) RETURN_IF_ERROR(CheckNothingIsLost(options, source));
  if (!options.allow_loss) RETURN_IF_ERROR(CheckSourceCanHold(source, options.target));
  if (!takeover->origin || !takeover->origin->was_rolled_back) return Status::Ok();
  // A run that continues this one must not take the read-only cluster for a finished rollback.
  takeover->origin->was_rolled_back = false;
  return takeover->origin->Write(&takeover->cluster);
}

// A later run must not take a fence that is left over for a cutover. Returns the record.
std::optional<Origin> RecordRollback(const CutoverOptions& options, const Deployment& source) {
  constexpr std::chrono::seconds kPatience(3);
  const client::TimeLimit limit(std::chrono::steady_clock::now() + kPatience, "the time for that");
  Target cluster{ShardLayout({options.target})};
  ForgetStandby(source, &cluster.first_shard());
  const Result<ShardLayout> layout = FindShards(options.target, /*confirmed=*/false);
  if (layout.ok()) cluster = Target(*layout);
  Result<std::optional<Origin>> origin = Origin::Read(&cluster);
  const auto was_fenced = [&origin](const Server& server) {
    return (" " + (*origin)->servers).find(" " + server.endpoint.Name() + " ") != std::string::npos;
  };
  if (!origin.ok() || !*origin || std::ranges::none_of(source.servers, was_fenced))
    return std::nullopt;
  (*origin)->was_rolled_back = true;
  (*origin)->DropProofs();
  std::ignore = (*origin)->Write(&cluster);
  return *origin;
}

void WarnOfAbsentServers(const Origin& origin, const Deployment& source) {
  for (const std::string& name : SplitAtAny(origin.servers, " ")) {
    const auto is_it = [&name](const Server& server) { return server.endpoint.Name() == name; };
    if (source.is_metastore || std::ranges::any_of(source.servers, is_it)) continue;
    PrintNotice("Warning: " + name +
                " was not found, and keeps its fence; run again when it is back.");
  }
}

Status BringUpToDate(const CutoverOptions& options, const Deployment& source, Takeover* takeover,
                     bool* has_copied) {
  Remote node(options.target);
  Remote master(source.Masters()[0]->endpoint);
  const Result<std::optional<uint64_t>> offset = FollowedOffset(&master, &node);
  RETURN_IF_ERROR(offset.status());
  if (source.is_metastore && !*offset) {
    options.print("Making the source a standby of the cluster.");
    RETURN_IF_ERROR(StartStandby(source, options.target, takeover->state.stream_prefix));
    RETURN_IF_ERROR(RecordOverwriting(source, /*is_standby=*/true, takeover));
  }
  Result<Members> cluster = Members::Of(options.target);
  RETURN_IF_ERROR(cluster.status());
  RollbackPause pause(source, std::move(*cluster));
  *has_copied = !*offset && !source.is_metastore;
  Status done = *has_copied ? CopyBack(options, source, takeover, &node, &pause)
                            : CatchUpStandby(options, source, &node, &pause);
  if (!done.ok()) pause.Cancel();
  return done;
}

}  // namespace

Status RollBack(const CutoverOptions& options) {
  const Result<Deployment> source = Explorer(options.source).Explore();
  RETURN_IF_ERROR(source.status());
  Result<MaybeTakeover> found =
      options.accept_loss ? MaybeTakeover() : FindTakeover(options, *source);
  if (!found.ok()) {
    return {found.code(),
            found.status().message() +
                ". With --accept-loss, the source opens without the cluster's writes"};
  }
  MaybeTakeover& takeover = *found;
  bool has_copied = false;
  if (takeover) {
    RETURN_IF_ERROR(AllowOverwriting(options, *source, &*takeover));
    RETURN_IF_ERROR(BringUpToDate(options, *source, &*takeover, &has_copied));
  } else if (std::ranges::any_of(source->servers, &Server::is_standby)) {
    RETURN_IF_ERROR(PromoteStandby(*source, options.max_pause));
  }
  // The record only spares a later run from refusing, so the source does not wait for it.
  RETURN_IF_ERROR(LiftFences(*source, /*always_saves=*/true));
  if ((takeover || options.accept_loss) && source->is_metastore && !HandsOver(*source)) {
    const std::string revision = std::to_string(replica::RevisionAt(SystemClock()->WallMs()));
    RETURN_IF_ERROR(source->members.OnAny([&](Remote* node) {
      return node->Call({"RAISEREV", revision}).status();
    }));
  }
  options.print(
      takeover
          ? "The source takes writes, and has all those of the cluster, which is now read-only."
          : "The source takes writes. Nothing was copied from the cluster.");
  if (const auto origin = RecordRollback(options, *source)) WarnOfAbsentServers(*origin, *source);
  if (const Status saved = has_copied ? CopyOf(options, *source).Save() : Status::Ok();
      !saved.ok()) {
    PrintNotice("Warning: " + saved.message() + ".");
  }
  const Status resumed = ResumeSentinels(*source);
  for (const Server& server : source->servers) {
    if (server.failure.ok() || (!server.holds_data && options.skip_unreachable)) continue;
    return Status::IoError("one server may still be fenced: " + server.failure.message() +
                           "; run again when it is back");
  }
  if (!resumed.ok() && !options.skip_unreachable) {
    return Status::IoError("a Sentinel may not fail over: " + resumed.message() +
                           "; run again when it is back");
  }
  // The source comes first, because a broken target is a reason to go back.
  const Status ended = CancelImports(options, *source);
  if (!ended.ok()) PrintNotice("Warning: the target may still be importing: " + ended.message());
  return Status::Ok();
}

}  // namespace metastore::migration
