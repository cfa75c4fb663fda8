// PUBLISH and SPUBLISH. A message is a write command: its place in the log is its order for the
// subscribers of every node. replica/README.md explains how it avoids the wait for a sync.
#include "commands/core/command_spec.h"
#include "commands/core/glob_meter.h"
#include "commands/core/published_messages.h"
#include "engine/core/subscriber_counts.h"

namespace metastore::commands {
namespace {

// A script can act on the count, so in the log it gets the one that the log records.
int64_t CountReceivers(WriteContext& ctx, bool shard, std::string_view channel) {
  if (!ctx.in_script()) return ctx.Receivers(shard, channel);
  if (!ctx.txn().in_apply()) return ctx.events().Receivers(shard, channel);
  const engine::SubscriberCounts* subscribers = ctx.events().subscribers();
  if (subscribers == nullptr || !ctx.Has(engine::kCurrentRedis)) return 0;
  const GlobMeter meter(&ctx.txn());
  return subscribers->Receivers(shard, channel);
}

Status Publish(WriteContext& ctx, Args args, resp::Writer& reply) {
  ctx.events().Publish(args[1], args[2]);
  NotePublished(ctx.txn(), args[1], args[2]);
  reply.Integer(CountReceivers(ctx, false, args[1]));
  return Status::Ok();
}

Status SPublish(WriteContext& ctx, Args args, resp::Writer& reply) {
  ctx.events().PublishToShard(args[1], args[2]);
  reply.Integer(CountReceivers(ctx, true, args[1]));
  return Status::Ok();
}

constexpr CommandSpec Row(Signature signature, WriteHandler handler, std::string_view since,
                          std::string_view summary) {
  CommandSpec spec{signature};
  spec.arity = 3;
  spec.flags = kPubsub | kLoading | kStale | kFast;
  spec.handler = handler;
  spec.group = "pubsub";
  spec.since = since;
  spec.complexity = "O(N+M) in the subscribers of all nodes and the patterns of each.";
  spec.summary = summary;
  return spec;
}

constexpr CommandSpec ShardRow() {
  CommandSpec spec = Row("spublish shardchannel message", SPublish, "7.0.0",
                         "Delivers a message to a shard channel's subscribers on all nodes.")
                         .Sends(StandbyForm::kMessage);
  spec.keys = {1, 1, 1};
  spec.key_specs[0] = {{1, 1, 1}, KeyAccess::kNone, kKeyNotKey};
  return spec;
}

constexpr CommandSpec kTable[] = {Row("publish channel message", Publish, "2.0.0",
                                      "Delivers a message to a channel's subscribers on all nodes.")
                                      .With(Trait::kNamesChannels)
                                      .Sends(StandbyForm::kMessage),
                                  ShardRow().With(Trait::kNamesChannels)};

}  // namespace

std::span<const CommandSpec> PublishCommands() { return kTable; }

}  // namespace metastore::commands
