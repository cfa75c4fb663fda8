#include "features/migration/node/standby/expectations.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "base/log.h"
#include "base/text/encodings.h"
#include "config/config.h"
#include "config/loader.h"
#include "engine/core/system_keys.h"
#include "features/migration/node/options.h"
#include "features/migration/state/standby/roster.h"
#include "machine/topology.h"

namespace metastore::migration {
namespace {

constexpr std::chrono::seconds kMaxLag(15);

std::optional<ExpectedStandby> Find(const engine::View& view, const std::string& name) {
  const std::vector<ExpectedStandby> roster = ReadRoster(view);
  const auto found = std::ranges::find(roster, name, &ExpectedStandby::name);
  return found == roster.end() ? std::nullopt : std::optional(*found);
}

// Only the node that a standby follows sees its link, so the others speak for a node that is down.
bool IsWatchedBy(const engine::View& view, raft::NodeId node) {
  std::string record;
  view.Get(engine::Family::kSystem, engine::kTopologyKey, &record);
  const replica::Topology topology = replica::DecodeTopology(record).value_or(replica::Topology());
  const replica::TopologyNode* const member = replica::FindNode(topology, node);
  return member != nullptr && !member->down;
}

}  // namespace

bool RememberStandby(server::Server& server, replica::LogAccess& log, const std::string& name,
                     const std::string& user) {
  const auto options = server.config().settings()->Of<OptionValues>();
  const std::string node = std::to_string(log.replica().Info().id);
  const std::string_view args[] = {"STANDBY",
                                   "REMEMBER",
                                   name,
                                   node,
                                   options.standby_target,
                                   options.standby_modules ? "yes" : "no",
                                   user};
  replica::BatchBuilder batch;
  batch.Add(replica::ItemKind::kWrite, /*protocol=*/2, /*db=*/0, args);
  const Status stored = log.Await(log.Submit(std::move(batch))).status();
  if (stored.code() != Code::kReply) return stored.ok();
  log::warn("no alarm will report the loss of the standby {}: {}", name, stored.message());
  return true;
}

void AdoptOptionsOf(server::Server& server, replica::LogAccess& log, const std::string& name) {
  const Result<std::unique_ptr<engine::View>> view = log.Read();
  const std::optional<ExpectedStandby> standby = view.ok() ? Find(**view, name) : std::nullopt;
  if (!standby) return;
  server::Config& config = server.config();
  using Pair = std::pair<std::string_view, std::string_view>;
  for (const Pair& pair : {Pair("standby-target", standby->target),
                           Pair("standby-modules", standby->has_modules ? "yes" : "no")}) {
    const server::OptionSpec* const option = server::FindOption(pair.first);
    const std::string value = config.Get({&pair.first, 1}).front().second;
    if (config.loaded().given.contains(option) || value != option->default_value ||
        value == pair.second) {
      continue;
    }
    if (!config.Set(std::vector{server::Config::Pair(pair)}).ok()) continue;
    log::info("{} is {} again, as before for the standby {}", pair.first, pair.second, name);
  }
}

void DescribeRoster(const engine::View& view, raft::NodeId self,
                    const std::list<StandbyLink>& links, server::Report* report) {
  std::vector<std::string> missing, behind;
  size_t count = 0;
  for (const ExpectedStandby& standby : ReadRoster(view)) {
    // For `metaStore rotate`.
    report->Line(fmt::format("stored_login{}:{} the standby {}", count++,
                             PrintableAscii(standby.user), standby.name));
    const bool is_here = std::ranges::count(links, standby.name, &StandbyLink::name) > 0;
    if (!is_here && (standby.node == self || !IsWatchedBy(view, standby.node))) {
      missing.push_back(fmt::format("{} (last on node {})", standby.name, standby.node));
    }
  }
  for (const StandbyLink& link : links) {
    const auto lag = std::chrono::floor<std::chrono::seconds>(std::chrono::steady_clock::now() -
                                                              link.goal_set_at);
    if (link.name.empty() || lag <= kMaxLag) continue;
    behind.push_back(fmt::format("{} ({} for {} s)", link.name,
                                 link.sent == 0 ? "copying" : "lacking writes", lag.count()));
  }
  if (!missing.empty()) {
    report->alarms.push_back(
        {"standby_missing",
         fmt::format("A standby gets no writes: {}. Check its log and its masterauth, point it at "
                     "another node, or run STANDBY FORGET with its name if it is gone for good.",
                     fmt::join(missing, ", "))});
  }
  if (behind.empty()) return;
  report->alarms.push_back(
      {"standby_behind", fmt::format("A standby is behind: {}. Check its load and its link.",
                                     fmt::join(behind, ", "))});
}

}  // namespace metastore::migration
