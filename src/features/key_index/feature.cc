// The key index: its option, its statistics, and each node's reports of what it would save.
#include <chrono>
#include <memory>
#include <string>

#include "config/options.h"
#include "engine/core/released_versions.h"
#include "features/key_index/key_index.h"
#include "machine/feature_spec.h"
#include "replica/log_access.h"
#include "replica/threaded_replica.h"
#include "server/node/node_service.h"
#include "server/node/server.h"
#include "server/report/report.h"
#include "types/core/key_query.h"
#include "types/core/name_index.h"

namespace metastore::key_index {
namespace {

constexpr server::OptionSpec kOptionRows[] = {
    {"key-index", server::OptionType::kChoice, server::kShared<&SharedValues::mode>, "auto",
     server::OneOf("auto yes no"), server::OptionChange::kClusterWide,
     "Whether to index key names for queries by prefix; auto starts once such queries need it."}};
constexpr engine::StoredOption kStored[] = {
    {"key-index", engine::kNameIndex, engine::StoreIn<&SharedValues::mode>}};
constexpr server::OptionGroup kOptionGroup = {
    .title = "Key index", .options = kOptionRows, .stored = kStored};

class Reporter final : public server::NodeService {
 public:
  explicit Reporter(const server::NodeParts& parts) : log_(&parts.replica, parts.new_lane()) {}

  // A report that is lost is made up for by the next.
  void EverySecond() override {
    const uint64_t records = types::AvoidableRecords();
    if (records - reported_ < kRecordsPerReport ||
        log_.replica().interest().machine_version() < engine::kNameIndex ||
        (pending_.valid() && pending_.wait_for(std::chrono::seconds(0)) != kDone)) {
      return;
    }
    const std::string report = std::to_string(reported_ = records);
    replica::BatchBuilder batch;
    batch.Add(kIndexNames, 2, 0, std::vector<std::string_view>{report});
    pending_ = log_.Submit(std::move(batch));
  }

 private:
  static constexpr std::future_status kDone = std::future_status::ready;

  replica::LogAccess log_;
  replica::LogAccess::Pending pending_;
  uint64_t reported_ = 0;
};

void AddState(replica::FeatureSet* features) { features->Add<KeyIndex>(145); }

void AddCommands(server::CommandGroups* groups) { groups->Add(Commands()); }

std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts) {
  return std::make_unique<Reporter>(parts);
}

void Describe(server::Server& server, server::Report* out) {
  if (!out->Begin("stats")) return;
  const std::unique_ptr<engine::View> view = server.replica().NewView();
  const std::optional<types::NameIndex> index = types::NameIndex::Load(*view);
  const engine::PageRef root =
      index ? view->GetPage(types::RootOf(index->id, types::TreeKind::kElements)) : nullptr;
  out->Field("key_index_state", !index ? "off" : index->ready() ? "ready" : "building");
  out->Field("key_index_names", root != nullptr ? root->rows() : 0)
      .Gauge("Names in the key index.");
  out->Field("key_index_bytes", root != nullptr ? root->weight() : 0)
      .Gauge("Size of the names in the key index, before compression.");
}

}  // namespace

extern constinit const FeatureSpec kFeature = {.add_state = AddState,
                                               .options = &kOptionGroup,
                                               .add_commands = AddCommands,
                                               .make_service = MakeService,
                                               .describe = Describe};

}  // namespace metastore::key_index
