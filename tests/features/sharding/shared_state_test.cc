#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "features/sharding/node/http/watch_position.h"
#include "features/sharding/state/shared_state/outbox.h"

namespace metastore::sharding {
namespace {

using Need = WatchPosition::Need;

changes::Change Marker(std::string_view event, int64_t from, int64_t to, int64_t id) {
  return {.event = event, .move = changes::MoveMarker{id, from, to, "5,100-199"}};
}

TEST(WatchPositionTest, OnlyWellFormedTextParses) {
  for (const char* text : {"0:17-5:3,2:18-0:0", "16383@1:17-5:0"}) {
    EXPECT_EQ(WatchPosition::Parse(text).value().ToString(), text);
  }
  for (const char* text : {"", "17-5", "0:17-5", "16384@0:1-1:0", "1@0:1-1:0,1:1-1:0",
                           "0:1-1:0,0:1-1:0", "4294967296:1-1:0", "@"}) {
    EXPECT_FALSE(WatchPosition::Parse(text).has_value()) << text;
  }
}

TEST(WatchPositionTest, TheTargetWaitsUntilTheSourceHasPassedTheMove) {
  WatchPosition position = *WatchPosition::Parse("0:1-1:6,1:1-1:0");
  EXPECT_EQ(position.NeedAt(Marker(changes::kSlotsIn, 0, 1, 6)), Need::kNothing);
  EXPECT_EQ(position.NeedAt(Marker(changes::kSlotsIn, 0, 1, 7)), Need::kSource);
  EXPECT_EQ(position.NeedAt(Marker(changes::kSlotsIn, 2, 1, 1)), Need::kSource);

  position.Pass(0, {1, 2}, Marker(changes::kSlotsOut, 0, 1, 7));
  EXPECT_EQ(position.NeedAt(Marker(changes::kSlotsIn, 0, 1, 7)), Need::kNothing);
}

TEST(WatchPositionTest, AShardGetsACursorWithItsFirstSlots) {
  WatchPosition position = WatchPosition::OfFirstShard({1, 1});
  EXPECT_EQ(position.NeedAt(Marker(changes::kSlotsOut, 0, 1, 1)), Need::kTarget);
  position.PassTo(0, {{1, 2}, 1}, 1, {3, 0});
  EXPECT_EQ(position.ToString(), "0:1-2:1,1:3-0:0");
  EXPECT_EQ(position.NeedAt(Marker(changes::kSlotsOut, 0, 1, 2)), Need::kNothing);
}

TEST(WatchPositionTest, APositionOfOneSlotFollowsOnlyItsMoves) {
  WatchPosition position = *WatchPosition::Parse("0@0:1-1:0");
  for (const int slot : {4, 5, 6, 99, 100, 199, 200}) {
    position.slot = slot;
    EXPECT_EQ(position.NeedAt(Marker(changes::kSlotsOut, 0, 1, 1)) == Need::kTarget,
              slot == 5 || slot == 100 || slot == 199);
  }
  position.PassTo(0, {{1, 2}, 1}, 1, {3, 0});
  EXPECT_EQ(position.ToString(), "200@1:3-0:0");
}

TEST(OutboxTest, OldMessagesAreDroppedAndBatchesAreBounded) {
  commands::PublishedMessages published;
  published.messages.assign(3, {"channel", std::string(kRelayBatchBytes / 2, 'x')});
  Outbox outbox;
  outbox.Append(/*index=*/1, /*wall_ms=*/0, published);
  outbox.Append(/*index=*/2, /*wall_ms=*/1, published);

  EXPECT_EQ(outbox.Read(0, kMaxRelayDelayMs).end, 2U);
  const Outbox::Batch late = outbox.Read(0, kMaxRelayDelayMs + 1);
  EXPECT_EQ(late.begin, 3U);
  EXPECT_EQ(late.end, 5U);
  EXPECT_TRUE(outbox.Read(outbox.end(), 0).messages.empty());
}

}  // namespace
}  // namespace metastore::sharding
