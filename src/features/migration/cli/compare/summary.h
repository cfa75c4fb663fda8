// Summary: a few kilobytes that tell later whether a dataset has been written. Expiry alone must
// not count, so the hashes of keys and fields are added up in buckets by their expiry time. A
// bucket that lies in the future must be unchanged, and the others can only have lost members. Each
// bucket is an eighth as wide as it is far from `base_ms`.
#pragma once

#include <string>
#include <string_view>

#include "features/migration/cli/compare/dataset.h"

namespace metastore::migration {

// summary := base_ms (bucket count sum)*
Result<std::string> Summarize(Dataset* dataset);
Result<bool> IsUnwrittenSince(Dataset* dataset, std::string_view summary);

}  // namespace metastore::migration
