// Reading entries of streams: XRANGE and XREVRANGE, XREAD, and XREADGROUP, which gives them to a
// consumer of a group.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/blocking.h"
#include "commands/core/errors.h"
#include "commands/core/integers.h"
#include "commands/stream_arguments.h"
#include "commands/streams/claim_times.h"
#include "commands/streams/stream_handlers.h"
#include "types/stream_claims.h"

namespace metastore::commands {
namespace {

using types::PendingEntry;
using types::Stream;
using types::StreamFields;
using types::StreamId;
using types::WritableGroup;
using types::WritableStream;

// XREAD's and XREADGROUP's.
struct ReadOptions {
  uint64_t count = 0;  // 0: all
  bool no_ack = false;
  std::optional<int64_t> min_idle_ms;  // CLAIM
  std::optional<std::string_view> group;
  std::string_view consumer;
  Args keys, ids;

  uint64_t limit() const { return count == 0 ? UINT64_MAX : count; }
};

// When it is over is the server's matter.
Status CheckBlock(std::string_view timeout) {
  int64_t ms;
  if (!ParseInt64(timeout, &ms)) {
    return errors::Custom("ERR timeout is not an integer or out of range");
  }
  if (ms < 0) return errors::Custom("ERR timeout is negative");
  if (ms > kMaxTimeoutMs) return errors::Custom("ERR timeout is out of range");
  return Status::Ok();
}

Status OnlyForGroups(std::string_view option) {
  return errors::Custom("ERR The " + std::string(option) +
                        " option is only supported by XREADGROUP. You called XREAD instead.");
}

Status ParseMinIdle(std::string_view text, int64_t* ms) {
  if (!ParseInt64(text, ms)) {
    return errors::Custom("ERR min-idle-time is not an integer or out of range");
  }
  return *ms < 0 ? errors::Custom("ERR min-idle-time must be a positive integer") : Status::Ok();
}

Status Unbalanced(std::string_view command, std::string_view ids) {
  return errors::Custom("ERR Unbalanced '" + std::string(command) +
                        "' list of streams: for each stream key " + std::string(ids) +
                        " must be specified.");
}

// `current`: the state machine has the commands of Redis 8.
Result<ReadOptions> ParseRead(bool current, Args args, bool with_group) {
  ReadOptions options;
  for (size_t i = 1; i < args.size() && options.keys.empty(); ++i) {
    const size_t more = args.size() - 1 - i;
    if (EqualsIgnoreCase(args[i], "BLOCK") && more > 0) {
      RETURN_IF_ERROR(CheckBlock(args[++i]));
    } else if (EqualsIgnoreCase(args[i], "COUNT") && more > 0) {
      Result<uint64_t> count = ParseCount(args[++i]);
      if (!count.ok()) return count.status();
      options.count = *count;
    } else if (EqualsIgnoreCase(args[i], "STREAMS") && more > 0) {
      if (more % 2 != 0) {
        if (with_group) return Unbalanced("xreadgroup", "an ID or '>'");
        return Unbalanced("xread", current ? "an ID, '+', or '$'" : "an ID or '$'");
      }
      options.keys = args.subspan(i + 1, more / 2);
      options.ids = args.subspan(i + 1 + more / 2);
    } else if (EqualsIgnoreCase(args[i], "GROUP") && more >= 2) {
      if (!with_group) return OnlyForGroups("GROUP");
      options.group = args[++i];
      options.consumer = args[++i];
    } else if (EqualsIgnoreCase(args[i], "NOACK")) {
      if (!with_group) return OnlyForGroups("NOACK");
      options.no_ack = true;
    } else if (current && EqualsIgnoreCase(args[i], "CLAIM") && more > 0) {
      if (!with_group) return OnlyForGroups("CLAIM");
      RETURN_IF_ERROR(ParseMinIdle(args[++i], &options.min_idle_ms.emplace()));
    } else {
      return Status(Code::kSyntax);
    }
  }
  if (options.keys.empty()) return Status(Code::kSyntax);
  if (with_group && !options.group) {
    return errors::Custom("ERR Missing GROUP option for XREADGROUP");
  }
  return options;
}

// RESP2: pairs of a stream's name and its entries; RESP3: a map. Where their number is known before
// they are written.
void BeginStreams(size_t streams, resp::Writer& reply) {
  if (streams == 0) {
    reply.NullArray();
  } else if (reply.protocol() == 2) {
    reply.Array(streams);
  } else {
    reply.Map(streams);
  }
}

// Where it is known behind them.
void FinishStreams(size_t position, size_t streams, resp::Writer& reply) {
  if (streams == 0) {
    reply.NullArray();
  } else if (reply.protocol() == 2) {
    reply.ArrayAt(position, streams);
  } else {
    reply.MapAt(position, streams);
  }
}

// Its entries follow.
void BeginStream(std::string_view key, resp::Writer& reply) {
  if (reply.protocol() == 2) reply.Array(2);
  reply.Bulk(key);
}

// Behind which id XREAD reads. The stream is null where there is none.
Result<StreamId> ParseAfter(std::string_view text, const Stream* stream) {
  if (text == "$") return stream != nullptr ? stream->info().last_id : StreamId();
  if (text == "+") {
    // The last entry, whatever its id.
    StreamId id = stream != nullptr ? stream->LastEntry() : StreamId();
    id.Decrement();
    return id;
  }
  if (text == ">") {
    return errors::Custom(
        "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> "
        "<consumer> option.");
  }
  return ParseStreamId(text);
}

// XREADGROUP's ">": what the group has not read. Else the consumer reads what it has been given
// behind an id, and not acknowledged.
constexpr StreamId kNew = types::kMaxStreamId;

Result<StreamId> ParseAfterInGroup(const WriteContext& ctx, std::string_view text) {
  if (text == "$" || (text == "+" && ctx.Has(engine::kCurrentRedis))) {
    const std::string id = "The " + std::string(text) + " ID";
    return errors::Custom(
        "ERR " + id +
        " is meaningless in the context of XREADGROUP: you want to read the history of this "
        "consumer by specifying a proper ID, or use the > ID to get new messages. " +
        id + " would just return an empty result set.");
  }
  return text == ">" ? kNew : ParseStreamId(text);
}

void ReadHistory(WritableStream& stream, WritableGroup& group, uint64_t consumer, StreamId after,
                 uint64_t count, int64_t now_ms, resp::Writer& reply) {
  after.Increment();
  std::vector<std::pair<StreamId, PendingEntry>> history;
  stream.ForEachPendingOf(group.state(), consumer, after, types::kMaxStreamId,
                          [&](StreamId id, const PendingEntry& pending) {
                            MemoryBudget::HoldElement(0);
                            history.emplace_back(id, pending);
                            return history.size() != count &&
                                   !IsPageFull(stream.view(), history.size(), 0);
                          });
  const size_t position = reply.Position();
  size_t replied = 0;
  for (const auto& [id, pending] : history) {
    if (IsPageFull(stream.view(), replied, reply.out()->size() - position)) break;
    ++replied;
    const bool there = stream.Get(id, [&, id = id](StreamId, StreamFields fields) {
      ReplyEntry(id, fields, reply);
      return true;
    });
    if (there) {
      group.PutPending(id, pending,
                       {consumer, now_ms, NextDeliveries(stream.view(), pending.deliveries)});
    } else {
      reply.Array(2);
      ReplyId(id, reply);
      reply.NullArray();
    }
  }
  reply.ArrayAt(position, replied);
}

void Claim(WritableStream& stream, WritableGroup& group, uint64_t consumer,
           const types::PendingEntries& claimable, int64_t now_ms, resp::Writer& reply) {
  for (const auto& [id, pending] : claimable) {
    stream.Get(id, [&, &old = pending](StreamId found, StreamFields fields) {
      ReplyEntry(found, fields, now_ms - std::max<int64_t>(old.delivered_ms, 0), old.deliveries,
                 reply);
      return true;
    });
    group.PutPending(id, pending,
                     {consumer, now_ms, NextDeliveries(stream.view(), pending.deliveries)});
    group.consumer(consumer).active_ms = now_ms;
  }
}

// The claimable entries come first, and count towards COUNT.
void ReadNew(WritableStream& stream, WritableGroup& group, uint64_t consumer,
             const ReadOptions& options, const types::PendingEntries& claimable, int64_t now_ms,
             resp::Writer& reply) {
  const size_t position = reply.Position();
  Claim(stream, group, consumer, claimable, now_ms, reply);
  const uint64_t count = options.limit() - claimable.size();
  std::vector<StreamId> ids;
  if (StreamId after = group.state().last_id; count > 0 && after.Increment()) {
    stream.ForEach(after, types::kMaxStreamId, [&](StreamId id, StreamFields fields) {
      options.min_idle_ms ? ReplyEntry(id, fields, 0, 0, reply) : ReplyEntry(id, fields, reply);
      ids.push_back(id);
      return ids.size() != count &&
             !IsPageFull(stream.view(), ids.size(), reply.out()->size() - position);
    });
  }
  reply.ArrayAt(position, claimable.size() + ids.size());
  if (!options.no_ack && !ids.empty()) group.consumer(consumer).active_ms = now_ms;
  for (StreamId id : ids) {
    group.Advance(id);
    // One that is pending already goes to this consumer: XGROUP SETID went back.
    if (!options.no_ack) group.PutPending(id, group.FindPending(id), {consumer, now_ms, 1});
  }
}

// False when there is nothing for the consumer in that stream, and no reply. Both must be there.
bool ReadInGroup(WriteContext& ctx, const ReadOptions& options, std::string_view key,
                 StreamId after, resp::Writer& reply) {
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), key);
  CHECK(stream.ok());
  std::optional<WritableGroup> group = WritableGroup::Open(*stream, *options.group);
  CHECK(group.has_value());
  // It is there from now on, whether there is something for it or not.
  const uint64_t consumer = TouchConsumer(ctx, key, *group, options.consumer);
  const uint64_t last_order = group->state().last_order;
  types::PendingEntries claimable;
  if (after == kNew && options.min_idle_ms) {
    claimable = types::FindClaimable(*stream, &*group, ctx.wall_ms() - *options.min_idle_ms,
                                     options.limit());
  }
  const bool has_reply =
      after != kNew || !claimable.empty() || stream->HasAfter(group->state().last_id);
  if (has_reply) BeginStream(key, reply);
  if (after != kNew) {
    ReadHistory(*stream, *group, consumer, after, options.count, ctx.wall_ms(), reply);
  } else if (has_reply) {
    ReadNew(*stream, *group, consumer, options, claimable, ctx.wall_ms(), reply);
  }
  const bool has_found = after == kNew ? has_reply : group->consumer(consumer).pending > 0;
  if (has_found || group->state().last_order != last_order) {
    group->Save();
  } else {
    SaveIdlePoll(ctx, *stream, *group, consumer);
  }
  return has_reply;
}

