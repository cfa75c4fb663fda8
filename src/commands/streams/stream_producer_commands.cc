// XCFGSET and XIDMPRECORD, which change what a stream remembers for XADD IDMP.
#include <fmt/format.h>

#include <optional>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/write_rules.h"
#include "commands/stream_arguments.h"
#include "commands/streams/stream_handlers.h"
#include "types/stream_producers.h"

namespace metastore::commands {
namespace {

using types::WritableStream;

struct ProducerLimit {
  std::string_view name;
  uint64_t most;
  std::string_view unit;
  std::optional<uint64_t> value = {};

  Status Parse(std::string_view text) {
    if (value) return errors::Custom(fmt::format("ERR {} specified multiple times", name));
    int64_t number = 0;
    if (!ParseInt64(text, &number)) return Status(Code::kNotInteger);
    if (number < 1 || static_cast<uint64_t>(number) > most) {
      return errors::Custom(fmt::format("ERR {} must be between 1 and {} {}", name, most, unit));
    }
    value = static_cast<uint64_t>(number);
    return Status::Ok();
  }
};

}  // namespace

Status XCfgSet(WriteContext& ctx, Args args, resp::Writer& reply) {
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[1]);
  if (!stream.ok()) return stream.status();
  if (!stream->existed()) return Status(Code::kNoSuchKey);
  if (args.size() == 2) return errors::Custom("ERR At least one parameter must be specified");
  ProducerLimit duration{"IDMP-DURATION", types::kMaxProducerDurationS, "seconds"};
  ProducerLimit size{"IDMP-MAXSIZE", types::kMaxProducerMessages, "entries"};
  for (size_t i = 2; i < args.size(); i += 2) {
    ProducerLimit& limit = EqualsIgnoreCase(args[i], duration.name) ? duration : size;
    if (!EqualsIgnoreCase(args[i], limit.name) || i + 1 == args.size()) {
      return Status(Code::kSyntax);
    }
    RETURN_IF_ERROR(limit.Parse(args[i + 1]));
  }
  const bool was_packed = !stream->header().spread();
  types::WritableProducers producers(&*stream);
  const types::ProducerSettings old = producers.settings();
  producers.settings().duration_s = duration.value.value_or(old.duration_s);
  producers.settings().max_size = size.value.value_or(old.max_size);
  const bool changed = producers.settings() != old;
  if (changed) producers.Clear();
  producers.Save();
  if (changed || was_packed) stream->Save();
  reply.Ok();
  return Status::Ok();
}

Status XIdmpRecord(WriteContext& ctx, Args args, resp::Writer& reply) {
  const Result<types::StreamId> id = ParseStreamId(args[4]);
  if (!id.ok()) return id.status();
  if (args[2].empty()) return errors::Custom("ERR producer ID must be non-empty");
  if (args[3].empty()) return errors::Custom("ERR idempotent ID must be non-empty");
  Result<WritableStream> stream = WritableStream::Open(ctx.txn(), ctx.db(), args[1]);
  if (!stream.ok()) return stream.status();
  if (!stream->existed()) return Status(Code::kNoSuchKey);
  if (!stream->Contains(*id)) return errors::Custom("ERR No such message in stream");
  const std::optional<types::StreamId> known = types::Producers(*stream).Find(args[2], args[3]);
  if (known && *known != *id && !RulesOf(ctx.txn()).follows_source) {
    return errors::Custom("ERR IID already exists for this producer with a different stream ID");
  }
  if (known != *id) {
    types::RecordMessage(&*stream, {args[2], args[3], *id});
    stream->Save();
  }
  reply.Ok();
  return Status::Ok();
}

}  // namespace metastore::commands
