// Pending entries, which a consumer has been given and nobody has acknowledged yet: XACK, XPENDING,
// XNACK, XCLAIM and XAUTOCLAIM.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/integers.h"
#include "commands/stream_arguments.h"
#include "commands/streams/claim_times.h"
#include "commands/streams/stream_handlers.h"

namespace metastore::commands {
namespace {

using types::PendingEntry;
using types::Stream;
using types::StreamConsumer;
using types::StreamGroup;
using types::StreamId;
using types::WritableGroup;
using types::WritableStream;

// May be negative where the clock went back or a client set the time of delivery.
int64_t ElapsedTime(int64_t now_ms, int64_t then_ms) {
  return static_cast<int64_t>(static_cast<uint64_t>(now_ms) - static_cast<uint64_t>(then_ms));
}

bool HasBeenIdle(const PendingEntry& pending, int64_t min_idle_ms, int64_t now_ms) {
  if (pending.consumer == types::kNoConsumer) return true;
  return min_idle_ms == 0 || ElapsedTime(now_ms, pending.delivered_ms) >= min_idle_ms;
}

Result<int64_t> ParseOr(std::string_view text, std::string_view error) {
  int64_t value;
  if (!ParseInt64(text, &value)) return errors::Custom(error);
  return value;
}

// XPENDING's: [IDLE min-idle-time] start end count [consumer]
struct PendingOptions {
  int64_t min_idle_ms = 0;
  StreamId first, last;
  uint64_t count = 0;
  std::optional<std::string_view> consumer;
};

Result<PendingOptions> ParsePending(Args args) {
  PendingOptions options;
  Args range = args.subspan(3);
  if (EqualsIgnoreCase(range[0], "IDLE")) {
    Result<int64_t> min_idle = ParseInteger(range[1]);
    if (!min_idle.ok()) return min_idle.status();
    if (args.size() < 8) return Status(Code::kSyntax);
    options.min_idle_ms = *min_idle;
    range = range.subspan(2);
  }
  Result<uint64_t> count = ParseCount(range[2]);
  if (!count.ok()) return count.status();
  Result<StreamId> first = ParseIntervalStart(range[0]);
  if (!first.ok()) return first.status();
  Result<StreamId> last = ParseIntervalEnd(range[1]);
  if (!last.ok()) return last.status();
  options.first = *first;
  options.last = *last;
  options.count = *count;
  if (range.size() > 3) options.consumer = range[3];
  return options;
}

void ReplyPending(const Stream& stream, const StreamGroup& group, const PendingOptions& options,
                  int64_t now_ms, resp::Writer& reply) {
  std::optional<StreamConsumer> only;
  if (options.consumer) {
    only = stream.FindConsumer(group, *options.consumer);
    if (!only) return reply.Array(0);
  }
  const size_t position = reply.Position();
  uint64_t entries = 0;
  // Neighbours are often the same consumer's.
  StreamConsumer owner = only.value_or(StreamConsumer{});
  const auto visit = [&](StreamId id, const PendingEntry& pending) {
    if (entries == options.count) return false;
    if (!HasBeenIdle(pending, options.min_idle_ms, now_ms)) return true;
    if (owner.number != pending.consumer) owner = stream.GetConsumer(group, pending.consumer);
    reply.Array(4);
    ReplyId(id, reply);
    reply.Bulk(owner.name);
    const int64_t idle_ms = std::max<int64_t>(ElapsedTime(now_ms, pending.delivered_ms), 0);
    reply.Integer(pending.consumer == types::kNoConsumer ? -1 : idle_ms);
    reply.Integer(static_cast<int64_t>(pending.deliveries));
    ++entries;
    return true;
  };
  if (only) {
    stream.ForEachPendingOf(group, only->number, options.first, options.last, visit);
  } else {
    stream.ForEachPending(group, options.first, options.last, visit);
  }
  reply.ArrayAt(position, entries);
}

// How many entries are pending, the first and the last one, and how many are whose.
void ReplySummary(const Stream& stream, const StreamGroup& group, resp::Writer& reply) {
  reply.Array(4);
  reply.Integer(static_cast<int64_t>(group.pending));
  if (group.pending == 0) {
    reply.Null();
    reply.Null();
    reply.NullArray();
    return;
  }
  stream.ForEachPending(group, types::kMinStreamId, types::kMaxStreamId,
                        [&](StreamId id, const PendingEntry&) {
                          ReplyId(id, reply);
                          return false;
                        });
  ReplyId(stream.LastPending(group), reply);
  const size_t position = reply.Position();
  size_t consumers = 0;
  stream.ForEachConsumer(group, [&](const StreamConsumer& consumer) {
    if (consumer.pending == 0) return true;
    reply.Array(2);
    reply.Bulk(consumer.name);
    reply.BulkInteger(static_cast<int64_t>(consumer.pending));
    ++consumers;
    return true;
  });
  reply.ArrayAt(position, consumers);
}

// XCLAIM's: everything behind the consumer.
struct XClaimOptions {
  std::vector<StreamId> ids;
  int64_t min_idle_ms = 0;
  int64_t delivered_ms = 0;
  std::optional<int64_t> retry_count;
  StreamId last_id;
  bool force = false;
  bool just_id = false;
};

Result<XClaimOptions> ParseClaim(Args args, int64_t now_ms) {
  XClaimOptions options;
  Result<int64_t> min_idle = ParseOr(args[4], "ERR Invalid min-idle-time argument for XCLAIM");
  if (!min_idle.ok()) return min_idle.status();
  options.min_idle_ms = std::max<int64_t>(*min_idle, 0);
  size_t i = 5;
  for (; i < args.size(); ++i) {
    Result<StreamId> id = ParseStreamId(args[i]);
    if (!id.ok()) break;
    options.ids.push_back(*id);
  }
  // -1 is also what Redis takes for not given.
  int64_t delivered_ms = -1;
  for (; i < args.size(); ++i) {
    const bool more = i + 1 < args.size();
    if (EqualsIgnoreCase(args[i], "FORCE")) {
      options.force = true;
    } else if (EqualsIgnoreCase(args[i], "JUSTID")) {
      options.just_id = true;
    } else if (EqualsIgnoreCase(args[i], "IDLE") && more) {
      Result<int64_t> idle = ParseOr(args[++i], "ERR Invalid IDLE option argument for XCLAIM");
      if (!idle.ok()) return idle.status();
      delivered_ms = ElapsedTime(now_ms, *idle);
    } else if (EqualsIgnoreCase(args[i], "TIME") && more) {
      Result<int64_t> time = ParseOr(args[++i], "ERR Invalid TIME option argument for XCLAIM");
      if (!time.ok()) return time.status();
      delivered_ms = *time;
    } else if (EqualsIgnoreCase(args[i], "RETRYCOUNT") && more) {
      Result<int64_t> count =
          ParseOr(args[++i], "ERR Invalid RETRYCOUNT option argument for XCLAIM");
      if (!count.ok()) return count.status();
      options.retry_count.reset();
      if (*count >= 0) options.retry_count = *count;
    } else if (EqualsIgnoreCase(args[i], "LASTID") && more) {
      Result<StreamId> last = ParseStreamId(args[++i]);
      if (!last.ok()) return last.status();
      options.last_id = *last;
    } else {
      return errors::Custom("ERR Unrecognized XCLAIM option '" + std::string(args[i]) + "'");
    }
  }
  // A client's clock may be ahead of ours: that is no error.
  const bool sane = delivered_ms >= 0 && delivered_ms <= now_ms;
  options.delivered_ms = sane ? delivered_ms : now_ms;
  return options;
}

// XAUTOCLAIM's.
struct AutoClaimOptions {
  int64_t min_idle_ms = 0;
  StreamId start;
  int64_t count = 100;
  bool just_id = false;
};

Result<AutoClaimOptions> ParseAutoClaim(Args args) {
  constexpr int64_t kMostCount = INT64_MAX / 16;
  AutoClaimOptions options;
  Result<int64_t> min_idle = ParseOr(args[4], "ERR Invalid min-idle-time argument for XAUTOCLAIM");
  if (!min_idle.ok()) return min_idle.status();
  options.min_idle_ms = std::max<int64_t>(*min_idle, 0);
  Result<StreamId> start = ParseIntervalStart(args[5]);
  if (!start.ok()) return start.status();
  options.start = *start;
  for (size_t i = 6; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "COUNT") && i + 1 < args.size()) {
      if (!ParseInt64(args[++i], &options.count) || options.count < 1 ||
          options.count > kMostCount) {
        return errors::Custom("ERR COUNT must be > 0");
      }
    } else if (EqualsIgnoreCase(args[i], "JUSTID")) {
      options.just_id = true;
    } else {
      return Status(Code::kSyntax);
    }
  }
  return options;
}

