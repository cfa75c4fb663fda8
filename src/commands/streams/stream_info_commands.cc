// XINFO: what a stream, its groups and their consumers are like.
#include <algorithm>
#include <optional>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/integers.h"
#include "commands/stream_arguments.h"
#include "commands/streams/stream_handlers.h"
#include "types/stream_producers.h"

namespace metastore::commands {
namespace {

using types::PendingEntry;
using types::Stream;
using types::StreamConsumer;
using types::StreamFields;
using types::StreamGroup;
using types::StreamId;

Result<Stream> FindStream(ReadContext& ctx, std::string_view key) {
  Result<Stream> stream = Stream::Find(ctx.view(), ctx.db(), key);
  if (stream.code() == Code::kNotFound) return Status(Code::kNoSuchKey);
  return stream;
}

// Pairs of a map.
void ReplyPair(std::string_view name, std::string_view text, resp::Writer& reply) {
  reply.Bulk(name);
  reply.Bulk(text);
}
void ReplyPair(std::string_view name, StreamId id, resp::Writer& reply) {
  reply.Bulk(name);
  ReplyId(id, reply);
}
void ReplyPair(std::string_view name, std::optional<int64_t> number, resp::Writer& reply) {
  reply.Bulk(name);
  number ? reply.Integer(*number) : reply.Null();
}

// Three pairs: how far the group has read.
void ReplyProgress(const Stream& stream, const StreamGroup& group, resp::Writer& reply) {
  std::optional<int64_t> entries_read;
  if (group.entries_read != types::kUnknownEntriesRead) entries_read = group.entries_read;
  ReplyPair("last-delivered-id", group.last_id, reply);
  ReplyPair("entries-read", entries_read, reply);
  ReplyPair("lag", stream.Lag(group), reply);
}

void ReplyFullConsumer(const Stream& stream, const StreamGroup& group,
                       const StreamConsumer& consumer, uint64_t count, resp::Writer& reply) {
  reply.Map(5);
  ReplyPair("name", consumer.name, reply);
  ReplyPair("seen-time", consumer.seen_ms, reply);
  ReplyPair("active-time", consumer.active_ms, reply);
  ReplyPair("pel-count", consumer.pending, reply);
  reply.Bulk("pending");
  const size_t position = reply.Position();
  uint64_t entries = 0;
  stream.ForEachPendingOf(group, consumer.number, types::kMinStreamId, types::kMaxStreamId,
                          [&](StreamId id, const PendingEntry& pending) {
                            reply.Array(3);
                            ReplyId(id, reply);
                            reply.Integer(pending.delivered_ms);
                            reply.Integer(static_cast<int64_t>(pending.deliveries));
                            return ++entries != count;
                          });
  reply.ArrayAt(position, entries);
}

void ReplyFullGroup(const Stream& stream, std::string_view name, const StreamGroup& group,
                    uint64_t count, resp::Writer& reply) {
  const bool current = stream.view().machine_version() >= engine::kCurrentRedis;
  reply.Map(current ? 8 : 7);
  ReplyPair("name", name, reply);
  ReplyProgress(stream, group, reply);
  ReplyPair("pel-count", group.pending, reply);
  if (current) ReplyPair("nacked-count", group.released, reply);
  reply.Bulk("pending");
  const size_t position = reply.Position();
  uint64_t entries = 0;
  StreamConsumer owner;
  stream.ForEachPending(group, types::kMinStreamId, types::kMaxStreamId,
                        [&](StreamId id, const PendingEntry& pending) {
                          if (owner.number != pending.consumer) {
                            owner = stream.GetConsumer(group, pending.consumer);
                          }
                          reply.Array(4);
                          ReplyId(id, reply);
                          reply.Bulk(owner.name);
                          reply.Integer(pending.delivered_ms);
                          reply.Integer(static_cast<int64_t>(pending.deliveries));
                          return ++entries != count;
                        });
  reply.ArrayAt(position, entries);
  reply.Bulk("consumers");
  reply.Array(group.consumers);
  stream.ForEachConsumer(group, [&](const StreamConsumer& consumer) {
    ReplyFullConsumer(stream, group, consumer, count, reply);
    return true;
  });
}

// Two pairs: of FULL, which shows `count` of everything (0: all).
void ReplyFull(const Stream& stream, uint64_t count, resp::Writer& reply) {
  reply.Bulk("entries");
  ReplyEntries(stream, types::kMinStreamId, types::kMaxStreamId, count, reply);
  reply.Bulk("groups");
  reply.Array(stream.info().groups);
  stream.ForEachGroup([&](std::string_view name, const StreamGroup& group) {
    ReplyFullGroup(stream, name, group, count, reply);
    return true;
  });
}

// Three pairs.
void ReplySummary(const Stream& stream, resp::Writer& reply) {
  ReplyPair("groups", stream.info().groups, reply);
  const auto reply_entry = [&](StreamId id, StreamFields fields) {
    ReplyEntry(id, fields, reply);
    return false;
  };
  reply.Bulk("first-entry");
  if (stream.size() == 0) reply.Null();
  stream.ForEach(types::kMinStreamId, types::kMaxStreamId, reply_entry);
  reply.Bulk("last-entry");
  if (stream.size() == 0) reply.Null();
  stream.ForEachReverse(types::kMinStreamId, types::kMaxStreamId, reply_entry);
}

constexpr size_t kProducerPairs = 6;

void ReplyProducers(const Stream& stream, resp::Writer& reply) {
  const types::Producers producers(stream);
  uint64_t tracked_producers = 0, tracked_messages = 0;
  producers.ForEach([&](std::string_view, uint64_t messages) {
    ++tracked_producers;
    tracked_messages += messages;
  });
  ReplyPair("idmp-duration", producers.settings().duration_s, reply);
  ReplyPair("idmp-maxsize", producers.settings().max_size, reply);
  ReplyPair("pids-tracked", tracked_producers, reply);
  ReplyPair("iids-tracked", tracked_messages, reply);
  ReplyPair("iids-added", producers.settings().added, reply);
  ReplyPair("iids-duplicates", producers.settings().duplicates, reply);
}

// FULL [COUNT count]
Result<uint64_t> ParseFullCount(Args args) {
  constexpr uint64_t kDefaultCount = 10;
  const Args options = args.subspan(3);
  if ((options.size() != 1 && options.size() != 3) || !EqualsIgnoreCase(options[0], "FULL") ||
      (options.size() == 3 && !EqualsIgnoreCase(options[1], "COUNT"))) {
    return errors::BadSubcommand("XINFO", args[1]);
  }
  if (options.size() == 1) return kDefaultCount;
  Result<int64_t> count = ParseInteger(options[2]);
  if (!count.ok()) return count.status();
  return *count < 0 ? kDefaultCount : static_cast<uint64_t>(*count);
}

}  // namespace

Status XInfoStream(ReadContext& ctx, Args args, resp::Writer& reply) {
  // What a radix tree of Redis's would hold: a node for each hundred entries.
  constexpr uint64_t kEntriesPerTreeKey = 100;
  Result<Stream> stream = FindStream(ctx, args[2]);
  if (!stream.ok()) return stream.status();
  const bool full = args.size() > 3;
  Result<uint64_t> count = full ? ParseFullCount(args) : 0;
  if (!count.ok()) return count.status();
  const types::StreamHeader& info = stream->info();
  const uint64_t tree_keys = (stream->size() + kEntriesPerTreeKey - 1) / kEntriesPerTreeKey;
  const bool current = ctx.Has(engine::kCurrentRedis);
  reply.Map((full ? 9 : 10) + (current ? kProducerPairs : 0));
  ReplyPair("length", stream->size(), reply);
  ReplyPair("radix-tree-keys", tree_keys, reply);
  ReplyPair("radix-tree-nodes", tree_keys + 1, reply);
  ReplyPair("last-generated-id", info.last_id, reply);
  ReplyPair("max-deleted-entry-id", info.max_deleted_id, reply);
  ReplyPair("entries-added", info.entries_added, reply);
  ReplyPair("recorded-first-entry-id", info.first_id, reply);
  if (current) ReplyProducers(*stream, reply);
  full ? ReplyFull(*stream, *count, reply) : ReplySummary(*stream, reply);
  return Status::Ok();
}

Status XInfoGroups(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<Stream> stream = FindStream(ctx, args[2]);
  if (!stream.ok()) return stream.status();
  reply.Array(stream->info().groups);
  stream->ForEachGroup([&](std::string_view name, const StreamGroup& group) {
    reply.Map(6);
    ReplyPair("name", name, reply);
    ReplyPair("consumers", group.consumers, reply);
    ReplyPair("pending", group.pending, reply);
    ReplyProgress(*stream, group, reply);
    return true;
  });
  return Status::Ok();
}

Status XInfoConsumers(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<Stream> stream = FindStream(ctx, args[2]);
  if (!stream.ok()) return stream.status();
  const std::optional<StreamGroup> group = stream->FindGroup(args[3]);
  if (!group) return NoSuchGroupOfKey(args[2], args[3]);
  const auto time_since = [&](int64_t ms) { return std::max<int64_t>(ctx.wall_ms() - ms, 0); };
  reply.Array(group->consumers);
  stream->ForEachConsumer(*group, [&](const StreamConsumer& consumer) {
    const bool active = consumer.active_ms != types::kNeverActive;
    reply.Map(4);
    ReplyPair("name", consumer.name, reply);
    ReplyPair("pending", consumer.pending, reply);
    ReplyPair("idle", time_since(consumer.seen_ms), reply);
    ReplyPair("inactive", active ? time_since(consumer.active_ms) : -1, reply);
    return true;
  });
  return Status::Ok();
}

}  // namespace metastore::commands
