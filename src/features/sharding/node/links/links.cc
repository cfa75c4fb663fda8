#include "features/sharding/node/links/links.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <utility>

#include "base/clock.h"

namespace metastore::sharding {
namespace {

// How often connections are checked for timeouts.
constexpr int kLinkSweepMs = 100;
// Each establishes one connection, and exits when it has been idle for some seconds.
constexpr size_t kMaxDialThreads = 256;

Status LinksStopped() { return {Code::kUnavailable, "the node is stopping"}; }

}  // namespace

Links::Links(const engine::Interest* interest, std::function<client::Endpoint()> defaults,
             decltype(Dialing::make_claim) make_claim)
    : interest_(interest),
      dialing_{std::move(defaults), nullptr, [this] { Wake(); }, std::move(make_claim)} {}

Links::~Links() { Stop(); }

void Links::Send(std::shared_ptr<LinkCall> call) {
  const MutexLock lock(mutex_);
  if (stopped_) return call->done(LinksStopped());
  if (!wakeup_) {
    CHECK_GE(wakeup_.emplace().fd(), 0);
    thread_ = os::Thread([this] { Serve(); });
  }
  submitted_.push_back(std::move(call));
  Wake();
}

void Links::Stop() {
  {
    const MutexLock lock(mutex_);
    if (std::exchange(stopped_, true) || !wakeup_) return;
  }
  Wake();
  thread_.Join();
}

void Links::Wake() const { wakeup_->Signal(); }

void Links::Serve() {
  os::NameThread("shard-links");
  TaskPool dialers("shard-dial", kMaxDialThreads);
  dialing_.pool = &dialers;
  int64_t swept_ms = 0;
  for (bool stopped = false; !stopped;) {
    AwaitEvents();
    std::vector<std::shared_ptr<LinkCall>> calls;
    {
      const MutexLock lock(mutex_);
      calls.swap(submitted_);
      stopped = stopped_;
    }
    FollowMap();
    const int64_t now_ms = SystemClock()->BootNs() / 1'000'000;
    const bool sweeps = now_ms - swept_ms >= kLinkSweepMs;
    if (sweeps) swept_ms = now_ms;
    // A call must not be put on a connection that is already known to be closed or to hang.
    for (auto& [id, route] : routes_) route.Advance(sweeps, now_ms);
    for (const std::shared_ptr<LinkCall>& call : calls) Dispatch(call, now_ms);
    for (const std::shared_ptr<LinkCall>& call : calls) {
      const auto route = routes_.find(call->to);
      if (route != routes_.end()) route->second.Advance(/*all=*/false, now_ms);
    }
  }
  routes_.clear();
  dialing_.pool = nullptr;
}

void Links::FollowMap() {
  const shards::Published& published = shards::PublishedOf(*interest_);
  const uint64_t version = published.version();
  if (std::exchange(map_version_, version) == version) return;
  map_ = published.map();
  if (map_ != nullptr && map_->detached) map_ = nullptr;
  std::erase_if(routes_, [this](const auto& route) { return !map_ || !map_->Find(route.first); });
  for (auto& [id, route] : routes_) route.Follow(*map_);
}

void Links::Dispatch(const std::shared_ptr<LinkCall>& call, int64_t now_ms) {
  if (map_ == nullptr || map_->Find(call->to) == nullptr) {
    return call->done(
        Status(Code::kUnavailable, fmt::format("this node is not linked to shard {}", call->to)));
  }
  const auto [route, is_new] = routes_.try_emplace(call->to, call->to, &dialing_);
  if (is_new) route->second.Follow(*map_);
  route->second.Send(call, now_ms);
}

void Links::AwaitEvents() {
  std::vector<pollfd> watched;
  std::vector<Route::Entry*> entries;
  for (auto& [id, route] : routes_) {
    for (Route::Entry& entry : route.entries()) {
      const Connection& connection = entry.connection;
      const int events = POLLIN | (connection.has_output() ? POLLOUT : 0);
      watched.push_back({connection.fd(), static_cast<int16_t>(events), 0});
      entries.push_back(&entry);
    }
  }
  watched.push_back({wakeup_->fd(), POLLIN, 0});
  if (::poll(watched.data(), watched.size(), entries.empty() ? -1 : kLinkSweepMs) <= 0) return;
  for (size_t i = 0; i < entries.size(); ++i) entries[i]->is_ready |= watched[i].revents != 0;
  if (watched.back().revents != 0) wakeup_->Clear();
}

}  // namespace metastore::sharding
