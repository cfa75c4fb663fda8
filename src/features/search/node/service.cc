#include "features/search/node/service.h"

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/ticker.h"
#include "features/search/arguments.h"
#include "features/search/index_trees.h"
#include "server/node/server.h"

namespace metastore::search {
namespace {

constexpr std::chrono::seconds kCheckInterval{1};
constexpr int kChecksBetweenWarnings = 60;

struct Totals {
  uint64_t indexes = 0;
  uint64_t documents = 0;
  uint64_t failures = 0;
  // It names no key, because whoever may read INFO or the log need not have access to keys.
  std::string warning = {};
};

Totals CountAll(const engine::View& view) {
  Totals totals;
  for (const Index& index : AllIndexes(view)) {
    const IndexTrees trees(view, index);
    ++totals.indexes;
    totals.documents += trees.documents().size();
    totals.failures += trees.CountFailures();
    if (const std::optional<Failure> first = trees.FirstFailure();
        first && totals.warning.empty()) {
      totals.warning = fmt::format(
          "queries of the index {} can miss {} keys ({}). FT.INFO names one; correct or delete it",
          Quoted(index.name), trees.CountFailures(), first->reason);
    }
  }
  return totals;
}

class Service final : public server::NodeService {
 public:
  explicit Service(server::Server& server) : server_(server) {}

  // Not in EverySecond, because the check may wait for the disk and other features share that
  // thread.
  void Start() override {
    checks_.emplace("search", kCheckInterval, [this] { LogFailures(); });
  }
  void Stop() override { checks_.reset(); }

 private:
  void LogFailures() {
    if (quiet_checks_ > 0 && --quiet_checks_ > 0) return;
    const Totals totals = CountAll(*server_.replica().NewView());
    if (totals.failures > std::exchange(logged_failures_, totals.failures)) {
      log::warn("{}", totals.warning);
      quiet_checks_ = kChecksBetweenWarnings;
    }
  }

  server::Server& server_;
  uint64_t logged_failures_ = 0;
  int quiet_checks_ = 0;
  std::optional<Ticker> checks_;
};

}  // namespace

std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts) {
  return std::make_unique<Service>(parts.server);
}

void Describe(server::Server& server, server::Report* out) {
  if (!out->Begin("stats")) return;
  const Totals totals = CountAll(*server.replica().NewView());
  out->Field("search_indexes", totals.indexes).Gauge("Secondary indexes.");
  out->Field("search_documents", totals.documents).Gauge("Documents in all indexes.");
  out->Field("search_failures", totals.failures)
      .Gauge("Keys that an index covers but holds only in part, or not at all.");
  if (totals.failures > 0) out->alarms.push_back({"index_failures", totals.warning, false});
}

}  // namespace metastore::search
