#include "features/coordination/node/options.h"

#include "features/coordination/state/shared_values.h"

namespace metastore::coordination {
namespace {

using enum server::OptionType;
using server::kShared;
using server::OfCluster;
using server::Range;

constexpr server::OptionSpec kRows[] = {
    {"once-retention", kInteger, kShared<&SharedValues::retention_seconds>, "300",
     Range(1, 2592000, "s"), OfCluster(engine::kCoordination),
     "How long ONCE keeps a token and its reply."},
    {"once-max-bytes", kMemory, kShared<&SharedValues::max_bytes>, "256mb",
     Range(0, int64_t{64} << 30, "bytes"), OfCluster(engine::kCoordination),
     "Space for ONCE tokens and replies; at the limit, new tokens are refused."},
};

}  // namespace

constinit const server::OptionGroup kOptionGroup = {.title = "Safe retries", .options = kRows};

}  // namespace metastore::coordination
