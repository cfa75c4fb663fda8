// Reporter: turns this node's counters into its reports for the balance (../balance.h).
#pragma once

#include <atomic>
#include <cstdint>

#include "replica/log_access.h"
#include "server/node/node_service.h"
#include "types/core/index_ledger.h"

namespace metastore::key_index {

class Reporter final : public server::NodeService {
 public:
  explicit Reporter(const server::NodeParts& parts);
  void EverySecond() override;

  // While the index existed. Any thread.
  uint64_t saved_ms() const { return saved_ * types::kNsPerRecord / 1'000'000; }
  uint64_t cost_ms() const { return cost_ * types::kNsPerRecord / 1'000'000; }

 private:
  // The growth of the counters since the last call, as what was saved less what it cost.
  int64_t TakeGain(bool exists, bool is_ready);
  bool HasRoom(uint64_t index_bytes) const;

  server::Server& server_;
  replica::LogAccess log_;
  replica::LogAccess::Pending pending_;
  struct {
    uint64_t spared_records, walk_work, changed_names, demands, page_work;
  } seen_ = {};
  // Only one of the two routes can be observed at a time, so the other's price is remembered.
  double work_per_record_ = 1;
  double page_work_per_name_ = 0;
  int64_t unreported_ = 0;
  std::atomic<uint64_t> saved_ = 0, cost_ = 0;
};

}  // namespace metastore::key_index
