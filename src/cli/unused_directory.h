// A first start with a mistake in `cluster`, `id` or `join` leaves a data directory that names the
// wrong cluster or member. Until its node has voted or stored an entry, it has promised nothing, so
// the next start may replace it by an empty one.
#pragma once

#include <string>

#include "base/status.h"
#include "config/settings.h"
#include "net/peer/join.h"

namespace metastore {

// Empties the data directory if it is such a one, and the options name another cluster or member.
// `cluster` is the name that the options would give to a new cluster.
Status DiscardUnusedDirectory(const server::Settings& settings, const std::string& cluster,
                              const net::JoinCredentials& credentials);

}  // namespace metastore
