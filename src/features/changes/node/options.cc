#include "features/changes/node/options.h"

#include "features/changes/shared_values.h"

namespace metastore::changes {
namespace {

using enum server::OptionType;
using enum server::OptionChange;
using server::kAny;
using server::kShared;
using server::Range;
using server::Settings;

constexpr server::OptionSpec kRows[] = {
    {"change-stream", kText, &Settings::change_stream, "", kAny, kClusterWide,
     "Key of the stream in database 0 that records every change; empty turns it off."},
    {"change-stream-keys", kList, kShared<&SharedValues::keys>, "", kAny, kClusterWide,
     "Glob patterns of the keys whose changes are recorded; empty means all."},
    {"change-stream-values", kBool, kShared<&SharedValues::values>, "no", kAny, kClusterWide,
     "Include the values of strings in the change stream."},
    {"change-stream-max-value", kMemory, kShared<&SharedValues::max_value_bytes>, "64kb",
     Range(0, 1 << 20, "bytes"), kClusterWide, "Longer values are left out of the change stream."},
    {"change-stream-maxlen", kInteger, kShared<&SharedValues::maxlen>, "1000000",
     Range(1, int64_t{1} << 40, "entries"), kClusterWide,
     "Length of the change stream; older entries are trimmed, even if unread."},
    {"change-stream-max-bytes", kMemory, kShared<&SharedValues::max_bytes>, "1gb",
     Range(64 << 10, INT64_MAX, "bytes"), kClusterWide,
     "Size of the change stream; older entries are trimmed, even if unread."},
};

constexpr engine::StoredOption kStored[] = {
    {"change-stream", engine::kCoordination,
     engine::StoreIn<&engine::ClusterSettings::change_stream>},
    {"change-stream-keys", engine::kCoordination, engine::StoreIn<&SharedValues::keys>},
    {"change-stream-values", engine::kCoordination, engine::StoreIn<&SharedValues::values>},
    {"change-stream-max-value", engine::kCoordination,
     engine::StoreIn<&SharedValues::max_value_bytes>},
    {"change-stream-maxlen", engine::kCoordination, engine::StoreIn<&SharedValues::maxlen>},
    {"change-stream-max-bytes", engine::kBoundedWork, engine::StoreIn<&SharedValues::max_bytes>},
};

}  // namespace

constinit const server::OptionGroup kOptionGroup = {
    .title = "Change stream", .options = kRows, .stored = kStored};

}  // namespace metastore::changes
