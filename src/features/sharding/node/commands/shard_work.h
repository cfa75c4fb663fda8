// Lets a local command do work that waits for the log or for other shards.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "commands/core/errors.h"
#include "features/sharding/node/service.h"
#include "resp/refusal.h"
#include "server/dispatch/local_context.h"

namespace metastore::sharding {

// It writes the reply only if it succeeds. Its errors are those of Port.
using ShardWork = std::function<Status(Port&, resp::Writer&)>;

inline std::string ShardErrorLine(const Status& status) {
  if (status.code() == Code::kReply) return "ERR " + status.message();
  using enum resp::Cause;
  return resp::Refusal{status.code() == Code::kBusy ? kTryAgain : kUnknownOutcome, status.message()}
      .Line();
}

// The client's later commands wait for the reply.
inline Status RunShardWork(server::LocalContext& ctx, ShardWork work) {
  Service* const service = ctx.server().Find<Service>();
  if (service == nullptr) return commands::errors::Custom("ERR this node cannot reach shards");
  auto encoded = [work = std::move(work), protocol = int{ctx.session().protocol}](Port& port) {
    std::string reply;
    resp::Writer writer(&reply, protocol);
    if (const Status status = work(port, writer); !status.ok()) {
      writer.Error(ShardErrorLine(status));
    }
    return reply;
  };
  ctx.AnswerBeforeNext([service, encoded](replica::Replica&, replica::Lane lane, uint64_t ticket) {
    service->Run(encoded, lane, ticket);
  });
  return Status::Ok();
}

}  // namespace metastore::sharding
