#include "features/changes/node/options.h"

#include "features/changes/shared_values.h"

namespace metastore::changes {
namespace {

using enum server::OptionType;
using server::kAny;
using server::kShared;
using server::OfCluster;
using server::Range;

constexpr server::OptionSpec kRows[] = {
    {"change-stream", kText, kShared<&engine::ClusterSettings::change_stream>, "", kAny,
     OfCluster(engine::kCoordination),
     "Key of the stream in database 0 that records every change; empty turns it off."},
    {"change-stream-keys", kList, kShared<&SharedValues::keys>, "", kAny,
     OfCluster(engine::kCoordination),
     "Glob patterns of the keys whose changes are recorded; empty means all."},
    {"change-stream-values", kBool, kShared<&SharedValues::values>, "no", kAny,
     OfCluster(engine::kCoordination), "Include the values of strings in the change stream."},
    {"change-stream-max-value", kMemory, kShared<&SharedValues::max_value_bytes>, "64kb",
     Range(0, 1 << 20, "bytes"), OfCluster(engine::kCoordination),
     "Longer values are left out of the change stream."},
    {"change-stream-maxlen", kInteger, kShared<&SharedValues::maxlen>, "1000000",
     Range(1, int64_t{1} << 40, "entries"), OfCluster(engine::kCoordination),
     "Length of the change stream; older entries are trimmed, even if unread."},
    {"change-stream-max-bytes", kMemory, kShared<&SharedValues::max_bytes>, "1gb",
     Range(64 << 10, INT64_MAX, "bytes"), OfCluster(engine::kBoundedWork),
     "Size of the change stream; older entries are trimmed, even if unread."},
};

}  // namespace

constinit const server::OptionGroup kOptionGroup = {.title = "Change stream", .options = kRows};

}  // namespace metastore::changes