void ReplyClaimed(const Stream& stream, StreamId id, bool just_id, resp::Writer& reply) {
  if (just_id) return ReplyId(id, reply);
  stream.Get(id, [&](StreamId, types::StreamFields fields) {
    ReplyEntry(id, fields, reply);
    return true;
  });
}

// SILENT|FAIL|FATAL IDS numids id... [RETRYCOUNT count] [FORCE]
struct NackOptions {
  Args ids;
  bool silent = false;  // the last delivery does not count
  std::optional<uint64_t> deliveries;
  bool force = false;
};

Result<NackOptions> ParseNack(Args args) {
  NackOptions options;
  options.silent = EqualsIgnoreCase(args[3], "SILENT");
  if (EqualsIgnoreCase(args[3], "FATAL")) {
    options.deliveries = INT64_MAX;
  } else if (!options.silent && !EqualsIgnoreCase(args[3], "FAIL")) {
    return errors::Custom("ERR mode must be SILENT, FAIL, or FATAL");
  }
  for (size_t i = 4; i < args.size(); ++i) {
    const bool more = i + 1 < args.size();
    int64_t count = 0;
    if (EqualsIgnoreCase(args[i], "IDS") && more) {
      if (!ParseInt64(args[++i], &count) || count < 1 || count > INT32_MAX) {
        return errors::Custom("ERR numids must be a positive integer");
      }
      if (static_cast<size_t>(count) >= args.size() - i) {
        return errors::Custom("ERR number of IDs doesn't match numids");
      }
      options.ids = args.subspan(i + 1, static_cast<size_t>(count));
      i += options.ids.size();
    } else if (EqualsIgnoreCase(args[i], "RETRYCOUNT") && more) {
      if (!ParseInt64(args[++i], &count)) return Status(Code::kNotInteger);
      if (count < 0) return errors::Custom("ERR Invalid RETRYCOUNT value, must be >= 0");
      options.deliveries = static_cast<uint64_t>(count);
    } else if (EqualsIgnoreCase(args[i], "FORCE")) {
      options.force = true;
    } else {
      return errors::Custom("ERR Unrecognized XNACK option '" + std::string(args[i]) + "'");
    }
  }
  if (options.ids.empty()) return errors::Custom("ERR syntax error, expected IDS keyword");
  return options;
}

}  // namespace

