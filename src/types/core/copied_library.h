// Marks a function library that came from another shard instead of from a client. A client that is
// sending FUNCTION LOAD to each master may still arrive with the same code, and must succeed.
#pragma once

#include <cstdint>

namespace metastore::types {

// A bit of Library::version, which StoreLibrary keeps. No Txn::NewVersion is that high.
inline constexpr uint64_t kCopiedLibrary = uint64_t{1} << 63;

}  // namespace metastore::types
