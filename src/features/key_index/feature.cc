// The key index: its option, its statistics and its line in `metaStore doctor`.
#include <fmt/format.h>

#include <memory>
#include <string>
#include <vector>

#include "cli/doctor/checks.h"
#include "config/options.h"
#include "engine/core/released_versions.h"
#include "features/key_index/key_index.h"
#include "features/key_index/node/reporter.h"
#include "machine/feature_spec.h"
#include "replica/threaded_replica.h"
#include "server/node/node_service.h"
#include "server/node/server.h"
#include "server/report/report.h"
#include "types/core/name_index.h"

namespace metastore::key_index {
namespace {

constexpr server::OptionSpec kOptionRows[] = {
    {"key-index", server::OptionType::kChoice, server::kShared<&SharedValues::mode>, "auto",
     server::OneOf("auto yes no"), server::OfCluster(engine::kNameIndex),
     "Whether to index key names for queries by prefix; auto keeps the index while it pays.",
     server::OptionTier::kAdvanced}};
constexpr server::OptionGroup kOptionGroup = {.title = "Key index", .options = kOptionRows};

void AddState(replica::FeatureSet* features) { features->Add<KeyIndex>(145); }

void AddCommands(server::CommandGroups* groups) { groups->Add(Commands()); }

std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts) {
  return std::make_unique<Reporter>(parts);
}

void Describe(server::Server& server, server::Report* out) {
  if (!out->Begin("stats") && !out->Begin("diagnosis")) return;
  const std::unique_ptr<engine::View> view = server.replica().NewView();
  const std::optional<types::NameIndex> index = types::NameIndex::Load(*view);
  const engine::PageRef root =
      index ? view->GetPage(types::RootOf(index->id, types::TreeKind::kElements)) : nullptr;
  out->Field("key_index_state", !index ? "off" : index->ready() ? "ready" : "building");
  out->Field("key_index_names", root != nullptr ? root->rows() : 0)
      .Gauge("Names in the key index.");
  out->Field("key_index_bytes", root != nullptr ? root->weight() : 0)
      .Gauge("Size of the names in the key index, before compression.");
  const Reporter* const reporter = server.Find<Reporter>();
  if (reporter == nullptr) return;
  out->Field("key_index_saved_ms", reporter->saved_ms());
  out->Field("key_index_cost_ms", reporter->cost_ms());
}

void Judge(const std::vector<doctor::Node>& nodes, std::vector<doctor::Verdict>* verdicts) {
  int64_t saved_ms = 0, cost_ms = 0;
  for (const doctor::Node& node : nodes) {
    saved_ms += node.Number("key_index_saved_ms");
    cost_ms += node.Number("key_index_cost_ms");
  }
  if (nodes.empty() || nodes[0].Number("key_index_names") + cost_ms == 0) return;
  verdicts->push_back(
      {"key index",
       fmt::format("{}, {} bytes; since the nodes started it has cost about {} ms and saved {} ms",
                   nodes[0].Field("key_index_state"), nodes[0].Number("key_index_bytes"), cost_ms,
                   saved_ms)});
}

}  // namespace

extern constinit const FeatureSpec kFeature = {.add_state = AddState,
                                               .options = &kOptionGroup,
                                               .add_commands = AddCommands,
                                               .make_service = MakeService,
                                               .describe = Describe,
                                               .judge_group = Judge};

}  // namespace metastore::key_index
