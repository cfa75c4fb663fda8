// Both bodies of src/base/os must pass these; `make PORTABLE=1 test` runs those for POSIX.
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstring>
#include <optional>

#include "base/os/pages.h"
#include "base/os/parsing.h"
#include "base/os/process.h"
#include "base/os/sockets.h"
#include "base/os/thread.h"

namespace metastore::os {
namespace {

bool IsReadable(int fd) {
  pollfd watched = {fd, POLLIN, 0};
  return ::poll(&watched, 1, 0) > 0;
}

TEST(OsTest, AWakeupSurvivesMoreSignalsThanAPipeHolds) {
  const Wakeup wakeup;
  EXPECT_FALSE(IsReadable(wakeup.fd()));
  for (int i = 0; i < 20'000; ++i) wakeup.Signal();
  EXPECT_TRUE(IsReadable(wakeup.fd()));
  wakeup.Clear();
  EXPECT_FALSE(IsReadable(wakeup.fd()));
  wakeup.Signal();
  EXPECT_TRUE(IsReadable(wakeup.fd()));
}

TEST(OsTest, AHangUpShowsThroughUnreadInput) {
  int ends[2];
  ASSERT_TRUE(OpenSocketPair(ends));
  ASSERT_EQ(::write(ends[0], "x", 1), 1);
  EXPECT_FALSE(HasHungUp(ends[1]));
  ::shutdown(ends[0], SHUT_WR);
  EXPECT_TRUE(HasHungUp(ends[1]));
  for (const int fd : ends) ::close(fd);
}

TEST(OsTest, DiscardedPagesReadAsZeros) {
  constexpr size_t kBytes = 64 << 10;
  auto* const pages = static_cast<char*>(MapStack(2 * kBytes));
  std::memset(pages, 1, 2 * kBytes);
  ASSERT_TRUE(DiscardPages(pages, kBytes));
  EXPECT_EQ(pages[kBytes - 1], 0);
  EXPECT_EQ(pages[kBytes], 1);
  ::munmap(pages, 2 * kBytes);
}

TEST(OsTest, ABlockedSignalIsTakenOnce) {
  Thread([] {
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGUSR1);
    ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    ::pthread_kill(::pthread_self(), SIGUSR1);
    EXPECT_TRUE(AwaitSignal(signals, 0));
    EXPECT_FALSE(AwaitSignal(signals, 1));
  }).Join();
}

TEST(OsTest, ADecimalMayBeDenormalButNotOutOfRange) {
  const auto parse = [](std::string_view text) {
    double value = 0;
    return ParseDecimal(text, &value) ? std::optional(value) : std::nullopt;
  };
  EXPECT_EQ(parse("-.5e1"), -5);
  EXPECT_EQ(parse("0e999"), 0);
  EXPECT_EQ(parse("5e-324"), 5e-324);
  for (const char* text : {"", "+1", "1e", "1 ", "0x1", "1e309", "1e-400", "-"}) {
    EXPECT_EQ(parse(text), std::nullopt) << text;
  }
}

TEST(OsTest, AZoneSetsOnlyTheOffset) {
  const auto offset_of = [](const std::string& zone) -> std::optional<int64_t> {
    std::tm parts = {};
    if (!ParseTime("07 " + zone + " 30", "%H %z %M", &parts)) return std::nullopt;
    EXPECT_EQ(60 * parts.tm_hour + parts.tm_min, 450) << zone;
    return parts.tm_gmtoff;
  };
  EXPECT_EQ(offset_of("Z"), 0);
  EXPECT_EQ(offset_of("+02"), 7200);
  EXPECT_EQ(offset_of("-0130"), -5400);
  EXPECT_EQ(offset_of("+01:30"), 5400);
  for (const char* zone : {"02", "+1", "+013", "+0160"}) EXPECT_EQ(offset_of(zone), std::nullopt);
}

}  // namespace
}  // namespace metastore::os
