#include "engine/core/machine_version.h"

namespace metastore::engine {

constinit const uint8_t kMachineVersion = kNewestVersion;

}  // namespace metastore::engine
