// SUBSCRIBE and its like, and PUBSUB. PUBLISH goes through the log: commands/publish_commands.cc.
#include <set>
#include <string>
#include <vector>

#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "commands/script_locals.h"
#include "machine/presence/status.h"
#include "server/dispatch/local_context.h"
#include "server/dispatch/local_spec.h"
#include "server/pubsub/pubsub.h"

namespace metastore::server {
namespace {

using namespace commands;  // NOLINT: the names of flags and categories fill the tables
using resp::Writer;

struct Words {
  std::string_view subscribe, unsubscribe;
};
Words WordsOf(ChannelKind kind) {
  switch (kind) {
    case ChannelKind::kPlain:
      return {"subscribe", "unsubscribe"};
    case ChannelKind::kPattern:
      return {"psubscribe", "punsubscribe"};
    case ChannelKind::kShard:
      return {"ssubscribe", "sunsubscribe"};
  }
  return {};
}

// What a client is told that it is subscribed to: shard channels are counted by themselves.
int64_t CountFor(const Session& session, ChannelKind kind) {
  if (kind == ChannelKind::kShard) return session.listening.shard_channels;
  return int64_t{session.listening.channels} + session.listening.patterns;
}

// Each channel is answered by a push of its own.
template <ChannelKind kKind>
Status Subscribe(LocalContext& ctx, Args args, Writer& reply) {
  // As in Redis, which takes the other two there for the sake of old programs.
  if (kKind == ChannelKind::kShard && ctx.in_transaction()) {
    return errors::Custom("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client");
  }
  // Only the Sentinel port lets such a client subscribe. All of Sentinel's events fit.
  constexpr uint64_t kMaxAnonymousBytes = 32 << 10;
  if (!ctx.session().login.authenticated &&
      ctx.session().usage.standing_bytes + ArgumentBytes(args) > kMaxAnonymousBytes) {
    return errors::Custom("ERR too many subscriptions for a client without a user; log in first");
  }
  for (std::string_view channel : args.subspan(1)) {
    ctx.pubsub().Subscribe(&ctx.session(), kKind, channel);
    reply.Push(3);
    reply.Bulk(WordsOf(kKind).subscribe);
    reply.Bulk(channel);
    reply.Integer(CountFor(ctx.session(), kKind));
  }
  return Status::Ok();
}

template <ChannelKind kKind>
Status Unsubscribe(LocalContext& ctx, Args args, Writer& reply) {
  const auto tell = [&](const std::string_view* channel) {
    reply.Push(3);
    reply.Bulk(WordsOf(kKind).unsubscribe);
    channel != nullptr ? reply.Bulk(*channel) : reply.Null();
    reply.Integer(CountFor(ctx.session(), kKind));
  };
  const std::vector<std::string> all = ctx.pubsub().ChannelsOf(&ctx.session(), kKind);
  std::vector<std::string_view> channels(args.begin() + 1, args.end());
  if (channels.empty()) channels.assign(all.begin(), all.end());
  for (std::string_view channel : channels) {
    ctx.pubsub().Unsubscribe(&ctx.session(), kKind, channel);
    tell(&channel);
  }
  if (channels.empty()) tell(nullptr);
  return Status::Ok();
}

// --- PUBSUB --------------------------------------------------------------------------------------

// Null in cluster mode, where clients ask every node and add up the answers.
const replica::PresenceStatus* OtherNodes(LocalContext& ctx) {
  return ctx.server().settings()->cluster_enabled ? nullptr : ctx.replica().presence();
}

std::set<std::string> SubscribedNames(LocalContext& ctx, ChannelKind kind,
                                      std::string_view pattern) {
  std::set<std::string> names;
  if (const replica::PresenceStatus* others = OtherNodes(ctx)) {
    names = others->subscribers().Names(kind, pattern, others->node());
  }
  for (std::string& name : ctx.server().subscriptions().Names(kind, pattern)) {
    names.insert(std::move(name));
  }
  return names;
}

template <ChannelKind kKind>
Status ListChannels(LocalContext& ctx, Args args, Writer& reply) {
  if (args.size() > 3) return errors::BadSubcommand("PUBSUB", args[1]);
  const std::set<std::string> names = SubscribedNames(ctx, kKind, args.size() == 3 ? args[2] : "");
  WriteStrings(names, reply);
  return Status::Ok();
}

template <ChannelKind kKind>
Status CountSubscribers(LocalContext& ctx, Args args, Writer& reply) {
  const replica::PresenceStatus* others = OtherNodes(ctx);
  reply.Array(2 * (args.size() - 2));
  for (std::string_view channel : args.subspan(2)) {
    reply.Bulk(channel);
    int64_t clients = ctx.server().subscriptions().Subscribers(kKind, channel);
    if (others != nullptr)
      clients += others->subscribers().Subscribers(kKind, channel, others->node());
    reply.Integer(clients);
  }
  return Status::Ok();
}

Status PubsubNumPat(LocalContext& ctx, Args, Writer& reply) {
  reply.Integer(static_cast<int64_t>(SubscribedNames(ctx, ChannelKind::kPattern, "").size()));
  return Status::Ok();
}
constexpr std::string_view kGroup = "pubsub";
constexpr uint32_t kSubscribe = kPubsub | kNoscript | kAnyTime;
constexpr uint32_t kLook = kPubsub | kAnyTime;

constexpr CommandSpec Row(Signature signature, int arity, LocalHandler handler,
                          std::string_view since, std::string_view summary) {
  return LocalSpec(signature, arity, kSubscribe, 0, handler, kGroup, since,
                   "O(N log(C)) in the N names given and all C of the node.", summary)
      .With(Trait::kWhileSubscribed, Trait::kSteersListeners);
}

constexpr CommandSpec ShardRow(Signature signature, int arity, LocalHandler handler,
                               std::string_view since, std::string_view summary) {
  CommandSpec spec = Row(signature, arity, handler, since, summary);
  spec.keys = {1, -1, 1};
  spec.key_specs[0] = {{1, -1, 1}, KeyAccess::kNone, kKeyNotKey};
  return spec;
}

constexpr CommandSpec kPubsubTable[] = {
    LocalSpec("channels [pattern]", -2, kLook, 0, ListChannels<ChannelKind::kPlain>, kGroup,
              "2.8.0", "O(N) in the channels.", "Lists channels that have subscribers.")
        .InScripts(ScriptChannels, engine::kCurrentRedis),
    HelpSpec(kGroup, "6.2.0"),
    LocalSpec("numpat", 2, kLook, 0, PubsubNumPat, kGroup, "2.8.0", "O(N) in the patterns.",
              "Counts the patterns that have subscribers.")
        .InScripts(ScriptNumPat, engine::kCurrentRedis),
    LocalSpec("numsub [channel...]", -2, kLook, 0, CountSubscribers<ChannelKind::kPlain>, kGroup,
              "2.8.0", "O(N log(C)) in the N names given and all C of the node.",
              "Counts each given channel's subscribers, not including those of patterns.")
        .InScripts(ScriptNumSub, engine::kCurrentRedis),
    LocalSpec("shardchannels [pattern]", -2, kLook, 0, ListChannels<ChannelKind::kShard>, kGroup,
              "7.0.0", "O(N) in the channels.", "Lists shard channels that have subscribers.")
        .InScripts(ScriptShardChannels, engine::kCurrentRedis),
    LocalSpec("shardnumsub [shardchannel...]", -2, kLook, 0, CountSubscribers<ChannelKind::kShard>,
              kGroup, "7.0.0", "O(N log(C)) in the N names given and all C of the node.",
              "Counts each given shard channel's subscribers.")
        .InScripts(ScriptShardNumSub, engine::kCurrentRedis),
};

constexpr CommandSpec kTable[] = {
    Row("subscribe channel...", -2, Subscribe<ChannelKind::kPlain>, "2.0.0",
        "Subscribes to the given channels.")
        .With(Trait::kNamesChannels, Trait::kLookup),
    Row("unsubscribe [channel...]", -1, Unsubscribe<ChannelKind::kPlain>, "2.0.0",
        "Unsubscribes from the given channels, or from all.")
        .With(Trait::kLookup),
    Row("psubscribe pattern...", -2, Subscribe<ChannelKind::kPattern>, "2.0.0",
        "Subscribes to all channels that match the given glob patterns.")
        .With(Trait::kNamesPatterns, Trait::kLookup),
    Row("punsubscribe [pattern...]", -1, Unsubscribe<ChannelKind::kPattern>, "2.0.0",
        "Unsubscribes from the given patterns, or from all.")
        .With(Trait::kLookup),
    ShardRow("ssubscribe shardchannel...", -2, Subscribe<ChannelKind::kShard>, "7.0.0",
             "Subscribes to the given shard channels.")
        .With(Trait::kNamesChannels),
    ShardRow("sunsubscribe [shardchannel...]", -1, Unsubscribe<ChannelKind::kShard>, "7.0.0",
             "Unsubscribes from the given shard channels, or from all."),
    ContainerSpec("pubsub", kGroup, "2.8.0", "Shows what clients are subscribed to.", kPubsubTable),
};

}  // namespace

std::span<const CommandSpec> PubSubCommands() { return kTable; }

}  // namespace metastore::server
