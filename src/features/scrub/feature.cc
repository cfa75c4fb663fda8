// Scrubbing: a node reads all its files in the background, so that it finds damage to cold data
// while the other members still have good copies. cli/repair/README.md describes what follows.
#include <algorithm>
#include <cstdlib>
#include <memory>

#include "cli/doctor/checks.h"
#include "config/options.h"
#include "engine/core/released_versions.h"
#include "features/scrub/node/scrubber.h"
#include "machine/feature_spec.h"
#include "server/dispatch/local_spec.h"
#include "server/report/report.h"

namespace metastore::scrub {
namespace {

constexpr int64_t kOverdueIntervals = 2;
constexpr int64_t kMinOverdueS = 3600;

constexpr server::OptionSpec kOptionRows[] = {
    {"scrub-interval", server::OptionType::kInteger, server::kOwn<&OptionValues::interval_s>,
     "86400", server::Range(0, 366 * 86400, "s"), server::kAtRunTime,
     "Time between the starts of two scrubs, which verify all files; 0 turns the schedule off."},
    {"scrub-rate", server::OptionType::kMemory, server::kOwn<&OptionValues::bytes_per_s>, "8mb",
     server::Range(0, INT64_MAX, "bytes/s"), server::kAtRunTime,
     "Disk bandwidth of a scrub; 0 means no limit.", server::OptionTier::kAdvanced}};
constexpr server::OptionGroup kOptionGroup = {.title = "Scrubbing", .options = kOptionRows};

Status StartScrub(server::LocalContext& ctx, commands::Args /*args*/, resp::Writer& reply) {
  if (auto* scrubber = ctx.server().Find<Scrubber>()) scrubber->Request();
  reply.Ok();
  return Status::Ok();
}

constexpr commands::CommandSpec kSubcommands[] = {
    server::HelpSpec("server", "0.6.0").Since(engine::kScrubCommand),
    server::LocalSpec("start", 2, commands::kAdmin | commands::kNoscript | server::kAnyTime, 0,
                      StartScrub, "server", "0.6.0", "O(1)",
                      "Starts verifying all files of this node in the background.")
        .Since(engine::kScrubCommand)};
constexpr commands::CommandSpec kTable[] = {
    server::ContainerSpec("scrub", "server", "0.6.0", "Looks for damaged files.", kSubcommands)
        .Since(engine::kScrubCommand)};

void AddCommands(server::CommandGroups* groups) { groups->Add(kTable); }

std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts) {
  return std::make_unique<Scrubber>(parts);
}

void Describe(server::Server& server, server::Report* out) {
  const Scrubber* scrubber = server.Find<Scrubber>();
  if (scrubber == nullptr || !(out->Begin("persistence") || out->Begin("diagnosis"))) return;
  const Progress p = scrubber->progress();
  const int64_t interval_s = scrubber->options().interval_s;
  const bool has_completed = p.completed_s != 0;
  const int64_t age_s =
      std::abs(server.clock().WallMs() / 1000 - (has_completed ? p.completed_s : p.created_s));
  const bool is_overdue =
      interval_s != 0 && age_s > std::max(kOverdueIntervals * interval_s, kMinOverdueS);
  out->Field("scrub_in_progress", int{p.is_running || p.is_requested})
      .Gauge("1 while a scrub is running or requested.");
  out->Field("scrub_done_bytes", p.is_running ? p.done_bytes : 0)
      .Gauge("Verified part of the running scrub.");
  out->Field("scrub_total_bytes", p.is_running ? p.total_bytes : 0)
      .Gauge("Size of the files of the running scrub.", "scrub_size_bytes");
  out->Field("scrub_age_seconds", has_completed ? age_s : -1)
      .Gauge("Time since the last complete scrub; -1: there was none.");
  out->Field("scrub_overdue", int{is_overdue})
      .Gauge("1 if no scrub has completed in two intervals, and at least an hour.");
  out->Field("scrub_last_status", p.failed ? "err" : "ok");
  out->Field("scrubs_completed", p.scrubs).Counter("Complete scrubs.", "scrubs_completed_total");
  out->Field("scrub_read_bytes", p.read_bytes)
      .Counter("Bytes read by scrubs.", "scrub_read_bytes_total");
  out->Field("scrub_errors", p.errors)
      .Counter("Failures of scrubs to list or read a file.", "scrub_errors_total");
  out->Field("repairs_last_day", scrubber->RepairsOfLastDay())
      .Gauge("Repairs of this node's files in the last 24 hours.");
  const std::string age = has_completed ? server::Period(age_s) + " ago" : "none";
  out->tables.push_back({.id = "disk", .title = {}, .rows = {server::Row{{"Last scrub"}, {age}}}});
}

// Damage that is not repaired yet raises an alarm, which the centre reports.
void JudgeScrubs(const std::vector<doctor::Node>& nodes, std::vector<doctor::Verdict>* verdicts) {
  doctor::Verdict verdict = {"scrub", "none is overdue, and no node was repaired in the last day"};
  for (const doctor::Node& node : nodes) {
    if (node.Field("scrub_last_status") == "err") {
      Report(node, "its last scrub could not read every file",
             "Fix the cause given in the node's log, and run SCRUB START.", &verdict);
    } else if (node.Number("scrub_overdue") != 0) {
      Report(node, "no scrub has completed in the last two intervals",
             "Raise scrub-rate or scrub-interval; INFO persistence shows the progress.", &verdict);
    }
    if (node.Number("repairs_last_day") != 0) {
      Report(node, "it has repaired damaged files in the last day",
             "Check its disk and memory, and replace the machine if this recurs.", &verdict);
    }
  }
  verdicts->push_back(std::move(verdict));
}

}  // namespace

extern constinit const FeatureSpec kFeature = {.options = &kOptionGroup,
                                               .add_commands = AddCommands,
                                               .make_service = MakeService,
                                               .describe = Describe,
                                               .judge_group = JudgeScrubs};

}  // namespace metastore::scrub
