#include "server/dispatch/held_commands.h"

#include <algorithm>
#include <vector>

#include "base/check.h"
#include "machine/routing/gate.h"

namespace metastore::server {
namespace {

// Its cancellation may be in the log already, so it would join the wait queues for good.
bool IsAbandonedTry(const Batches::Target& target) {
  const Session& session = *target.session;
  return IsTry(session, target.slot) &&
         (session.closed() || session.waiter->end == Waiter::End::kInputEnded);
}

}  // namespace

void HeldCommands::Add(Batches::Target&& target, std::string_view item, int64_t since_ns,
                       int64_t deadline_ns) {
  Queue& queue = by_session_[target.session];
  const uint64_t slot = target.slot.number();
  queue.emplace(slot, Held{std::move(target), std::string(item), since_ns, deadline_ns});
  fenced_ = true;
}

bool HeldCommands::EndOfTurn(int64_t now_ns) {
  if (fenced_) {
    batches_->Flush();
    if (batches_->has_writes_in_flight()) return false;
    batches_->BeginRound();
    fenced_ = false;
  } else if (empty() || (slots_->version() == judged_version_ && now_ns < deadline_ns_)) {
    return false;
  }
  judged_version_ = slots_->version();
  deadline_ns_ = INT64_MAX;
  for (auto it = by_session_.begin(); it != by_session_.end();) {
    Release(&it->second, now_ns);
    it = it->second.empty() ? by_session_.erase(it) : std::next(it);
  }
  batches_->Flush();
  return true;
}

void HeldCommands::Release(Queue* queue, int64_t now_ns) {
  replica::Item item;
  for (; !queue->empty(); queue->erase(queue->begin())) {
    Held& held = queue->begin()->second;
    std::string_view encoded = held.item;
    CHECK_OK(TakeItem(&encoded, &item));
    const Session& session = *held.target.session;
    const Delay delay = {WaitsFor::kSlots, held.since_ns};
    const bool abandoned =
        IsAbandonedTry(held.target) || batches_->Refusal(session, delay) != nullptr;
    if (!abandoned && !MustWait(held.target, item)) {
      batches_->AddAgain(item, held.item.size(), std::move(held.target), delay);
    } else if (abandoned || now_ns >= held.deadline_ns) {
      batches_->GiveUp(std::move(held.target), resp::kMoveUndecided);
    } else {
      deadline_ns_ = std::min(deadline_ns_, held.deadline_ns);
      return;
    }
  }
}

bool HeldCommands::MustWait(const Batches::Target& target, const replica::Item& item) const {
  if (slots_->states() == nullptr) return false;
  routing::Demand demand = slots_->NewDemand();
  if (item.kind == replica::ItemKind::kWait) {
    // The item may only refer to a shape.
    const std::vector<std::string>& words = target.session->waiter->args;
    demand.Add(std::vector<std::string_view>(words.begin(), words.end()));
  } else {
    demand.Add(item);
  }
  return demand.Judge(*slots_->states()) == routing::Verdict::kHold;
}

}  // namespace metastore::server
