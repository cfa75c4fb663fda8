// Renders an Overview for the status page (JSON) and for `metaStore status` (text). Both come from
// the same formatted tables. Bytes outside printable ASCII appear as \xNN, so a key cannot break
// the JSON or control a terminal.
#pragma once

#include <span>
#include <string>

#include "server/node/slow_log.h"
#include "server/report/overview.h"

namespace metastore::server {

std::string StatusText(const Overview& overview, std::span<const SlowLog::Entry> slow);
// Also holds the latency histograms, whose differences the page plots.
std::string StatusJson(const Overview& overview, std::span<const SlowLog::Entry> slow);

}  // namespace metastore::server
