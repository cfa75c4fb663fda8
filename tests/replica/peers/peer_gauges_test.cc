#include "replica/peers/peer_gauges.h"

#include <gtest/gtest.h>

namespace metastore::replica {
namespace {

constexpr int64_t kMillisecondNs = 1'000'000;

TEST(PeerGaugesTest, TheRoundTripExcludesTheHoldingTimeAndTheClockOffset) {
  PeerGauges first;
  PeerGauges second;
  const int64_t offset_ns = 77'000 * kMillisecondNs;
  second.OnReport(1, {100 * kMillisecondNs}, offset_ns + 103 * kMillisecondNs);
  const int64_t sent_ns = offset_ns + 900 * kMillisecondNs;
  first.OnReport(2, {sent_ns, 42, second.Echoes(sent_ns).at(1)}, 904 * kMillisecondNs);
  EXPECT_EQ(first.Read(2, 905 * kMillisecondNs).round_trip_us, 7000);
  EXPECT_EQ(first.Read(2, 905 * kMillisecondNs).commands_per_s, 42U);
}

TEST(PeerGaugesTest, ReportsThatWereHeldUpDoNotCountAsDistance) {
  PeerGauges gauges;
  gauges.OnReport(2, {1, 0, 999 * kMillisecondNs}, 1000 * kMillisecondNs);
  for (int64_t sent_ms = 2000; sent_ms < 9000; sent_ms += 1000) {
    gauges.OnReport(2, {1, 0, sent_ms * kMillisecondNs}, 9000 * kMillisecondNs);
  }
  EXPECT_EQ(gauges.Read(2, 9000 * kMillisecondNs).round_trip_us, 1000);
}

TEST(PeerGaugesTest, SilentAndOlderPeersHaveNoFigures) {
  PeerGauges gauges;
  gauges.OnReport(2, {1, 42}, 0);
  gauges.OnReport(3, {}, 0);
  EXPECT_FALSE(gauges.Read(3, 0).commands_per_s);
  EXPECT_FALSE(gauges.Read(2, PeerGauges::kMaxAgeNs).commands_per_s);
  EXPECT_TRUE(gauges.Echoes(PeerGauges::kMaxAgeNs).empty());
}

}  // namespace
}  // namespace metastore::replica
