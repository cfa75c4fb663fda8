// Verifies the copy in two passes. The first reads everything while the source takes writes, so
// busy keys differ. The second reads only those again, behind the fence, where they must be equal.
#pragma once

#include <cstddef>

#include "features/migration/cli/compare/comparison.h"
#include "features/migration/cli/cutover/deployment.h"

namespace metastore::migration {

inline constexpr size_t kMaxBusyKeys = 100'000;

// Returns the keys that differed. With `skips_unsupported`, it names the keys that were left out.
Result<KeysByDatabase> CompareAll(const Deployment& source, const client::Endpoint& target,
                                  bool skips_unsupported = false);

// Describes some of the keys and libraries of the source that the target lacks or has changed.
Result<std::vector<std::string>> FindLosses(const Deployment& source,
                                            const client::Endpoint& target);

// Also compares the functions. Prints the differences and fails if there are any.
Status CompareAgain(const Deployment& source, const client::Endpoint& target,
                    const KeysByDatabase& keys, bool skips_unsupported = false);

}  // namespace metastore::migration