Status XNack(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[1]);
  if (!stream.ok()) return stream.status();
  std::optional<WritableGroup> group = WritableGroup::Open(*stream, args[2]);
  if (!group) return NoSuchGroup(args[1], args[2]);
  const Result<NackOptions> options = ParseNack(args);
  if (!options.ok()) return options.status();
  const Result<std::vector<StreamId>> ids = ParseStreamIds(options->ids);
  if (!ids.ok()) return ids.status();
  int64_t released = 0;
  for (StreamId id : *ids) {
    const std::optional<PendingEntry> old = group->FindPending(id);
    if (!old && !(options->force && stream->Contains(id))) continue;
    uint64_t deliveries = old ? old->deliveries : 0;
    if (options->silent && deliveries > 0) --deliveries;
    group->Release(id, old, options->deliveries.value_or(deliveries));
    ++released;
  }
  if (released > 0) group->Save();
  ClaimTimesOf(ctx.txn()).moved_forward |= released > 0;
  reply.Integer(released);
  return Status::Ok();
}

Status XAck(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[1]);
  if (!stream.ok()) return stream.status();
  std::optional<WritableGroup> group = WritableGroup::Open(*stream, args[2]);
  if (!group) {
    reply.Integer(0);
    return Status::Ok();
  }
  Result<std::vector<StreamId>> ids = ParseStreamIds(args.subspan(3));
  if (!ids.ok()) return ids.status();
  int64_t acknowledged = 0;
  for (StreamId id : *ids) acknowledged += group->ErasePending(id);
  if (acknowledged > 0) group->Save();
  reply.Integer(acknowledged);
  return Status::Ok();
}

Status XPending(ReadContext& ctx, Args args, resp::Writer& reply) {
  const bool summary = args.size() == 3;
  if (!summary && (args.size() < 6 || args.size() > 9)) return Status(Code::kSyntax);
  Result<PendingOptions> options = summary ? PendingOptions{} : ParsePending(args);
  if (!options.ok()) return options.status();
  Result<Stream> stream = Stream::Find(ctx.view(), ctx.db(), args[1]);
  if (stream.code() == Code::kNotFound) return NoSuchGroup(args[1], args[2]);
  if (!stream.ok()) return stream.status();
  const std::optional<StreamGroup> group = stream->FindGroup(args[2]);
  if (!group) return NoSuchGroup(args[1], args[2]);
  if (summary) {
    ReplySummary(*stream, *group, reply);
  } else {
    ReplyPending(*stream, *group, *options, ctx.wall_ms(), reply);
  }
  return Status::Ok();
}

