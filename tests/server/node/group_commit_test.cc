// Runs GroupCommit against simulated clients and a simulated disk, and compares each load with a
// node that never holds a batch.
#include "server/node/group_commit.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <deque>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "base/random.h"

namespace metastore::server {
namespace {

constexpr int64_t kUs = 1000;
constexpr int64_t kMs = 1000 * kUs;
constexpr int64_t kSecond = 1000 * kMs;
// A loop's timers have this resolution on some kernels.
constexpr int64_t kTimerStepNs = 4 * kMs;

struct Load {
  int64_t sync_ns = 2 * kMs;
  int64_t round_trip_ns = 0;  // follows the sync, and overlaps with the next one
  int loops = 1;              // each call goes to any of them, as with a pool
  int callers = 0;
  int64_t client_ns = 10 * kUs;  // for each call, in the one thread that all callers share
  int64_t think_ns = 0;          // the mean
  int64_t arrival_gap_ns = 0;    // the mean between independent requests; 0 for none
  size_t call_bytes = 100;
  int64_t rest_ns = 0;  // these requests pause for so long in each second
};

struct Figures {
  double calls = 0;
  double p50_ns = 0;
  double p99_ns = 0;
  int64_t longest_hold_ns = 0;
};

class Node {
 public:
  explicit Node(bool may_hold) : may_hold_(may_hold) {}

  // The callers of an earlier load leave.
  Figures Run(const Load& load, int64_t ns) {
    load_ = load;
    ++load_number_;
    latencies_.clear();
    longest_hold_ns_ = 0;
    while (std::ssize(loops_) < load.loops) {
      Loop& loop = loops_.emplace_back();
      loop.seat.wake = [this, &loop] { After(20 * kUs, [this, &loop] { EndTurn(loop); }); };
    }
    for (int i = 0; i < load.callers; ++i) After(Exponential(5 * kMs), [this] { Call(true); });
    if (load.arrival_gap_ns != 0) Arrive(load_number_);
    for (const int64_t end_ns = now_ns_ + ns; now_ns_ < end_ns;) {
      auto event = events_.extract(events_.begin());
      now_ns_ = event.key();
      event.mapped()();
    }
    std::ranges::sort(latencies_);
    const size_t count = latencies_.size();
    return {static_cast<double>(count), latencies_[count / 2], latencies_[count * 99 / 100],
            longest_hold_ns_};
  }

 private:
  struct Request {
    int64_t sent_ns;
    int caller_of;  // the number of a load, or 0 for an independent request
  };
  struct Loop {
    GroupCommit::Loop seat;
    std::vector<Request> open;
    int64_t timer_ns = 0;
  };
  struct Batch {
    Loop* loop;
    std::vector<Request> requests;
    int64_t submitted_ns;
  };

  void After(int64_t ns, std::function<void()> event) {
    events_.emplace(now_ns_ + ns, std::move(event));
  }
  int64_t Exponential(int64_t mean) {
    const double uniform = static_cast<double>(1 + random_.Next() % 1'000'000) / 1e6;
    return static_cast<int64_t>(-static_cast<double>(mean) * std::log(uniform));
  }

  void Arrive(int load_number) {
    if (load_number != load_number_) return;
    if (now_ns_ % kSecond >= load_.rest_ns) Call(false);
    After(Exponential(load_.arrival_gap_ns), [=, this] { Arrive(load_number); });
  }
  void Call(bool is_caller) {
    Loop& loop = loops_[random_.Next() % static_cast<size_t>(load_.loops)];
    loop.open.push_back({now_ns_, is_caller ? load_number_ : 0});
    EndTurn(loop);
  }

  void EndTurn(Loop& loop) {
    if (loop.open.empty()) return;
    const size_t calls = loop.open.size();
    const int64_t until_ns =
        may_hold_ ? commit_.HoldUntil(&loop.seat, calls, calls * load_.call_bytes, now_ns_) : 0;
    if (until_ns != 0) {
      const int64_t timer_ns = (until_ns / kTimerStepNs + 1) * kTimerStepNs;
      if (std::exchange(loop.timer_ns, timer_ns) == timer_ns) return;
      return After(timer_ns - now_ns_, [this, &loop] { EndTurn(loop); });
    }
    longest_hold_ns_ = std::max(longest_hold_ns_, now_ns_ - loop.open.front().sent_ns);
    queued_.push_back({&loop, std::exchange(loop.open, {}), now_ns_});
    commit_.Submitted(&loop.seat, calls, now_ns_);
    if (now_ns_ >= commit_.release_end_ns()) Sync();
  }

  void Sync() {
    if (is_syncing_ || queued_.empty()) return;
    is_syncing_ = true;
    After(load_.sync_ns, [this, batches = std::exchange(queued_, {})] {
      After(load_.round_trip_ns, [=, this] { Answer(batches); });
      is_syncing_ = false;
      Sync();
    });
  }

  void Answer(const std::vector<Batch>& batches) {
    for (const Batch& batch : batches) {
      const size_t calls = batch.requests.size();
      commit_.Answered(batch.loop->seat, {calls, calls, batch.submitted_ns},
                       batch.loop->open.size(), now_ns_);
      for (const Request& request : batch.requests) {
        latencies_.push_back(static_cast<double>(now_ns_ - request.sent_ns));
        if (request.caller_of != load_number_) continue;
        client_free_ns_ = std::max(client_free_ns_, now_ns_) + load_.client_ns;
        After(client_free_ns_ - now_ns_ + Exponential(load_.think_ns), [this] { Call(true); });
      }
      EndTurn(*batch.loop);
    }
  }

