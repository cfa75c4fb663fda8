// Bloom filters.
#include "features/bloom/module.h"
#include "machine/feature_spec.h"

namespace metastore::bloom {

extern constinit const FeatureSpec kFeature = {.module = BloomModule};

}  // namespace metastore::bloom
