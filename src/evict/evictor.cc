#include "evict/evictor.h"

#include <sys/prctl.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "evict/victims.h"

namespace metastore::evict {
namespace {

constexpr std::chrono::seconds kRestAfter(10);
// Rounds without a victim slow down by a millisecond each, up to this.
constexpr int kMaxBackoffMs = 100;

}  // namespace

Evictor::Evictor(EvictorOptions options, NodeState* state, const Clock* clock)
    : options_(std::move(options)), state_(state), clock_(clock) {
  state->wake = [this] {
    if (options_.leads()) Wake();
  };
}

void Evictor::Start() {
  thread_ = std::thread([this] { Main(); });
}

void Evictor::Stop() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  changed_.NotifyOne();
  thread_.join();
}

void Evictor::Wake() {
  const MutexLock lock(mutex_);
  changed_.NotifyOne();
}

void Evictor::OnAnswered() {
  const MutexLock lock(mutex_);
  in_flight_ = false;
  if (state_->must_evict) changed_.NotifyOne();
}

Evictor::Next Evictor::Await() {
  const auto deadline = std::chrono::steady_clock::now() + kRestAfter;
  const MutexLock lock(mutex_);
  while (!stopping_ && (in_flight_ || !state_->must_evict || !options_.leads())) {
    if (!changed_.WaitUntil(mutex_, deadline)) return Next::kRest;
  }
  in_flight_ = true;
  return stopping_ ? Next::kStop : Next::kEvict;
}

void Evictor::Main() {
  prctl(PR_SET_NAME, "evict");
  VictimPool pool(&state_->usage, &state_->writes, options_.seed);
  uint64_t evicted = UINT64_MAX;
  int futile_rounds = 0;
  for (Next next = Await(); next != Next::kStop; next = Await()) {
    if (next == Next::kRest) {
      pool.Clear();
      continue;
    }
    const uint64_t evicted_before = std::exchange(evicted, state_->evicted_keys.load());
    futile_rounds = evicted == evicted_before ? std::min(futile_rounds + 1, kMaxBackoffMs) : 0;
    const std::unique_ptr<engine::View> view = options_.new_view();
    const std::vector<std::string> args =
        pool.Choose(*view, state_->used_bytes, futile_rounds > 0, clock_->BootNs() / 1'000'000);
    if (args.empty()) {
      std::this_thread::sleep_for(std::chrono::milliseconds(futile_rounds));
      OnAnswered();
    } else {
      options_.propose(args);
    }
  }
}

}  // namespace metastore::evict
