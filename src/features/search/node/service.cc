#include "features/search/node/service.h"

#include <atomic>
#include <chrono>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/log.h"
#include "base/ticker.h"
#include "config/config.h"
#include "disk/layout.h"
#include "features/search/arguments.h"
#include "features/search/derived/follower.h"
#include "features/search/index_trees.h"
#include "features/search/node/idle_watch.h"
#include "features/search/node/options.h"
#include "replica/threaded_replica.h"
#include "server/node/server.h"

namespace metastore::search {
namespace {

constexpr std::chrono::milliseconds kIdleInterval{500};
constexpr std::chrono::milliseconds kFollowInterval{10};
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

std::optional<replica::Alarm> MemoryAlarm(const Follower::Totals& derived) {
  constexpr std::string_view kRemedy = "Raise it with CONFIG SET on each node";
  if (derived.is_full) {
    return replica::Alarm{
        "search_memory_full",
        fmt::format("text and vector queries are slow, because {} documents do not "
                    "fit into search-memory. {}",
                    derived.lag, kRemedy),
        false};
  }
  if (!derived.is_nearly_full) return std::nullopt;
  return replica::Alarm{"search_memory_low",
                        fmt::format("over {} % of search-memory is in use, and text and vector "
                                    "queries become slow once it is full. {}",
                                    Follower::kNearlyFullPercent, kRemedy),
                        false};
}

class Service final : public server::NodeService {
 public:
  explicit Service(const server::NodeParts& parts)
      : server_(parts.server),
        follower_({engine::PathOf(server_.config().settings()->data_dir, engine::Part::kSearch)}),
        idle_watch_(&parts.replica, parts.new_lane()) {
    server_.Provide(this);
  }

  // Not in EverySecond, because the check may wait for the disk and other features share that
  // thread.
  void Start() override {
    thread_.emplace("search", kIdleInterval, [this] { Run(); });
  }
  void Stop() override {
    is_stopping_ = true;
    thread_.reset();
    Save(/*all=*/true);
  }

  Follower::Totals derived() const {
    const MutexLock lock(mutex_);
    return derived_;
  }

 private:
  int64_t NowMs() const { return server_.clock().BootNs() / 1'000'000; }

  // Returns when no index has TEXT or VECTOR fields.
  void Run() {
    for (bool has_content = true; has_content && !is_stopping_;) {
      if (NowMs() >= next_check_ms_) Check();
      const bool has_more = Follow();
      has_content = follower_.totals().indexes > 0;
      if (has_content && !has_more) std::this_thread::sleep_for(kFollowInterval);
    }
  }

  bool Follow() {
    follower_.SetMaxBytes(
        static_cast<uint64_t>(server_.config().settings()->Of<OptionValues>().memory_bytes));
    const bool has_more = follower_.Advance(*server_.replica().NewView(), NowMs());
    const MutexLock lock(mutex_);
    derived_ = follower_.totals();
    return has_more;
  }

  void Check() {
    next_check_ms_ = NowMs() + 1000;
    idle_watch_.Check(NowMs());
    Save(/*all=*/false);
    const Totals totals = CountAll(*server_.replica().NewView());
    if (quiet_checks_ > 0 && --quiet_checks_ > 0) return;
    if (totals.failures > std::exchange(logged_failures_, totals.failures)) Warn(totals.warning);
    const std::optional<replica::Alarm> alarm = MemoryAlarm(follower_.totals());
    const std::string name = alarm ? alarm->name : "";
    if (name != std::exchange(logged_alarm_, name) && alarm) Warn(alarm->message);
  }

  void Warn(std::string_view text) {
    log::warn("{}", text);
    quiet_checks_ = kChecksBetweenWarnings;
  }

  void Save(bool all) {
    if (server_.DiskNearlyFull()) return;
    if (const Status status = follower_.Save(NowMs(), all); !status.ok()) {
      log::warn("{}; a restart will index more text and vectors again", status.message());
    }
  }

  server::Server& server_;
  Follower follower_;
  IdleWatch idle_watch_;
  int64_t next_check_ms_ = 0;
  uint64_t logged_failures_ = 0;
  std::string logged_alarm_;
  int quiet_checks_ = 0;
  mutable Mutex mutex_;
  Follower::Totals derived_ GUARDED_BY(mutex_);
  std::atomic<bool> is_stopping_ = false;
  std::optional<Ticker> thread_;
};

}  // namespace

std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts) {
  return std::make_unique<Service>(parts);
}

void Describe(server::Server& server, server::Report* out) {
  if (!out->Begin("stats")) return;
  const Totals totals = CountAll(*server.replica().NewView());
  out->Field("search_indexes", totals.indexes).Gauge("Secondary indexes.");
  out->Field("search_documents", totals.documents).Gauge("Documents in all indexes.");
  out->Field("search_failures", totals.failures)
      .Gauge("Keys that an index covers but holds only in part, or not at all.");
  if (totals.failures > 0) out->alarms.push_back({"index_failures", totals.warning, false});
  const Service* const service = server.Find<Service>();
  const Follower::Totals derived = service != nullptr ? service->derived() : Follower::Totals();
  out->Field("search_memory_bytes", derived.bytes)
      .Gauge("Word postings and vectors in memory.")
      .Holds("search", "Search indexes");
  out->Field("search_lag", derived.lag)
      .Gauge(
          "Documents whose text and vectors each query must read, because they are not in memory.");
  out->Field("search_added", derived.added)
      .Counter("Documents whose text and vectors were put into memory.", "search_added_total");
  if (auto alarm = MemoryAlarm(derived)) out->alarms.push_back(std::move(*alarm));
}

}  // namespace metastore::search
