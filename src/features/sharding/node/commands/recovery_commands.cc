#include "features/sharding/node/commands/recovery_commands.h"

#include <xxhash.h>

#include <functional>
#include <string>
#include <utility>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "engine/core/released_versions.h"
#include "features/backup/state/survey.h"
#include "features/sharding/node/commands/shard_work.h"
#include "features/sharding/node/shared/copier.h"
#include "features/sharding/state/shard_recovery/attach.h"
#include "features/sharding/state/shard_recovery/detach.h"
#include "machine/shards/items.h"
#include "machine/shards/published.h"
#include "server/dispatch/local_spec.h"
#include "server/node/server.h"

namespace metastore::sharding {
namespace {

using shards::RecoveryRequest;
using RecoveryWork = std::function<Result<std::string>(Port&)>;

bool IsInShard(server::LocalContext& ctx) {
  return ctx.server().Find<Service>() != nullptr &&
         shards::PublishedOf(ctx.server().replica().interest()).map() != nullptr;
}

Status RunRecoveryWork(server::LocalContext& ctx, RecoveryWork work) {
  if (!IsInShard(ctx)) return commands::errors::Custom("ERR this group is not a shard");
  return RunShardWork(ctx, [work = std::move(work)](Port& port, resp::Writer& reply) {
    const Result<std::string> result = work(port);
    if (result.ok()) reply.Bulk(*result);
    return result.status();
  });
}

Status ProposeRecovery(server::LocalContext& ctx, std::string request) {
  return RunRecoveryWork(ctx, [request = std::move(request)](Port& port) {
    return port.Propose(shards::kRecoveryItem, request);
  });
}

}  // namespace

Result<std::string> TakeSurvey(Port& port) {
  const Result<std::unique_ptr<engine::View>> view = port.Read();
  if (!view.ok()) return view.status();
  std::optional<backup::Survey> survey = backup::Survey::Of(**view);
  if (!survey) return std::string();
  if (!survey->announced) return shards::NotYet("the node has not announced its address yet");
  survey->repairs = true;
  survey->unacknowledged = shards::ReadUnacknowledged(**view);
  return survey->Encode();
}

// Counting takes as long as the slots are large, so it cannot be left to apply.
Result<std::string> CommitAttachment(Port& port, const std::string& cluster,
                                     const std::string& copy) {
  const Result<std::unique_ptr<engine::View>> view = port.Read();
  if (!view.ok()) return view.status();
  const SlotSet dropped = SlotsToDrop(**view);
  const engine::KeyCounts n = CountKeys(**view, dropped);
  return port.Propose(shards::kRecoveryItem,
                      shards::EncodeFields(RecoveryRequest::kCommit, cluster, dropped.Encode(),
                                           n.keys, n.expiring, n.spread, n.bytes) +
                          DescribeKept(**view, backup::ReadRecovery(**view).staged) +
                          shards::EncodeFields(copy));
}

Result<std::string> AdmitAttachment(Port& port, const std::string& attachment) {
  const Result<std::unique_ptr<engine::View>> view = port.Read();
  if (!view.ok()) return view.status();
  return port.Propose(
      shards::kRecoveryItem,
      shards::EncodeFields(RecoveryRequest::kAdmit, attachment) + DescribeKept(**view, attachment));
}

Status ArchiveSurvey(server::LocalContext& ctx, commands::Args /*args*/, resp::Writer& reply) {
  if (IsInShard(ctx)) return RunRecoveryWork(ctx, TakeSurvey);
  reply.Null();
  return Status::Ok();
}

Status ArchiveHold(server::LocalContext& ctx, commands::Args args, resp::Writer& /*reply*/) {
  int64_t duration_ms = 0;
  if (!ParseInt64(args[3], &duration_ms) || duration_ms < 0 || duration_ms > shards::kMaxHoldMs) {
    return commands::errors::Custom("ERR a hold lasts from 0 to " +
                                    std::to_string(shards::kMaxHoldMs) + " milliseconds");
  }
  const uint64_t id = XXH3_64bits(args[2].data(), args[2].size());
  return ProposeRecovery(ctx, shards::EncodeFields(RecoveryRequest::kHold, id, duration_ms));
}

Status ShardRecover(server::LocalContext& ctx, commands::Args args, resp::Writer& /*reply*/) {
  const auto is_step = [&args](std::string_view name, size_t least, size_t most) {
    return EqualsIgnoreCase(args[2], name) && args.size() >= least && args.size() <= most;
  };
  if (is_step("copy", 3, 3)) {
    return RunRecoveryWork(ctx, [](Port& port) { return AnswerCopy(port, {}); });
  }
  if (is_step("stage", 4, 4)) {
    return ProposeRecovery(ctx, shards::EncodeFields(RecoveryRequest::kStage, args[3]));
  }
  if (is_step("admit", 4, 4)) {
    return RunRecoveryWork(ctx, [attachment = std::string(args[3])](Port& port) {
      return AdmitAttachment(port, attachment);
    });
  }
  if (!is_step("commit", 4, 5)) return Status(Code::kSyntax);
  return RunRecoveryWork(
      ctx, [cluster = std::string(args[3]), copy = std::string(args.size() > 4 ? args[4] : "")](
               Port& port) { return CommitAttachment(port, cluster, copy); });
}

std::span<const commands::CommandSpec> ArchiveSubcommands() {
  constexpr uint32_t kFlags =
      commands::kAdmin | commands::kNoscript | commands::kNoMulti | commands::kAfterReplies;
  static constexpr commands::CommandSpec kRows[] = {
      server::LocalSpec("hold name milliseconds:integer", 4, kFlags, 0, ArchiveHold, "server",
                        "0.1.0", "O(1)",
                        "Keeps this shard from releasing slots for that long; 0 ends the hold.")
          .Since(engine::kSharding),
      server::LocalSpec("survey", 2, kFlags, 0, ArchiveSurvey, "server", "0.1.0",
                        "O(N) for N shards",
                        "Returns what this shard knows about the owners of slots, for the tools.")
          .Since(engine::kSharding),
  };
  return kRows;
}

}  // namespace metastore::sharding
