// How a watch begins, and the text of its events.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "features/changes/change.h"
#include "machine/shards/shard_map.h"
#include "net/keys/watch.h"

namespace metastore::changes {

inline constexpr std::string_view kMissedChangesError =
    "the change stream lacks changes after this event ID, because it was trimmed or reconfigured; "
    "read the keys again and watch from the new event ID";

inline constexpr std::string_view kWatchRevokedError =
    "the credentials or permissions of this watch were revoked";

// A flush names its shard, if there are several.
std::string FormatEvent(std::string_view id, const Change& change,
                        std::optional<shards::ShardId> shard = {});
// Without data it is no event, but clients take over the ID.
std::string FormatPosition(std::string_view id);
std::string FormatError(std::string_view error, std::string_view why);

// A 409 unless the change stream records all of the watched keys.
std::optional<net::HttpResponse> CheckWatchCoverage(const engine::View& view,
                                                    const net::WatchRequest& watch);
net::HttpResponse EventStreamHead();
// See EventSource::open.
net::HttpResponse OpenWatch(const engine::View& view, std::optional<types::StreamId> after,
                            net::WatchRequest* watch);

}  // namespace metastore::changes
