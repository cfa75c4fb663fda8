#include "features/sharding/node/http/shard_calls.h"

#include <utility>

#include "config/config.h"
#include "features/sharding/node/service.h"
#include "machine/shards/items.h"
#include "net/io_loop.h"
#include "replica/patience.h"

namespace metastore::sharding {
namespace {

// The other shard answers within its own request timeout, and a large value takes time to send.
constexpr int64_t kTimeoutsPerCall = 2;
constexpr size_t kSlowestBytesPerMs = 10'000;
constexpr int64_t kLeastPauseMs = 1200;
// After a pause, the connections that have waited are accepted within this time.
constexpr int64_t kAcceptMs = 50;

}  // namespace

bool LoopDoor::Post(const std::shared_ptr<LoopDoor>& door, std::function<void()> task) {
  const MutexLock lock(door->mutex_);
  if (door->loop_ == nullptr) return false;
  door->loop_->Post([door, task = std::move(task)] {
    if (door->is_open()) task();
  });
  return true;
}

void LoopDoor::Close() {
  const MutexLock lock(mutex_);
  loop_ = nullptr;
}

bool LoopDoor::is_open() {
  const MutexLock lock(mutex_);
  return loop_ != nullptr;
}

ShardCalls::ShardCalls(net::IoLoop* loop)
    : server_(&loop->server()), door_(std::make_shared<LoopDoor>(loop)) {}

void ShardCalls::Refresh() {
  const shards::Published& published = shards::PublishedOf(server_->replica().interest());
  const uint64_t version = published.version();
  if (std::exchange(version_, version) == version) return;
  states_ = published.states();
  map_ = published.map();
}

const shards::ShardMap* ShardCalls::map() {
  Refresh();
  return map_.get();
}

bool ShardCalls::HasSlot(int slot) {
  if (map() == nullptr || states_ == nullptr) return true;
  const engine::SlotState state = states_->Of(slot);
  return IsReadable(state) || state == engine::SlotState::kPrepared ||
         state == engine::SlotState::kUnverified;
}

void ShardCalls::Call(shards::ShardId to, std::string message, Done done, int64_t expires_ms) {
  queues_[to].waiting.push_back(
      {std::move(message), std::move(done), now_ms() + request_timeout_ms(), expires_ms});
  SendWaiting(to);
}

void ShardCalls::SendWaiting(shards::ShardId to) {
  Queue& queue = queues_[to];
  while (!queue.waiting.empty() && queue.in_flight.size() < kMaxCallsPerShard) {
    Waiting call = std::move(queue.waiting.front());
    queue.waiting.pop_front();
    const int64_t deadline_ms = now_ms() + kTimeoutsPerCall * request_timeout_ms() +
                                static_cast<int64_t>(call.message.size() / kSlowestBytesPerMs);
    const uint64_t id = next_id_++;
    const auto answer = [this, to, id, door = door_](Result<std::string> reply) {
      LoopDoor::Post(door, [this, to, id, reply = std::move(reply)]() mutable {
        End(to, id, std::move(reply));
      });
    };
    queue.in_flight[id] = {
        server_->Find<Service>()->Call(to, std::move(call.message), answer, call.expires_ms),
        std::move(call.done), deadline_ms};
  }
}

void ShardCalls::End(shards::ShardId to, uint64_t id, Result<std::string> reply) {
  const auto call = queues_[to].in_flight.extract(id);
  if (call.empty()) return;
  SendWaiting(to);
  call.mapped().done(std::move(reply));
}

void ShardCalls::NoticePause() {
  const int64_t now = now_ms();
  if (now - std::exchange(ran_ms_, now) > kLeastPauseMs) resumed_ms_ = now + kAcceptMs;
}

bool ShardCalls::WasPausedSince(int64_t since_ms) {
  NoticePause();
  return since_ms <= resumed_ms_;
}

void ShardCalls::Tick() {
  NoticePause();
  for (auto& [to, queue] : queues_) {
    while (!queue.waiting.empty() && queue.waiting.front().deadline_ms <= now_ms()) {
      const Done done = std::move(queue.waiting.front().done);
      queue.waiting.pop_front();
      done(shards::NotYet("earlier requests to it are still unanswered"));
    }
    std::vector<uint64_t> overdue;
    for (const auto& [id, call] : queue.in_flight) {
      if (call.deadline_ms > now_ms()) continue;
      call.abandon();
      overdue.push_back(id);
    }
    for (const uint64_t id : overdue) End(to, id, Status(Code::kUnavailable, "it timed out"));
  }
  for (const std::function<void()>& task : std::exchange(later_, {})) task();
}

int64_t ShardCalls::now_ms() const { return server_->clock().BootNs() / 1'000'000; }

int64_t ShardCalls::write_lifetime_ms() const {
  return replica::PatienceMs(server_->replica(), server_->config().CutOffTimeoutMs());
}

int64_t ShardCalls::request_timeout_ms() const { return server_->PatienceMs(); }

}  // namespace metastore::sharding
