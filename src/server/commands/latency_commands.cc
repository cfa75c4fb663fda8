// LATENCY: how long commands take, and what of this node took longer than
// latency-monitor-threshold.
#include <algorithm>
#include <numeric>
#include <optional>
#include <string>
#include <vector>

#include "base/format.h"
#include "base/latency_events.h"
#include "base/parse.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "server/dispatch/local_context.h"
#include "server/dispatch/local_spec.h"

namespace metastore::server {
namespace {

using namespace commands;  // NOLINT: the names of flags and categories fill the tables
using resp::Writer;
using History = LatencyEvents::History;
using Sample = LatencyEvents::Sample;

std::string Text(int64_t number) { return FormatInt64(number); }

std::optional<LatencyEvent> FindEvent(std::string_view name) {
  for (size_t i = 0; i < kLatencyEventCount; ++i) {
    if (EqualsIgnoreCase(name, kLatencyEventNames[i])) return static_cast<LatencyEvent>(i);
  }
  return std::nullopt;
}

History HistoryOf(LocalContext& ctx, std::string_view name) {
  const std::optional<LatencyEvent> event = FindEvent(name);
  return event ? ctx.replica().latency_events().Of(*event) : History();
}

// "5s", "12m", "3h", "40d".
std::string Age(int64_t seconds) {
  constexpr struct {
    int64_t seconds;
    char unit;
  } kUnits[] = {{86400, 'd'}, {3600, 'h'}, {60, 'm'}};
  for (const auto& unit : kUnits) {
    if (seconds >= unit.seconds) return Text(seconds / unit.seconds) + unit.unit;
  }
  return Text(std::max<int64_t>(0, seconds)) + 's';
}

// --- events --------------------------------------------------------------------------------------

Status Latest(LocalContext& ctx, Args, Writer& reply) {
  std::vector<std::pair<std::string_view, History>> filled;
  for (std::string_view name : kLatencyEventNames) {
    History history = HistoryOf(ctx, name);
    if (!history.samples.empty()) filled.emplace_back(name, std::move(history));
  }
  reply.Array(filled.size());
  for (const auto& [name, history] : filled) {
    reply.Array(4);
    reply.Bulk(name);
    reply.Integer(history.samples.back().unix_s);
    reply.Integer(history.samples.back().ms);
    reply.Integer(history.worst_ms);
  }
  return Status::Ok();
}

Status ShowHistory(LocalContext& ctx, Args args, Writer& reply) {
  const History history = HistoryOf(ctx, args[2]);
  reply.Array(history.samples.size());
  for (const Sample& sample : history.samples) {
    reply.Array(2);
    reply.Integer(sample.unix_s);
    reply.Integer(sample.ms);
  }
  return Status::Ok();
}

Status Reset(LocalContext& ctx, Args args, Writer& reply) {
  LatencyEvents& events = ctx.replica().latency_events();
  int64_t count = 0;
  if (args.size() == 2) {
    for (size_t i = 0; i < kLatencyEventCount; ++i) count += events.Reset(LatencyEvent(i));
  }
  for (std::string_view name : args.subspan(2)) {
    const std::optional<LatencyEvent> event = FindEvent(name);
    if (event) count += events.Reset(*event);
  }
  reply.Integer(count);
  return Status::Ok();
}

// A column for each of the last samples: a bar between the quickest and the slowest, and below it
// its age, to be read downwards.
Status Graph(LocalContext& ctx, Args args, Writer& reply) {
  constexpr size_t kColumns = 80, kRows = 4;
  History history = HistoryOf(ctx, args[2]);
  std::deque<Sample>& samples = history.samples;
  if (samples.empty()) {
    return errors::Custom("ERR No samples available for event '" + std::string(args[2]) + "'");
  }
  if (samples.size() > kColumns) samples.erase(samples.begin(), samples.end() - kColumns);
  const auto [low, high] = std::minmax_element(
      samples.begin(), samples.end(), [](const Sample& a, const Sample& b) { return a.ms < b.ms; });
  std::string text(kLatencyEventNames[static_cast<size_t>(*FindEvent(args[2]))]);
  text += " - high " + Text(high->ms) + " ms, low " + Text(low->ms) + " ms (all time high " +
          Text(history.worst_ms) + " ms)\n" + std::string(kColumns, '-') + "\n";
  const int64_t range = std::max<int64_t>(1, high->ms - low->ms);
  const int64_t now_s = ctx.server().clock().WallMs() / 1000;
  std::vector<std::string> columns;
  size_t longest = 0;
  for (const Sample& sample : samples) {
    const auto top = static_cast<size_t>((sample.ms - low->ms) * (kRows - 1) / range);
    std::string column(kRows - 1 - top, ' ');
    column += top == 0 ? '_' : '#';
    column.append(top, '|');
    column += Age(now_s - sample.unix_s);
    longest = std::max(longest, column.size());
    columns.push_back(std::move(column));
  }
  for (size_t row = 0; row < longest; ++row) {
    if (row == kRows) text += '\n';
    std::string line;
    for (const std::string& column : columns) line += row < column.size() ? column[row] : ' ';
    text += line.substr(0, line.find_last_not_of(' ') + 1) + '\n';
  }
  reply.Verbatim(text);
  return Status::Ok();
}

constexpr std::array<std::string_view, kLatencyEventCount> kAdvice = {
    "SLOWLOG GET shows which commands ran for long; while one runs, others of this node wait.",
    "Such commands do little, so the processor or the disk was busy otherwise.",
    "The disk was slow to sync the log. Each write waits for the disks of a majority.",
    "Writes waited for a majority: for a disk, the network, an election, or slow commands before "
    "them. See also the events of the other nodes.",
};

Status Doctor(LocalContext& ctx, Args, Writer& reply) {
  std::string text;
  const int64_t now_s = ctx.server().clock().WallMs() / 1000;
  for (size_t i = 0; i < kLatencyEventCount; ++i) {
    const History history = ctx.replica().latency_events().Of(LatencyEvent(i));
    if (history.samples.empty()) continue;
    const auto count = static_cast<int64_t>(history.samples.size());
    const int64_t sum_ms =
        std::accumulate(history.samples.begin(), history.samples.end(), int64_t{0},
                        [](int64_t sum, const Sample& sample) { return sum + sample.ms; });
    text += std::string(kLatencyEventNames[i]) + ": too long in " + Text(count) + " of the last " +
            Text(now_s - history.samples.front().unix_s + 1) + " s, " + Text(sum_ms / count) +
            " ms on average, " + Text(history.worst_ms) + " ms at worst. " +
            std::string(kAdvice[i]) + "\n";
  }
  if (text.empty()) {
    const int64_t threshold_ms = ctx.server().settings()->latency_threshold_ms;
    text = threshold_ms == 0
               ? "Latency events are not recorded. CONFIG SET latency-monitor-threshold "
                 "<milliseconds> has those kept that take as long.\n"
               : "Nothing has taken " + Text(threshold_ms) + " ms or more.\n";
  }
  reply.Verbatim(text);
  return Status::Ok();
}

// --- times of all commands -----------------------------------------------------------------------

void WriteTimes(const Command& command, const LatencyBuckets& times, Writer& reply) {
  const auto filled = times.size() - static_cast<size_t>(std::count(times.begin(), times.end(), 0));
  reply.Bulk(command.full_name);
  reply.Map(2);
  WriteField("calls",
             static_cast<int64_t>(std::accumulate(times.begin(), times.end(), uint64_t{0})), reply);
  reply.Bulk("histogram_usec");
  reply.Map(filled);
  int64_t below = 0;
  for (size_t i = 0; i < times.size(); ++i) {
    if (times[i] == 0) continue;
    reply.Integer(int64_t{1} << i);
    reply.Integer(below += static_cast<int64_t>(times[i]));
  }
}

// Of the commands that are named and have run, a container standing for its subcommands; or of all.
Status ShowHistogram(LocalContext& ctx, Args args, Writer& reply) {
  const CommandTable& table = ctx.commands();
  const StatsSnapshot stats = ctx.server().Stats();
  std::vector<const Command*> shown;
  const auto show = [&](const Command& command) {
    const LatencyBuckets& times = stats.commands[command.index].times;
    if (PercentileUs(times, 100) > 0) shown.push_back(&command);
  };
  if (args.size() == 2) {
    for (uint32_t i = 0; i < table.size(); ++i) show(table.at(i));
  }
  for (std::string_view name : args.subspan(2)) {
    const Command* command = table.FindByFullName(name);
    if (command == nullptr) continue;
    show(*command);
    for (const auto& subcommand : command->subcommands) show(*subcommand);
  }
  reply.Map(shown.size());
  for (const Command* command : shown) {
    WriteTimes(*command, stats.commands[command->index].times, reply);
  }
  return Status::Ok();
}

// --- the table -----------------------------------------------------------------------------------

constexpr std::string_view kGroup = "server";
constexpr uint32_t kAdminFlags = kAdmin | kNoscript | kAnyTime;

constexpr CommandSpec kSubcommands[] = {
    LocalSpec("doctor", 2, kAdminFlags, 0, Doctor, kGroup, "2.8.13", "O(1)",
              "Reports latency events with advice.")
        .Tips("nondeterministic_output request_policy:all_nodes response_policy:special"),
    LocalSpec("graph event", 3, kAdminFlags, 0, Graph, kGroup, "2.8.13", "O(1)",
              "Plots an event's recent latency samples as text.")
        .Tips("nondeterministic_output request_policy:all_nodes response_policy:special"),
    HelpSpec(kGroup, "2.8.13"),
    LocalSpec("histogram [command...]", -2, kAdminFlags, 0, ShowHistogram, kGroup, "7.0.0",
              "O(N) in the commands reported.",
              "Returns the distribution of execution times for the given commands, or for all.")
        .Tips("nondeterministic_output request_policy:all_nodes response_policy:special"),
    LocalSpec("history event", 3, kAdminFlags, 0, ShowHistory, kGroup, "2.8.13", "O(1)",
              "Lists an event's recorded latency samples.")
        .Tips("nondeterministic_output request_policy:all_nodes response_policy:special"),
    LocalSpec("latest", 2, kAdminFlags, 0, Latest, kGroup, "2.8.13", "O(1)",
              "Lists each event's most recent and highest latency.")
        .Tips("nondeterministic_output request_policy:all_nodes response_policy:special"),
    LocalSpec("reset [event...]", -2, kAdminFlags, 0, Reset, kGroup, "2.8.13", "O(1)",
              "Discards the samples of the given events, or of all.")
        .Tips("request_policy:all_nodes response_policy:agg_sum"),
};

constexpr CommandSpec kTable[] = {
    ContainerSpec("latency", kGroup, "2.8.13", "Reports recorded latency events.", kSubcommands),
};

}  // namespace

std::span<const CommandSpec> LatencyCommands() { return kTable; }

}  // namespace metastore::server
