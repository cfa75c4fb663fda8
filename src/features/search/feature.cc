// Secondary indexes.
#include "commands/core/module.h"
#include "features/search/commands.h"
#include "features/search/node/options.h"
#include "features/search/node/service.h"
#include "features/search/search.h"
#include "machine/feature_spec.h"

namespace metastore::search {
namespace {

void AddState(replica::FeatureSet* features) { features->Add<Search>(140); }

commands::Module SearchModule() { return {"search", Commands()}; }

}  // namespace

extern constinit const FeatureSpec kFeature = {.add_state = AddState,
                                               .module = SearchModule,
                                               .options = &kOptionGroup,
                                               .make_service = MakeService,
                                               .describe = Describe};

}  // namespace metastore::search
