// The sequential specification of revisions and of a lock with a register that it fences, as steps
// for the linearizability checker. Results are strings; none stands for null, CONFLICT or NOTHELD.
//
// A token or revision that a step takes as an argument has been returned by an earlier operation.
#pragma once

#include <cstdint>
#include <string>

#include "tests/cluster/linearizability.h"

namespace metastore::cluster_test::model {

// The result of a conditional GETSET on a missing key.
inline constexpr char kNoValue[] = "-";

Operation::Step Revision();
Operation::Step SwapIfRevision(int64_t revision, const std::string& value);
Operation::Step Delete();

// The lock may expire at any time from `ttl_ns` after the call.
Operation::Step Acquire(const std::string& owner, int64_t ttl_ns);
Operation::Step Renew(const std::string& owner, int64_t ttl_ns);
Operation::Step Release(const std::string& owner);
Operation::Step Owner();
Operation::Step SwapIfLocked(int64_t token, const std::string& value);

}  // namespace metastore::cluster_test::model
