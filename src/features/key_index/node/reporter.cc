#include "features/key_index/node/reporter.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "config/config.h"
#include "disk/volumes.h"
#include "engine/core/released_versions.h"
#include "engine/pages/page_read_meter.h"
#include "features/key_index/balance.h"
#include "features/key_index/key_index.h"
#include "replica/roles/disk_room.h"
#include "replica/threaded_replica.h"
#include "server/node/server.h"
#include "types/core/name_index.h"

namespace metastore::key_index {
namespace {

// In the units of index_ledger.h: editing a cached page, and reading and decoding one.
constexpr double kWorkPerName = 16;
constexpr uint64_t kWorkPerPage = 150;
constexpr int64_t kWorkPerReport = 250'000;
// For each second. It halves a remembered price in about a day.
constexpr double kDecay = 0.999992;
constexpr uint64_t kMinMarginBytes = 64 << 20;

double Growth(uint64_t now, uint64_t* seen) {
  return static_cast<double>(now - std::exchange(*seen, now));
}

}  // namespace

Reporter::Reporter(const server::NodeParts& parts)
    : server_(parts.server), log_(&parts.replica, parts.new_lane()) {
  server_.Provide(this);
}

int64_t Reporter::TakeGain(bool exists, bool is_ready) {
  const types::IndexLedger& ledger = types::index_ledger;
  const engine::PageReadMeter& pages = engine::page_read_meter;
  const double records = Growth(ledger.spared_records, &seen_.spared_records);
  const double walk_work = Growth(ledger.walk_work, &seen_.walk_work);
  const double names = Growth(ledger.changed_names, &seen_.changed_names);
  const double page_work = Growth(
      pages.reads * kWorkPerPage + static_cast<uint64_t>(pages.disk_ns) / types::kNsPerRecord,
      &seen_.page_work);
  if (!is_ready && records > 0) work_per_record_ = std::max(1.0, walk_work / records);
  // A quiet second says little, so the price follows the last thousands of names.
  if (is_ready && names > 0) {
    page_work_per_name_ += (page_work - names * page_work_per_name_) / (names + 5000);
  }
  page_work_per_name_ *= kDecay;

  const double saved = records * work_per_record_;
  const double cost = names * kWorkPerName + (exists ? page_work : names * page_work_per_name_);
  if (is_ready) saved_ += static_cast<uint64_t>(saved);
  if (exists) cost_ += static_cast<uint64_t>(cost);
  return Growth(ledger.demands, &seen_.demands) > 0 ? kMaxGain : static_cast<int64_t>(saved - cost);
}

// The margin is for the writes that arrive until compactions have freed the index's space.
bool Reporter::HasRoom(uint64_t index_bytes) const {
  const auto settings = server_.config().settings();
  const auto reserve = static_cast<uint64_t>(settings->disk_reserve_bytes);
  return replica::FreeDiskBytes(VolumeOf(settings->data_dir, engine::Part::kState)) >=
         reserve + std::max(reserve, kMinMarginBytes) + index_bytes;
}

void Reporter::EverySecond() {
  const std::unique_ptr<engine::View> view = log_.replica().NewView();
  const std::optional<types::NameIndex> index = types::NameIndex::Load(*view);
  const Balance balance = Balance::Load(*view).value_or(Balance());
  engine::page_read_meter.collection = index ? index->id : 0;
  unreported_ =
      std::min(kMaxGain, unreported_ + TakeGain(index.has_value(), index && index->ready()));
  if (engine::ReadClusterSettings(*view).Shared<SharedValues>().mode != "auto" ||
      (!index && balance.credit == 0 && unreported_ < 0)) {
    unreported_ = 0;
    return;
  }
  const bool is_due = balance.wanted_ms != 0;
  const bool has_room = !(index || is_due) || HasRoom(is_due ? balance.disk_bytes : 0);
  if ((has_room && !is_due && std::abs(unreported_) < kWorkPerReport) ||
      (pending_.valid() &&
       pending_.wait_for(std::chrono::seconds(0)) != std::future_status::ready)) {
    return;
  }
  const std::string gain = std::to_string(std::exchange(unreported_, 0));
  replica::BatchBuilder batch;
  batch.Add(kIndexNames, 2, 0, std::vector<std::string_view>{has_room ? "room" : "full", gain});
  pending_ = log_.Submit(std::move(batch));
}

}  // namespace metastore::key_index
