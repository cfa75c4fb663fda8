#include "features/sharding/cli/order_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "cli/subcommands/progress.h"
#include "features/sharding/cli/requests.h"

namespace metastore::sharding {
namespace {

using shards::ShardId;

constexpr std::chrono::milliseconds kFirstWatchPause(20);
constexpr std::chrono::milliseconds kLongestWatchPause(250);

class OrderWatch {
 public:
  OrderWatch(ClusterLinks* links, const std::vector<uint64_t>& bytes, const SlotSet& slots)
      : links_(links),
        bytes_(bytes),
        slots_(slots),
        pending_(PendingSlots(links->map(), slots)),
        total_bytes_(BytesOf(pending_)),
        progress_("moving", total_bytes_) {}

  Status Run() {
    for (auto pause = kFirstWatchPause;; pause = std::min(2 * pause, kLongestWatchPause)) {
      AddParties();
      bool is_idle = true;
      for (auto& [shard, party] : parties_) {
        const Status polled = Poll(shard, &party);
        if (!polled.ok() && !MayPass(polled)) return polled;
        if (!polled.ok()) Notify(&party, "Waiting: " + polled.message());
        is_idle &= polled.ok() && !Concerns(party.state->outgoing) && !party.state->incoming;
      }
      const SlotSet pending = PendingSlots(links_->map(), slots_);
      if (std::exchange(pending_, pending) != pending) aborts_ = 0;
      ShowProgress();
      if (is_idle && pending_.empty()) return Status::Ok();
      if (aborts_ >= kMaxAbortsInARow) {
        return Status::IoError(fmt::format(
            "{} moves in a row were aborted, the last one {}. The cluster keeps trying; run this "
            "command again to wait for it, or stop it with metaStore shard cancel",
            aborts_, last_abort_));
      }
      std::this_thread::sleep_for(pause);
    }
  }

 private:
  struct Party {
    std::optional<ShardState> state;  // when it last answered
    std::string notice;               // the last one that was printed about it
  };

  // A move that waits for some other, silent shard does not hold up these orders.
  bool Concerns(const std::optional<ShardState::Move>& move) const {
    return move && parties_.contains(static_cast<ShardId>(move->other_shard));
  }

  uint64_t BytesOf(const SlotSet& slots) const {
    uint64_t sum = 0;
    for (const int slot : slots.Slots()) sum += bytes_[static_cast<size_t>(slot)];
    return sum;
  }

  // The sources and targets of the orders. They learn of a change of the orders from shard 0.
  void AddParties() {
    const shards::ShardMap& map = links_->map();
    for (const shards::MoveOrder& order : map.orders) {
      for (const int slot : map.Pending(order).Slots()) {
        if (!slots_.Contains(slot)) continue;
        parties_.try_emplace(map.OwnerOf(slot).shard);
        parties_.try_emplace(order.to);
      }
    }
  }

  // The map is read first, so that a move that it shows as done cannot be missed as open.
  Status Poll(ShardId shard, Party* party) {
    RETURN_IF_ERROR(links_->Refresh(shard));
    const Result<ShardState> state = FetchState(links_, shard);
    RETURN_IF_ERROR(state.status());
    const std::optional<ShardState> before = std::exchange(party->state, *state);
    const std::string& error = state->last_error;
    if (!before || error.empty()) return Status::Ok();
    // A move that is refused before it begins leaves an error, but no abort.
    const bool is_stuck =
        !before->outgoing && !state->outgoing && links_->map().SlotsOf(shard).Overlaps(pending_);
    if (state->aborted > before->aborted) {
      aborts_ += state->aborted - before->aborted;
      last_abort_ = fmt::format("from shard {} {}", shard, error);
      Notify(party, "A move will be repeated; it was aborted " + last_abort_);
    } else if (is_stuck && !party->notice.ends_with(error)) {
      Notify(party, fmt::format("Waiting for shard {}, whose last move failed: {}", shard, error));
    }
    return Status::Ok();
  }

  static void Notify(Party* party, const std::string& notice) {
    if (std::exchange(party->notice, notice) != notice) PrintNotice(notice);
  }

  // The bar stands still after an abort, until the lost work is made up.
  void ShowProgress() {
    uint64_t left = BytesOf(pending_);
    for (const auto& [shard, party] : parties_) {
      if (party.state && party.state->incoming)
        left -= std::min(left, party.state->incoming->bytes);
    }
    const uint64_t done = std::max(shown_bytes_, total_bytes_ - std::min(left, total_bytes_));
    progress_.Add(done - std::exchange(shown_bytes_, done));
  }

  ClusterLinks* const links_;
  const std::vector<uint64_t>& bytes_;
  const SlotSet& slots_;
  SlotSet pending_;
  const uint64_t total_bytes_;
  uint64_t shown_bytes_ = 0;
  Progress progress_;
  std::map<ShardId, Party> parties_;
  uint64_t aborts_ = 0;  // since a slot last moved
  std::string last_abort_;
};

}  // namespace

SlotSet PendingSlots(const shards::ShardMap& map, const SlotSet& slots) {
  SlotSet pending;
  for (const shards::MoveOrder& order : map.orders) pending |= map.Pending(order);
  return pending &= slots;
}

Status CheckNoOpenGiveUp(const shards::ShardMap& map) {
  for (const shards::Shard& shard : map.shards) {
    if (shard.status != shards::ShardStatus::kRemoved || map.SlotsOf(shard.id).empty()) continue;
    return Status::InvalidArgument(fmt::format(
        "shard {0} is being given up; finish that with metaStore shard remove {0} --accept-loss",
        shard.id));
  }
  return Status::Ok();
}

Status WatchOrders(ClusterLinks* links, const std::vector<uint64_t>& bytes, const SlotSet& slots) {
  return OrderWatch(links, bytes, slots).Run();
}

}  // namespace metastore::sharding