Status XClaim(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[1]);
  if (!stream.ok()) return stream.status();
  std::optional<WritableGroup> group = WritableGroup::Open(*stream, args[2]);
  if (!group) return NoSuchGroup(args[1], args[2]);
  const int64_t now_ms = ctx.wall_ms();
  Result<XClaimOptions> options = ParseClaim(args, now_ms);
  if (!options.ok()) return options.status();

  bool has_changed = group->state().last_id < options->last_id;
  if (has_changed) group->state().last_id = options->last_id;
  const uint64_t consumer = TouchConsumer(ctx, args[1], *group, args[3]);
  const size_t position = reply.Position();
  size_t claimed = 0;
  for (StreamId id : options->ids) {
    const std::optional<PendingEntry> old = group->FindPending(id);
    if (!stream->Contains(id)) {
      // An entry that is gone is pending no more.
      has_changed |= group->ErasePending(id);
      continue;
    }
    if (old ? !HasBeenIdle(*old, options->min_idle_ms, now_ms) : !options->force) continue;
    PendingEntry pending{consumer, options->delivered_ms, old ? old->deliveries : 1};
    if (options->retry_count) {
      pending.deliveries = static_cast<uint64_t>(*options->retry_count);
    } else if (!options->just_id) {
      pending.deliveries = NextDeliveries(ctx.txn(), pending.deliveries);
    }
    group->PutPending(id, old, pending);
    ReplyClaimed(*stream, id, options->just_id, reply);
    ++claimed;
  }
  reply.ArrayAt(position, claimed);
  if (claimed > 0) group->consumer(consumer).active_ms = now_ms;
  has_changed || claimed > 0 ? group->Save() : SaveIdlePoll(ctx, *stream, *group, consumer);
  ClaimTimesOf(ctx.txn()).moved_forward |= claimed > 0;
  return Status::Ok();
}

Status XAutoClaim(WriteContext& ctx, Args args, resp::Writer& reply) {
  constexpr uint64_t kAttemptsPerCount = 10;
  Result<AutoClaimOptions> options = ParseAutoClaim(args);
  if (!options.ok()) return options.status();
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[1]);
  if (!stream.ok()) return stream.status();
  std::optional<WritableGroup> group = WritableGroup::Open(*stream, args[2]);
  if (!group) return NoSuchGroup(args[1], args[2]);

  const int64_t now_ms = ctx.wall_ms();
  auto left = static_cast<uint64_t>(options->count);
  uint64_t attempts = left * kAttemptsPerCount;
  StreamId next;
  std::vector<StreamId> gone;
  std::vector<std::pair<StreamId, PendingEntry>> claimed;
  std::string entries;
  resp::Writer entries_reply(&entries, reply.protocol());
  const auto visit = [&](StreamId id, const PendingEntry& pending) {
    if (attempts == 0 || left == 0 ||
        IsPageFull(ctx.txn(), gone.size() + claimed.size(), entries.size())) {
      next = id;
      return false;
    }
    --attempts;
    if (!stream->Contains(id)) {
      MemoryBudget::HoldElement(0);
      gone.push_back(id);
      --left;
    } else if (HasBeenIdle(pending, options->min_idle_ms, now_ms)) {
      MemoryBudget::HoldElement(0);
      claimed.emplace_back(id, pending);
      ReplyClaimed(*stream, id, options->just_id, entries_reply);
      --left;
    }
    return true;
  };
  stream->ForEachPending(group->state(), options->start, types::kMaxStreamId, visit);
  for (StreamId id : gone) group->ErasePending(id);
  const uint64_t consumer = TouchConsumer(ctx, args[1], *group, args[3]);
  for (const auto& [id, old] : claimed) {
    const uint64_t deliveries =
        options->just_id ? old.deliveries : NextDeliveries(ctx.txn(), old.deliveries);
    group->PutPending(id, old, {consumer, now_ms, deliveries});
  }
  if (!claimed.empty()) group->consumer(consumer).active_ms = now_ms;
  claimed.empty() && gone.empty() ? SaveIdlePoll(ctx, *stream, *group, consumer) : group->Save();

  reply.Array(3);
  ReplyId(next, reply);
  reply.Array(claimed.size());
  reply.Raw(entries);
  reply.Array(gone.size());
  for (StreamId id : gone) ReplyId(id, reply);
  return Status::Ok();
}

}  // namespace metastore::commands