  const bool may_hold_;
  GroupCommit commit_;
  Load load_;
  int load_number_ = 0;
  Random random_{1};
  int64_t now_ns_ = kSecond;
  int64_t client_free_ns_ = 0;
  std::multimap<int64_t, std::function<void()>> events_;
  std::deque<Loop> loops_;
  std::vector<Batch> queued_;
  bool is_syncing_ = false;
  std::vector<double> latencies_;
  int64_t longest_hold_ns_ = 0;
};

// The figures of the last load with GroupCommit, divided by those without it.
Figures Ratios(const std::vector<Load>& loads, int64_t ns = 10 * kSecond) {
  Node with(true), without(false);
  Figures ours, plain;
  for (const Load& load : loads) {
    ours = with.Run(load, ns);
    plain = without.Run(load, ns);
  }
  return {ours.calls / plain.calls, ours.p50_ns / plain.p50_ns, ours.p99_ns / plain.p99_ns,
          ours.longest_hold_ns};
}

void ExpectNoCost(const Figures& ratios) {
  EXPECT_GE(ratios.calls, 0.98);
  EXPECT_LE(ratios.p50_ns, 1.05);
  EXPECT_LE(ratios.p99_ns, 1.05);
}

TEST(GroupCommitTest, CallersShareASyncOnAnyNumberOfLoops) {
  for (const int64_t sync_ns : {1 * kMs, 2 * kMs, 5 * kMs, 20 * kMs}) {
    for (const int callers : {2, 3, 10, 30}) {
      for (const int loops : {1, 4}) {
        SCOPED_TRACE(testing::Message() << sync_ns << " ns, " << callers << " on " << loops);
        EXPECT_GE(Ratios({{.sync_ns = sync_ns, .loops = loops, .callers = callers}}).calls, 1.4);
      }
    }
  }
}

TEST(GroupCommitTest, AFewIndependentRequestsDoNotSplitTheCallers) {
  EXPECT_GE(Ratios({{.callers = 30, .arrival_gap_ns = 10 * kMs}}).calls, 1.4);
}

TEST(GroupCommitTest, ASingleCallerIsNeverHeld) {
  EXPECT_EQ(Ratios({{.callers = 1}}).longest_hold_ns, 0);
  EXPECT_EQ(Ratios({{.callers = 1, .think_ns = kMs}}).longest_hold_ns, 0);
}

TEST(GroupCommitTest, IndependentRequestsDoNotPay) {
  for (const int64_t sync_ns : {100 * kUs, 500 * kUs, 2 * kMs}) {
    for (const int64_t gap_ns : {100 * kUs, 500 * kUs, 2 * kMs, 10 * kMs}) {
      SCOPED_TRACE(testing::Message() << sync_ns << " ns, every " << gap_ns);
      ExpectNoCost(Ratios({{.sync_ns = sync_ns, .arrival_gap_ns = gap_ns}}, 30 * kSecond));
    }
  }
}

TEST(GroupCommitTest, RequestsThatComeInSpellsDoNotPayForNewTrials) {
  const Load load = {.sync_ns = 5 * kMs, .arrival_gap_ns = 5 * kMs, .rest_ns = 300 * kMs};
  ExpectNoCost(Ratios({load}, 60 * kSecond));
}

TEST(GroupCommitTest, CallersThatThinkDoNotPay) {
  for (const int callers : {2, 10, 100}) {
    SCOPED_TRACE(callers);
    ExpectNoCost(Ratios({{.callers = callers, .think_ns = 5 * kMs}}, 30 * kSecond));
  }
}

TEST(GroupCommitTest, AClientThatIsSlowerThanTheDiskKeepsItsTwoGroups) {
  for (const int64_t sync_ns : {100 * kUs, 1 * kMs, 2 * kMs}) {
    SCOPED_TRACE(sync_ns);
    EXPECT_GE(Ratios({{.sync_ns = sync_ns, .callers = 20, .client_ns = 150 * kUs}}).calls, 0.98);
  }
}

// The callers come back in time here, so only the measured rate shows that holding is slower.
TEST(GroupCommitTest, BatchesThatOverlapOnALongLinkAreNotMerged) {
  const Load load = {
      .sync_ns = 50 * kUs, .round_trip_ns = 5 * kMs, .callers = 100, .client_ns = 30 * kUs};
  EXPECT_GE(Ratios({load}).calls, 0.97);
}

TEST(GroupCommitTest, LargeAndVerySlowBatchesAreNeverHeld) {
  EXPECT_EQ(Ratios({{.callers = 10, .call_bytes = kMaxGatheredBytes + 1}}).longest_hold_ns, 0);
  EXPECT_EQ(Ratios({{.sync_ns = 300 * kMs, .callers = 10}}, 60 * kSecond).longest_hold_ns, 0);
}

TEST(GroupCommitTest, ADiskThatHangsDoesNotProlongAHold) {
  const Figures figures = Ratios({{.callers = 10}, {.sync_ns = 3 * kSecond, .callers = 10}});
  EXPECT_LE(figures.longest_hold_ns, 3 * kMaxGatheredBatchNs + kTimerStepNs);
}

TEST(GroupCommitTest, ItFollowsAChangeOfTheLoad) {
  const Load callers = {.callers = 30};
  const Load independent = {.arrival_gap_ns = 200 * kUs};
  ExpectNoCost(Ratios({callers, independent}, 30 * kSecond));
  EXPECT_GE(Ratios({independent, callers}, 30 * kSecond).calls, 1.4);
  EXPECT_GE(Ratios({callers, {.callers = 3}}).calls, 1.4);
  EXPECT_GE(Ratios({callers, {.callers = 20, .client_ns = 150 * kUs}}).calls, 0.98);
}

}  // namespace
}  // namespace metastore::server
