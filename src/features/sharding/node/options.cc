#include "features/sharding/node/options.h"

namespace metastore::sharding {
namespace {

using enum server::OptionType;
using server::kOwn;
using server::OfCluster;
using server::Range;

constexpr server::OptionSpec kRows[] = {
    {"shard-move-batch", kMemory, kOwn<&OptionValues::shard_move_batch_bytes>, "1gb",
     Range(1 << 10, INT64_MAX, "bytes"), OfCluster(engine::kBoundedWork),
     "Data that changes its shard in one step; a larger slot moves alone.",
     server::OptionTier::kAdvanced},
    {"shard-move-rate", kMemory, kOwn<&OptionValues::shard_move_bytes_per_s>, "0",
     Range(0, INT64_MAX, "bytes/s"), OfCluster(engine::kBoundedWork),
     "Bandwidth of each shard for copying slots to another; 0 adapts it to the clients' load.",
     server::OptionTier::kAdvanced},
};

}  // namespace

constinit const server::OptionGroup kOptionGroup = {.title = "Moving slots between shards",
                                                    .options = kRows};

}  // namespace metastore::sharding
