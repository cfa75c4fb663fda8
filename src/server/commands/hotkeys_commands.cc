// HOTKEYS: the keys on which this node's clients spend the most CPU time and network bytes.
#include <string>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "server/commands/admin_commands.h"
#include "server/dispatch/local_spec.h"
#include "server/node/key_profile.h"

namespace metastore::server {
namespace {

using namespace commands;  // NOLINT: the names of flags and categories fill the tables
using errors::Custom;
using resp::Writer;

// These take their arguments off the front of *args.
Status TakeNumber(Args* args, int64_t max, std::string_view error, int64_t* number) {
  const bool valid = ParseInt64((*args)[1], number) && *number >= 1 && *number <= max;
  *args = args->subspan(2);
  return valid ? Status::Ok() : Custom(error);
}

Status TakeMetrics(Args* args, HotKeysOptions* options) {
  if (args->size() < 2 || !EqualsIgnoreCase(args->front(), "METRICS"))
    return Custom("ERR METRICS parameter is required");
  int64_t count = 0;
  RETURN_IF_ERROR(TakeNumber(args, 2, "ERR METRICS count must be > 0 and <= 2", &count));
  if (count > std::ssize(*args))
    return Custom("ERR METRICS count does not match number of metric types provided");
  for (; count > 0; --count, *args = args->subspan(1)) {
    for (const auto& [name, chosen] :
         {std::pair("CPU", &options->cpu), std::pair("NET", &options->net)}) {
      if (EqualsIgnoreCase(args->front(), name) && std::exchange(*chosen, true)) {
        return Custom("ERR METRICS " + std::string(name) + " defined more than once!");
      }
    }
  }
  if (options->cpu || options->net) return Status::Ok();
  return Custom("ERR METRICS no valid metrics passed. Supported: CPU|NET");
}

Status TakeSlots(Args* args, HotKeysOptions* options) {
  int64_t count = 0;
  RETURN_IF_ERROR(TakeNumber(args, kSlots, "ERR SLOTS count must be between 1 and 16384", &count));
  if (count > std::ssize(*args)) return Custom("ERR not enough slot numbers provided");
  for (; count > 0; --count, *args = args->subspan(1)) {
    const Result<int> slot = ParseSlot(args->front());
    RETURN_IF_ERROR(slot.status());
    if (options->slots[static_cast<size_t>(*slot)]) return Custom("ERR duplicate slot number");
    options->slots.set(static_cast<size_t>(*slot));
  }
  return Status::Ok();
}

Status TakeOption(Args* args, bool cluster_enabled, HotKeysOptions* options) {
  const auto is = [args](std::string_view name) {
    return args->size() >= 2 && EqualsIgnoreCase(args->front(), name);
  };
  if (is("COUNT"))
    return TakeNumber(args, 64, "ERR COUNT must be between 1 and 64", &options->count);
  if (is("DURATION")) {
    return TakeNumber(args, 1'000'000, "ERR DURATION must be between 1 and 1000000",
                      &options->duration_s);
  }
  if (is("SAMPLE")) {
    return TakeNumber(args, INT32_MAX, "ERR SAMPLE ratio must be positive", &options->sample_ratio);
  }
  if (!is("SLOTS")) return Status(Code::kSyntax);
  if (!cluster_enabled) return Custom("ERR SLOTS parameter cannot be used in non-cluster mode");
  return TakeSlots(args, options);
}

Status Start(LocalContext& ctx, Args args, Writer& reply) {
  HotKeysOptions options;
  args = args.subspan(2);
  RETURN_IF_ERROR(TakeMetrics(&args, &options));
  const bool cluster_enabled = ctx.server().settings()->cluster_enabled;
  while (!args.empty()) RETURN_IF_ERROR(TakeOption(&args, cluster_enabled, &options));
  if (!ctx.server().key_profile().StartHotKeys(options))
    return Custom("ERR hotkey tracking session already in progress");
  reply.Ok();
  return Status::Ok();
}

Status Stop(LocalContext& ctx, Args, Writer& reply) {
  if (ctx.server().key_profile().StopHotKeys()) {
    reply.Ok();
  } else {
    reply.Null();
  }
  return Status::Ok();
}

Status Reset(LocalContext& ctx, Args, Writer& reply) {
  if (!ctx.server().key_profile().ResetHotKeys())
    return Custom("ERR hotkey tracking session in progress, stop tracking first");
  reply.Ok();
  return Status::Ok();
}

void WriteRanges(const std::bitset<kSlots>& slots, Writer& reply) {
  const size_t position = reply.Position();
  size_t ranges = 0;
  for (size_t last = 0; last < slots.size(); ++last) {
    if (!slots[last]) continue;
    const size_t first = last;
    while (last + 1 < slots.size() && slots[last + 1]) ++last;
    reply.Array(first == last ? 1 : 2);
    reply.Integer(static_cast<int64_t>(first));
    if (first != last) reply.Integer(static_cast<int64_t>(last));
    ++ranges;
  }
  reply.ArrayAt(position, ranges);
}

void WriteTop(const HeavyKeys& keys, int64_t count, uint64_t unit, Writer& reply) {
  const auto top = keys.Top(static_cast<size_t>(count));
  reply.Array(2 * top.size());
  for (const auto& [key, weight] : top) {
    reply.Bulk(key);
    reply.Integer(static_cast<int64_t>(weight / unit));
  }
}

void WriteReport(const HotKeys& hot, Writer& reply) {
  const HotKeysOptions& options = hot.options;
  const size_t position = reply.Position();
  size_t fields = 0;
  const auto field = [&](std::string_view name) -> Writer& {
    ++fields;
    reply.Bulk(name);
    return reply;
  };
  const auto number = [&](std::string_view name, auto value) {
    field(name).Integer(static_cast<int64_t>(value));
  };
  const bool selects = !options.slots.all(), samples = selects && options.sample_ratio > 1;
  number("tracking-active", hot.active);
  number("sample-ratio", options.sample_ratio);
  WriteRanges(options.slots, field("selected-slots"));
  if (samples) number("sampled-commands-selected-slots-us", hot.sampled.ns / 1000);
  if (selects) number("all-commands-selected-slots-us", hot.selected.ns / 1000);
  number("all-commands-all-slots-us", hot.all.ns / 1000);
  if (samples) number("net-bytes-sampled-commands-selected-slots", hot.sampled.bytes);
  if (selects) number("net-bytes-all-commands-selected-slots", hot.selected.bytes);
  number("net-bytes-all-commands-all-slots", hot.all.bytes);
  number("collection-start-time-unix-ms", hot.start_unix_ms);
  number("collection-duration-ms", hot.times.elapsed_ms);
  if (options.cpu) number("total-cpu-time-user-ms", hot.times.user_ms);
  if (options.cpu) number("total-cpu-time-sys-ms", hot.times.system_ms);
  if (options.net) number("total-net-bytes", hot.sampled.bytes);
  if (options.cpu) WriteTop(hot.by_ns, options.count, 1000, field("by-cpu-time-us"));
  if (options.net) WriteTop(hot.by_bytes, options.count, 1, field("by-net-bytes"));
  reply.MapAt(position, fields);
}

Status Get(LocalContext& ctx, Args, Writer& reply) {
  if (const std::optional<HotKeys> hot = ctx.server().key_profile().hot_keys()) {
    reply.Array(1);
    WriteReport(*hot, reply);
  } else {
    reply.Null();
  }
  return Status::Ok();
}

constexpr CommandSpec Row(Signature signature, int arity, LocalHandler handler,
                          std::string_view summary,
                          uint32_t flags = kAdmin | kNoscript | kAfterReplies,
                          std::string_view since = "8.6.0") {
  return LocalSpec(signature, arity, flags, 0, handler, "server", since, "O(1)", summary)
      .Since(engine::kCurrentRedis);
}

constexpr CommandSpec kSubcommands[] = {
    Row("get", 2, Get, "Shows the keys that cost the most CPU time and network bytes.")
        .Tips("nondeterministic_output request_policy:special response_policy:special"),
    Row("help", 2, WriteHelp, "Lists the subcommands with their syntax.", kAnyTime, "8.6.1"),
    Row("reset", 2, Reset, "Discards the result of the measurement.")
        .Tips("request_policy:special"),
    Row("start METRICS metrics(count [CPU] [NET]) [COUNT k:integer] [DURATION seconds] [SAMPLE "
        "ratio:integer] [SLOTS slots(count slot...)]",
        -2, Start, "Starts measuring the cost of keys on this node.")
        .Tips("request_policy:special"),
    Row("stop", 2, Stop, "Stops the measurement and keeps its result.")
        .Tips("request_policy:special"),
};

constexpr CommandSpec kTable[] = {
    ContainerSpec("hotkeys", "server", "8.6.0", "Finds the most expensive keys.", kSubcommands)
        .Since(engine::kCurrentRedis),
};

}  // namespace

std::span<const CommandSpec> HotKeysCommands() { return kTable; }

}  // namespace metastore::server
