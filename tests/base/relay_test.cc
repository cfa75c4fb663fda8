#include "base/relay.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>

namespace metastore {
namespace {

// In every other round the call ends at once, so that either thread may take the loop.
TEST(RelayTest, TheLoopContinuesOnOneThreadAfterEachHandOver) {
  constexpr int kRounds = 200;
  Relay relay;
  std::atomic<int> rounds = 0, in_loop = 0;
  relay.Start([&] {
    EXPECT_EQ(++in_loop, 1);
    const int round = ++rounds;
    rounds.notify_all();
    while (round < kRounds && !relay.has_standby()) std::this_thread::yield();
    --in_loop;
    if (round == kRounds) return true;
    EXPECT_FALSE(relay.Call([&] {
      relay.HandOver();
      relay.HandOver();
      if (round % 2 == 0) rounds.wait(round);
    }));
    return false;
  });
  relay.Join();
  EXPECT_EQ(rounds, kRounds);
}

// The standby has had time to doze off. The test would hang if the call did not rouse it.
TEST(RelayTest, ACallThatHangsAfterALongRestIsRelieved) {
  Relay relay;
  std::atomic<int> runs = 0;
  relay.Start([&] {
    if (++runs == 2) {
      runs.notify_all();
      return true;
    }
    std::this_thread::sleep_for(3 * kRelayInterval);
    EXPECT_FALSE(relay.Call([&] { runs.wait(1); }));
    return false;
  });
  relay.Join();
  EXPECT_EQ(runs, 2);
}

}  // namespace
}  // namespace metastore
