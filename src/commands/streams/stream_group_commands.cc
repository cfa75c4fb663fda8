// XGROUP: consumer groups and their consumers.
#include <algorithm>
#include <optional>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/idle_polls.h"
#include "commands/core/integers.h"
#include "commands/core/notify.h"
#include "commands/stream_arguments.h"
#include "commands/streams/stream_handlers.h"

namespace metastore::commands {
namespace {

using types::StreamId;
using types::WritableGroup;
using types::WritableStream;

// What follows the id of XGROUP CREATE and SETID.
struct GroupOptions {
  bool make_stream = false;
  int64_t entries_read = types::kUnknownEntriesRead;
};

Result<GroupOptions> ParseGroupOptions(Args args, bool create) {
  GroupOptions options;
  for (size_t i = 5; i < args.size(); ++i) {
    if (create && EqualsIgnoreCase(args[i], "MKSTREAM")) {
      options.make_stream = true;
    } else if (EqualsIgnoreCase(args[i], "ENTRIESREAD") && i + 1 < args.size()) {
      Result<int64_t> entries = ParseInteger(args[++i]);
      if (!entries.ok()) return entries.status();
      if (*entries < 0 && *entries != types::kUnknownEntriesRead) {
        return errors::Custom("ERR value for ENTRIESREAD must be positive or -1");
      }
      options.entries_read = *entries;
    } else {
      return errors::BadSubcommand("XGROUP", args[1]);
    }
  }
  return options;
}

// Of a subcommand: the stream of args[2], which must be there unless it is to be made.
Result<WritableStream> OpenStream(WriteContext& ctx, Args args, bool make_stream = false) {
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[2]);
  if (!stream.ok() || stream->existed() || make_stream) return stream;
  return errors::Custom(
      "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to "
      "use the MKSTREAM option to create an empty stream automatically.");
}

// A group cannot have read more entries than were added.
int64_t EntriesRead(const WriteContext& ctx, const WritableStream& stream,
                    const GroupOptions& options) {
  if (options.entries_read < 0 || !ctx.Has(engine::kCurrentRedis)) return options.entries_read;
  return static_cast<int64_t>(
      std::min<uint64_t>(options.entries_read, stream.info().entries_added));
}

}  // namespace

Status XGroupCreate(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<GroupOptions> options = ParseGroupOptions(args, true);
  if (!options.ok()) return options.status();
  Result<WritableStream> stream = OpenStream(ctx, args, options->make_stream);
  if (!stream.ok()) return stream.status();
  constexpr size_t kMostArguments = 8;
  if (args.size() > kMostArguments) return errors::BadSubcommand("XGROUP", args[1]);
  Result<StreamId> id = args[4] == "$" ? stream->info().last_id : ParseStreamId(args[4]);
  if (!id.ok()) return id.status();
  if (!stream->CreateGroup(args[3], *id, EntriesRead(ctx, *stream, *options))) {
    return errors::Custom("BUSYGROUP Consumer Group name already exists");
  }
  stream->Save();
  Notify(ctx, engine::kNotifyStream, "xgroup-create", args[2]);
  reply.Ok();
  return Status::Ok();
}

Status XGroupSetId(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<GroupOptions> options = ParseGroupOptions(args, false);
  if (!options.ok()) return options.status();
  Result<WritableStream> stream = OpenStream(ctx, args);
  if (!stream.ok()) return stream.status();
  std::optional<WritableGroup> group = WritableGroup::Open(*stream, args[3]);
  if (!group) return NoSuchGroupOfKey(args[2], args[3]);
  if (args.size() != 5 && args.size() != 7) return errors::BadSubcommand("XGROUP", args[1]);
  Result<StreamId> id = args[4] == "$" ? stream->info().last_id : ParseStreamIdOrEdge(args[4]);
  if (!id.ok()) return id.status();
  group->state().last_id = *id;
  group->state().entries_read = EntriesRead(ctx, *stream, *options);
  group->Save();
  Notify(ctx, engine::kNotifyStream, "xgroup-setid", args[2]);
  reply.Ok();
  return Status::Ok();
}

Status XGroupDestroy(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableStream> stream = OpenStream(ctx, args);
  if (!stream.ok()) return stream.status();
  const bool destroyed = stream->DestroyGroup(args[3]);
  if (destroyed) {
    stream->Save();
    Notify(ctx, engine::kNotifyStream, "xgroup-destroy", args[2]);
  }
  reply.Integer(destroyed);
  return Status::Ok();
}

Status XGroupCreateConsumer(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableStream> stream = OpenStream(ctx, args);
  if (!stream.ok()) return stream.status();
  std::optional<WritableGroup> group = WritableGroup::Open(*stream, args[3]);
  if (!group) return NoSuchGroupOfKey(args[2], args[3]);
  const bool is_new = !group->FindConsumer(args[4]);
  if (is_new) {
    group->CreateConsumer(args[4], ctx.wall_ms());
    group->Save();
    Notify(ctx, engine::kNotifyStream, "xgroup-createconsumer", args[2]);
  }
  reply.Integer(is_new);
  return Status::Ok();
}

Status XGroupDelConsumer(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableStream> stream = OpenStream(ctx, args);
  if (!stream.ok()) return stream.status();
  std::optional<WritableGroup> group = WritableGroup::Open(*stream, args[3]);
  if (!group) return NoSuchGroupOfKey(args[2], args[3]);
  uint64_t pending = 0;
  if (const std::optional<uint64_t> consumer = group->FindConsumer(args[4])) {
    pending = group->DeleteConsumer(*consumer);
    group->Save();
    Notify(ctx, engine::kNotifyStream, "xgroup-delconsumer", args[2]);
  }
  reply.Integer(static_cast<int64_t>(pending));
  return Status::Ok();
}

uint64_t TouchConsumer(WriteContext& ctx, std::string_view key, WritableGroup& group,
                       std::string_view name) {
  const uint64_t consumers = group.state().consumers;
  const uint64_t number = group.TouchConsumer(name, ctx.wall_ms());
  if (group.state().consumers > consumers) {
    Notify(ctx, engine::kNotifyStream, "xgroup-createconsumer", key);
  }
  return number;
}

void SaveIdlePoll(WriteContext& ctx, const types::Stream& stream, WritableGroup& group,
                  uint64_t consumer) {
  engine::Txn& txn = ctx.txn();
  auto& polls = txn.Attached<IdlePolls>();
  if (!txn.in_apply()) {
    const int64_t seen_ms = stream.GetConsumer(group.state(), consumer).seen_ms;
    if (seen_ms <= ctx.wall_ms() && seen_ms > ctx.wall_ms() - kSeenTimeSlackMs) return;
    polls.is_due = true;
  }
  const uint64_t before = txn.digest().value();
  group.Save();
  polls.Add(before, txn.digest().value());
}

}  // namespace metastore::commands
