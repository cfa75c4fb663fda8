// WAIT and WAITAOF.
#include "base/parse.h"
#include "commands/blocking.h"
#include "commands/core/errors.h"
#include "commands/script_locals.h"
#include "server/dispatch/local_context.h"
#include "server/dispatch/local_spec.h"
#include "server/session/copies.h"

namespace metastore::server {
namespace {

using namespace commands;  // NOLINT: the names of flags and categories fill the table
using errors::Custom;
using resp::Writer;

Status Start(LocalContext& ctx, CopiesWait wait, Writer& reply) {
  if (!ctx.in_transaction()) {
    ctx.WaitForCopies(wait);
    return Status::Ok();
  }
  const replica::ReplicaInfo info = ctx.replica().Info();
  wait.index = info.applied_index + info.unapplied_messages;
  wait.WriteReply(info, reply);
  return Status::Ok();
}

Status Wait(LocalContext& ctx, Args args, Writer& reply) {
  CopiesWait wait;
  if (!ParseInt64(args[1], &wait.copies)) return Status(Code::kNotInteger);
  RETURN_IF_ERROR(ParseTimeoutMs(args[2], &wait.timeout_ms));
  return Start(ctx, wait, reply);
}

// This node's log is synced as far as it is acknowledged, whatever `numlocal` asks for.
Status WaitAof(LocalContext& ctx, Args args, Writer& reply) {
  CopiesWait wait;
  wait.aof = true;
  int64_t local;
  if (!ParseInt64(args[1], &local)) return Status(Code::kNotInteger);
  if (local < 0 || local > 1) {
    return Custom("ERR value is out of range, value must between 0 and 1");
  }
  if (!ParseInt64(args[2], &wait.copies) || wait.copies < 0) {
    return Custom("ERR value is out of range, must be positive");
  }
  RETURN_IF_ERROR(ParseTimeoutMs(args[3], &wait.timeout_ms));
  return Start(ctx, wait, reply);
}

constexpr CommandSpec kTable[] = {
    LocalSpec("wait numreplicas timeout:integer", 3, 0, kAclConnection | kAclBlocking, Wait,
              "generic", "3.0.0", "O(1)",
              "Waits until a number of other nodes hold the client's acknowledged writes.")
        .With(commands::Trait::kAwaitsReplicas)
        .InScripts(ScriptWait, engine::kCurrentRedis)
        .Tips("request_policy:all_shards response_policy:agg_min"),
    LocalSpec("waitaof numlocal numreplicas timeout:integer", 4, kNoscript,
              kAclConnection | kAclBlocking, WaitAof, "generic", "7.2.0", "O(1)",
              "Waits until a number of other nodes have synced the client's writes to disk.")
        .With(commands::Trait::kAwaitsReplicas)
        .Tips("request_policy:all_shards response_policy:agg_min"),
};

}  // namespace

std::span<const commands::CommandSpec> CopiesCommands() { return kTable; }

}  // namespace metastore::server
