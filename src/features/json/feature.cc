// JSON documents.
#include "features/json/module.h"
#include "machine/feature_spec.h"

namespace metastore::json {

extern constinit const FeatureSpec kFeature = {.module = JsonModule};

}  // namespace metastore::json