// Permissions were checked for the keys of FindStreamKeys, which does not parse beyond CLAIM and
// takes the first word STREAMS instead. That word could be the name of the group or the consumer.
Status CheckKeysWereFound(Args args, const ReadOptions& options) {
  const std::vector<KeyUse> found = FindStreamKeys(args, 4);
  if (!found.empty() && &args[static_cast<size_t>(found[0].position)] == options.keys.data()) {
    return Status::Ok();
  }
  return errors::Custom("ERR a group or consumer named STREAMS is ambiguous: put GROUP first");
}

}  // namespace

Status XRange(ReadContext& ctx, Args args, bool reverse, resp::Writer& reply) {
  Result<StreamId> first = ParseIntervalStart(args[reverse ? 3 : 2]);
  if (!first.ok()) return first.status();
  Result<StreamId> last = ParseIntervalEnd(args[reverse ? 2 : 3]);
  if (!last.ok()) return last.status();
  std::optional<uint64_t> count;
  for (size_t i = 4; i < args.size(); i += 2) {
    if (!EqualsIgnoreCase(args[i], "COUNT") || i + 1 == args.size()) return Status(Code::kSyntax);
    Result<uint64_t> given = ParseCount(args[i + 1]);
    if (!given.ok()) return given.status();
    count = *given;
  }
  Result<Stream> stream = Stream::Find(ctx.view(), ctx.db(), args[1]);
  if (stream.code() == Code::kNotFound) {
    reply.Array(0);
    return Status::Ok();
  }
  if (!stream.ok()) return stream.status();
  if (count == 0) {
    reply.NullArray();
    return Status::Ok();
  }
  ReplyEntries(*stream, *first, *last, count.value_or(0), reply, reverse);
  return Status::Ok();
}

