// The routes by which a command can run. Each one repeats the sequence of a PlainRun in its own
// way, and aborts the process where the result differs. tests/README.md lists what must hold.
#pragma once

#include <string_view>

#include "tests/routes/plain_run.h"

namespace metastore::routes {

// Runs the input on the route and the storage that its first two bytes select.
void CheckRoute(std::string_view input);
inline constexpr int kRoutes = 7;

void CheckTrials(PlainRun& plain);
void CheckDryRuns(PlainRun& plain);
void CheckWrappers(PlainRun& plain);
void CheckAborts(PlainRun& plain);
void CheckRestarts(PlainRun& plain);
void CheckBusyReplica(PlainRun& plain);
void CheckStandby(PlainRun& plain);
void CheckDeferredReads(PlainRun& plain);
void CheckOverHttp(PlainRun& plain);

// Whether a command that has this reply in the log must have the same outside it.
bool IsComparable(const Request& request, std::string_view reply);

// The Shape::opening that CheckWrappers needs.
Words EmptyWrapperScript();

}  // namespace metastore::routes
