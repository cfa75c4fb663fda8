#include "features/coordination/node/options.h"

#include "features/coordination/state/shared_values.h"

namespace metastore::coordination {
namespace {

using enum server::OptionType;
using enum server::OptionChange;
using server::kShared;
using server::Range;
using server::Settings;

constexpr server::OptionSpec kRows[] = {
    {"once-retention", kInteger, kShared<&SharedValues::retention_seconds>, "300",
     Range(1, 2592000, "s"), kClusterWide, "How long ONCE keeps a token and its reply."},
    {"once-max-bytes", kMemory, kShared<&SharedValues::max_bytes>, "256mb",
     Range(0, int64_t{64} << 30, "bytes"), kClusterWide,
     "Space for ONCE tokens and replies; at the limit, new tokens are refused."},
};

constexpr engine::StoredOption kStored[] = {
    {"once-retention", engine::kCoordination, engine::StoreIn<&SharedValues::retention_seconds>},
    {"once-max-bytes", engine::kCoordination, engine::StoreIn<&SharedValues::max_bytes>},
};

}  // namespace

constinit const server::OptionGroup kOptionGroup = {
    .title = "Safe retries", .options = kRows, .stored = kStored};

}  // namespace metastore::coordination
