// `metaStore migrate --rollback`. The source opens only when it has every write that the cluster
// has acknowledged, and the cluster then stays read-only. A run that was stopped can be repeated.
#include <algorithm>

#include "cli/subcommands/progress.h"
#include "client/server_info.h"
#include "client/time_limit.h"
#include "features/migration/cli/cutover/procedure.h"
#include "features/migration/cli/cutover/rollback_pause.h"
#include "features/migration/cli/cutover/standby.h"
#include "features/migration/cli/cutover/switchover.h"
#include "features/migration/cli/cutover/target.h"
#include "features/migration/cli/cutover/verification.h"
#include "features/migration/cli/transfer/server_copy.h"

namespace metastore::cutover {
namespace {

// A shard that is down does not keep the others importing.
Status CancelImports(const Options& options, const Deployment& source) {
  const Result<transfer::ShardLayout> layout = FindShards(options.target, /*confirmed=*/false);
  RETURN_IF_ERROR(layout.status());
  Status first;
  bool has_ended = false;
  for (const transfer::ShardLayout::Group& group : layout->groups()) {
    Target shard{transfer::ShardLayout(group.members)};
    const Result<TargetState> state = shard.Read();
    const bool imports = state.ok() && state->ImportsAnyNode(source);
    const Status ended = imports ? shard.CancelImport() : state.status();
    if (first.ok()) first = ended;
    has_ended |= imports;
  }
  if (has_ended && first.ok()) options.print("The import has ended.");
  return first;
}

// Whether the cluster has taken over. Fails if its data may not be the newer copy.
Result<bool> HasCutOver(const Options& options, const Deployment& source) {
  std::vector<FenceTag> tags;
  for (const Server* master : source.Masters()) {
    Remote remote(master->endpoint);
    const Result<std::optional<FenceTag>> fence = ReadFence(&remote);
    RETURN_IF_ERROR(fence.status());
    if (*fence) tags.push_back(**fence);
  }
  const bool is_open = tags.size() < source.Masters().size();
  const Result<transfer::ShardLayout> layout = FindShards(options.target, /*confirmed=*/true);
  if (!layout.ok()) return is_open ? Result<bool>(false) : layout.status();
  Target target(*layout);
  const Result<TargetState> state = target.Read();
  if (!state.ok()) return is_open ? Result<bool>(false) : state.status();
  const Result<uint64_t> keys = target.CountKeys();
  RETURN_IF_ERROR(keys.status());
  // An open master may have writes that a copy would destroy.
  if (is_open) {
    const Result<std::string> read_only = Remote(options.target).Option("read-only");
    if (!state->links.empty() || *keys == 0 || (read_only.ok() && *read_only == "yes"))
      return false;
    return Status::InvalidArgument(
        "the source has no fence, so both sides may have taken writes; metaStore compare shows "
        "them");
  }
  if (!state->Raised(tags[0])) {
    return Status::InvalidArgument("the source was fenced by a migration to another cluster");
  }
  if (!state->links.empty()) {
    if (!state->IsPartial()) return false;
    return Status::InvalidArgument("only some shards have cut over; finish the migration first");
  }
  if (*keys == 0 && source.Keys() > 0) return Status::InvalidArgument("the cluster is empty");
  return true;
}

Status CatchUpStandby(const Options& options, const Deployment& source, Remote* node,
                      RollbackPause* pause) {
  Remote standby(source.Masters()[0]->endpoint);
  Result<compare::KeysByDatabase> busy = compare::KeysByDatabase();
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
  RETURN_IF_ERROR(pause->Confirm());
  return PromoteStandby(source);
}

Status CopyBack(const Options& options, const Deployment& source, Remote* node,
                RollbackPause* pause) {
  const Server& master = *source.Masters()[0];
  options.print("Stopping the cluster's writes, and copying its data to the source.");
  RETURN_IF_ERROR(pause->Begin(node));
  transfer::ServerCopy copy = {options.target, master.endpoint, options.temp_dir, true};
  copy.server.timeout_ms = options.source.endpoint.timeout_ms;
  copy.needs_fence = true;
  copy.allow_loss = options.allow_loss;
  copy.loss_advice = "change that key, or add --allow-loss --no-compare to go back without that";
  if (master.is_standby) copy.prepare = [&source] { return PromoteStandby(source); };
  RETURN_IF_ERROR(copy.Run());
  if (options.no_compare) return pause->Confirm();
  const Result<compare::KeysByDatabase> differing = CompareAll(source, options.target);
  RETURN_IF_ERROR(differing.status());
  RETURN_IF_ERROR(CompareAgain(source, options.target, *differing));
  return pause->Confirm();
}

Status BringUpToDate(const Options& options, const Deployment& source) {
  Remote node(options.target);
  Remote master(source.Masters()[0]->endpoint);
  const Result<std::optional<uint64_t>> offset = FollowedOffset(&master, &node);
  RETURN_IF_ERROR(offset.status());
  if (source.is_metastore && !*offset) {
    options.print("Making the source a standby of the cluster.");
    RETURN_IF_ERROR(StartStandby(source, options.target));
  }
  Result<Members> cluster = Members::Of(options.target);
  RETURN_IF_ERROR(cluster.status());
  RollbackPause pause(source, std::move(*cluster));
  Status done = *offset || source.is_metastore ? CatchUpStandby(options, source, &node, &pause)
                                               : CopyBack(options, source, &node, &pause);
  if (!done.ok()) pause.Cancel();
  return done;
}

}  // namespace

Status RollBack(const Options& options) {
  const Result<Deployment> source = Explorer(options.source).Explore();
  RETURN_IF_ERROR(source.status());
  const Result<bool> has_cut_over = options.accept_loss ? false : HasCutOver(options, *source);
  if (!has_cut_over.ok()) {
    return {has_cut_over.code(),
            has_cut_over.status().message() +
                ". With --accept-loss, the source opens without the cluster's writes"};
  }
  if (*has_cut_over) {
    RETURN_IF_ERROR(source->CheckRoles());
    RETURN_IF_ERROR(BringUpToDate(options, *source));
  } else if (std::ranges::any_of(source->servers, &Server::is_standby)) {
    RETURN_IF_ERROR(PromoteStandby(*source));
  }
  RETURN_IF_ERROR(LiftFences(*source, /*was_saved=*/true));
  options.print(
      *has_cut_over
          ? "The source takes writes, and has all those of the cluster, which is now read-only."
          : "The source takes writes. Nothing was copied from the cluster.");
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

}  // namespace metastore::cutover
