// The only list of the features. Each is a folder here, and its line names the features that it
// includes. tests/base/layers_test.cc and `make without-test` read these lines.
#include "machine/feature_spec.h"

// clang-format off
#define METASTORE_FEATURES(FEATURE)                                 \
  FEATURE(changes)                                                  \
  FEATURE(coordination)                                             \
  FEATURE(eviction)                                                 \
  FEATURE(warming)                                                  \
  FEATURE(scrub)                                                    \
  FEATURE(key_index)                                                \
  FEATURE(http_commands)                                            \
  FEATURE(json)                                                     \
  FEATURE(bloom)                                                    \
  FEATURE(search, json)                                             \
  FEATURE(backup)                                                   \
  FEATURE(discovery)                                                \
  FEATURE(migration, backup, coordination, json)                    \
  FEATURE(space, migration)                                         \
  FEATURE(sharding, backup, changes, coordination, json, discovery) \
  /* The features start and stop in this order. */
// clang-format on

namespace metastore {

#define METASTORE_DECLARE(name, ...) \
  namespace name {                   \
  extern const FeatureSpec kFeature; \
  }
METASTORE_FEATURES(METASTORE_DECLARE)

std::span<const FeatureSpec* const> FeatureSpecs() {
#define METASTORE_ADDRESS(name, ...) &name::kFeature,
  static constexpr const FeatureSpec* kAll[] = {METASTORE_FEATURES(METASTORE_ADDRESS)};
  return kAll;
}

}  // namespace metastore
