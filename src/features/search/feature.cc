// Secondary indexes.
#include "commands/core/module.h"
#include "features/search/catalog.h"
#include "features/search/commands.h"
#include "features/search/index_trees.h"
#include "features/search/search.h"
#include "machine/feature_spec.h"
#include "server/node/server.h"
#include "server/report/report.h"

namespace metastore::search {
namespace {

void AddState(replica::FeatureSet* features) { features->Add<Search>(140); }

commands::Module SearchModule() { return {"search", Commands()}; }

void Describe(server::Server& server, server::Report* out) {
  if (!out->Begin("stats")) return;
  const std::unique_ptr<engine::View> view = server.replica().NewView();
  const std::vector<Index> indexes = AllIndexes(*view);
  uint64_t documents = 0, failures = 0;
  for (const Index& index : indexes) {
    const IndexTrees trees(*view, index);
    documents += trees.documents().size();
    failures += trees.CountFailures();
  }
  out->Field("search_indexes", indexes.size()).Gauge("Secondary indexes.");
  out->Field("search_documents", documents).Gauge("Documents in all indexes.");
  out->Field("search_failures", failures).Gauge("Keys that an index covers but cannot hold.");
}

}  // namespace

extern constinit const FeatureSpec kFeature = {
    .add_state = AddState, .module = SearchModule, .describe = Describe};

}  // namespace metastore::search
