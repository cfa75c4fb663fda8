#include "tests/routes/routes.h"

#include <array>

namespace metastore::routes {

void CheckRoute(std::string_view input) {
  struct Route {
    void (*check)(PlainRun&);
    Shape shape;
    // RocksDB takes longer to open than most sequences take to run.
    int rocksdb_odds = 16;
  };
  static const std::array<Route, kRoutes> routes = {{
      {CheckTrials, {.shares_entries = false}},
      {CheckDryRuns, {}},
      {CheckWrappers, {.has_limits = false, .opening = EmptyWrapperScript()}},
      {CheckAborts, {}},
      {CheckRestarts, {}},
      {[](PlainRun& plain) {
         CheckBusyReplica(plain);
         CheckDeferredReads(plain);
       },
       {},
       3},
      {CheckStandby, {}},
  }};
  if (input.size() < kSetupBytes) return;
  const Route& route = routes[static_cast<uint8_t>(input[0]) % routes.size()];
  Shape shape = route.shape;
  if (static_cast<uint8_t>(input[1]) % route.rocksdb_odds == 1)
    shape.storage = Node::Storage::kRocksDb;
  PlainRun plain(input, shape);
  CheckOverHttp(plain);
  route.check(plain);
}

}  // namespace metastore::routes
