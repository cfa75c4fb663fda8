// The feature that removes expired and deleted data, and converts collections of the old layout.
#pragma once

#include <memory>

#include "machine/feature.h"

namespace metastore::replica {

std::unique_ptr<Feature> MakeCleanup();

}  // namespace metastore::replica