Status XRead(ReadContext& ctx, Args args, resp::Writer& reply) {
  Result<ReadOptions> options =
      ParseRead(ctx.view().machine_version() >= engine::kCurrentRedis, args, false);
  if (!options.ok()) return options.status();
  std::vector<StreamId> after;
  size_t streams = 0;
  for (size_t i = 0; i < options->keys.size(); ++i) {
    Result<Stream> stream = Stream::Find(ctx.view(), ctx.db(), options->keys[i]);
    if (!stream.ok() && stream.code() != Code::kNotFound) return stream.status();
    Result<StreamId> id = ParseAfter(options->ids[i], stream.ok() ? &*stream : nullptr);
    if (!id.ok()) return id.status();
    after.push_back(*id);
    if (stream.ok() && stream->HasAfter(*id)) ++streams;
  }
  BeginStreams(streams, reply);
  for (size_t i = 0; i < options->keys.size(); ++i) {
    Result<Stream> stream = Stream::Find(ctx.view(), ctx.db(), options->keys[i]);
    if (!stream.ok() || !stream->HasAfter(after[i])) continue;
    BeginStream(options->keys[i], reply);
    after[i].Increment();
    ReplyEntries(*stream, after[i], types::kMaxStreamId, options->count, reply);
  }
  return Status::Ok();
}

