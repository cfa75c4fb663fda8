// SENTINEL and CLUSTER, by which clients find the nodes.
#include <algorithm>

#include "cli/doctor/checks.h"
#include "features/discovery/node/commands.h"
#include "machine/feature_spec.h"
#include "server/node/node_service.h"

namespace metastore::discovery {
namespace {

void AddCommands(server::CommandGroups* groups) {
  groups->Add(server::ClusterCommands());
  groups->Add(server::SentinelCommands());
  groups->AddSubcommands("client", MaintenanceSubcommands());
}

// How one group presents its slots.
void JudgeSlots(const std::vector<doctor::Node>& examined, std::vector<doctor::Verdict>* verdicts) {
  const auto any = [&examined](const std::string& option, std::string_view value) {
    return std::ranges::any_of(
        examined, [&](const doctor::Node& node) { return node.Option(option) == value; });
  };
  if (!any("cluster-enabled", "yes")) return;
  doctor::Verdict verdict = {"slots", "cluster clients see each key on one master"};
  if (examined.size() > 1 && any("cluster-slots", "even") && !any("cluster-strict", "yes")) {
    verdict.findings.push_back(
        {"with cluster-slots even, clients that list or count keys on all masters get each key "
         "once per node",
         "Set cluster-slots leader on every node, or run CONFIG SET cluster-strict yes."});
  }
  verdicts->push_back(std::move(verdict));
}

}  // namespace

extern constinit const FeatureSpec kFeature = {.add_commands = AddCommands,
                                               .judge_group = JudgeSlots};

}  // namespace metastore::discovery
