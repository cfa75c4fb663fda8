#include "server/dispatch/local_reads.h"

#include <string>
#include <utility>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "resp/writer.h"
#include "server/dispatch/local_context.h"

namespace metastore::server {
namespace {

void DescribeConsistency(LocalContext& ctx, resp::Writer& reply) {
  const MaxStaleness accepted =
      ctx.session().max_staleness.value_or(ctx.server().settings()->max_staleness);
  const auto write_ms = [&reply](std::string_view name, std::optional<int64_t> ms) {
    reply.Bulk(name);
    if (ms) {
      reply.Integer(*ms);
    } else {
      reply.Null();
    }
  };
  reply.Map(3);
  reply.Bulk("consistency");
  reply.Bulk(accepted == kLinearizable ? "linearizable" : "local");
  write_ms("max-staleness-ms",
           accepted == kAnyStaleness ? std::nullopt : std::optional<int64_t>(accepted));
  write_ms("staleness-ms", StalenessMs(ctx.server()));
}

}  // namespace

bool MayUseStoredUsers(Server& server, MaxStaleness accepted) {
  return accepted == kAnyStaleness && server.replica().freshness().recovered();
}

std::optional<int64_t> StalenessMs(Server& server) {
  if (server.replica().MayReadNow()) return 0;
  return server.replica().freshness().StalenessMs(server.clock().BootNs());
}

LocalReadGate::LocalReadGate(Server& server)
    : shows_answered_(server.replica().ShowAnsweredWrites()),
      timed_out_(server.replica().freshness().timed_out()),
      staleness_ms_(StalenessMs(server)) {}

LocalReadGate::Verdict LocalReadGate::Decide(MaxStaleness accepted) const {
  if (accepted == kLinearizable || !shows_answered_) return Verdict::kAskCluster;
  if (accepted == kAnyStaleness) return Verdict::kServe;
  if (staleness_ms_ && std::cmp_less_equal(*staleness_ms_, accepted)) return Verdict::kServe;
  return timed_out_ ? Verdict::kRefuse : Verdict::kAskCluster;
}

Status ClientConsistency(LocalContext& ctx, commands::Args args, resp::Writer& reply) {
  if (args.size() == 2) {
    DescribeConsistency(ctx, reply);
    return Status::Ok();
  }
  std::optional<MaxStaleness> chosen;
  const bool local = EqualsIgnoreCase(args[2], "LOCAL");
  if (local && args.size() == 5 && EqualsIgnoreCase(args[3], "MAXSTALENESS")) {
    int64_t ms = 0;
    if (!ParseInt64(args[4], &ms) || ms < 0 || ms > kMaxStalenessBoundMs) {
      return commands::errors::Custom("ERR MAXSTALENESS must be from 0 to " +
                                      std::to_string(kMaxStalenessBoundMs) + " milliseconds");
    }
    chosen = static_cast<MaxStaleness>(ms);
  } else if (args.size() == 3 && (local || EqualsIgnoreCase(args[2], "LINEARIZABLE"))) {
    chosen = local ? kAnyStaleness : kLinearizable;
  } else if (args.size() != 3 || !EqualsIgnoreCase(args[2], "DEFAULT")) {
    return commands::errors::Custom(
        "ERR syntax error; CLIENT CONSISTENCY takes LINEARIZABLE, DEFAULT or LOCAL [MAXSTALENESS "
        "milliseconds]");
  }
  ctx.session().max_staleness = chosen;
  reply.Ok();
  return Status::Ok();
}

}  // namespace metastore::server