Status XReadGroup(WriteContext& ctx, Args args, resp::Writer& reply) {
  // The reply has no cursor that would tell a script that entries are left.
  std::optional<MemoryBudget::WholePages> whole_pages;
  if (ctx.in_script()) whole_pages.emplace(true);
  Result<ReadOptions> options =
      ParseRead(ctx.txn().machine_version() >= engine::kCurrentRedis, args, true);
  if (!options.ok()) return options.status();
  if (options->min_idle_ms) RETURN_IF_ERROR(CheckKeysWereFound(args, *options));
  std::vector<StreamId> after;
  for (size_t i = 0; i < options->keys.size(); ++i) {
    const std::string_view key = options->keys[i];
    Result<Stream> stream = Stream::Find(ctx.txn(), ctx.db(), key);
    if (!stream.ok() && stream.code() != Code::kNotFound) return stream.status();
    if (!stream.ok() || !stream->FindGroup(*options->group)) {
      return NoSuchGroup(key, *options->group, " in XREADGROUP with GROUP option");
    }
    Result<StreamId> id = ParseAfterInGroup(ctx, options->ids[i]);
    if (!id.ok()) return id.status();
    after.push_back(*id);
  }
  const size_t position = reply.Position();
  size_t streams = 0;
  for (size_t i = 0; i < options->keys.size(); ++i) {
    streams += ReadInGroup(ctx, *options, options->keys[i], after[i], reply);
  }
  FinishStreams(position, streams, reply);
  return Status::Ok();
}

std::optional<ClaimOptions> FindClaimOptions(Args args) {
  const Result<ReadOptions> options = ParseRead(/*current=*/true, args, true);
  if (!options.ok() || !options->min_idle_ms) return std::nullopt;
  return ClaimOptions{*options->group, *options->min_idle_ms};
}

Claimable ReadClaimable(const engine::View& view, int db, std::string_view key,
                        const ClaimOptions& options, size_t limit) {
  const Result<Stream> stream = Stream::Find(view, db, key);
  if (!stream.ok()) return {};
  const std::optional<types::StreamGroup> group = stream->FindGroup(options.group);
  if (!group) return {};
  const std::optional<int64_t> earliest_ms = types::EarliestDeliveryMs(*stream, *group);
  if (!earliest_ms) return {};
  const int64_t idle_ms = std::max<int64_t>(0, view.wall_ms() - *earliest_ms);
  if (idle_ms < options.min_idle_ms) return {idle_ms};
  const int64_t latest_ms = view.wall_ms() - options.min_idle_ms;
  return {idle_ms, types::CountDeliveredBy(*stream, *group, latest_ms, limit)};
}

// Half of what stands behind the word STREAMS. Redis looks for the word where the specification
// says, and where one argument stands behind it asks the parser, which may see another one further
// in front and knows nothing of what is done with the keys. Here the parser is asked, too, where
// that finds a consumer who is called "streams": what is read decides who may read.
std::vector<KeyUse> FindStreamKeys(Args args, size_t search_from) {
  size_t streams = search_from;
  while (streams < args.size() && !EqualsIgnoreCase(args[streams], "STREAMS")) ++streams;
  if (streams >= args.size()) return {};
  const std::optional<size_t> option = FindReadOptionBeforeClaim(args, "STREAMS");
  const bool is_valid = option && (args.size() - *option) % 2 == 1;
  KeyUse use{0, KeyAccess::kRO, kKeyAccess};
  if (args.size() - streams == 2) {
    if (!is_valid) return {};
    use = {};
    streams = *option;
  } else if (is_valid) {
    streams = std::max(streams, *option);
  }
  std::vector<KeyUse> keys((args.size() - streams - 1) / 2, use);
  for (KeyUse& key : keys) key.position = static_cast<int>(++streams);
  return keys;
}

}  // namespace metastore::commands
