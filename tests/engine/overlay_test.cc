#include "engine/overlay.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <string>

namespace metastore::engine {
namespace {

TEST(OverlayTest, WhatIsReplacedAgainAndAgainIsKeptOnce) {
  Overlay overlay;
  overlay.Set("k", "old");
  overlay.KeepReplaced();
  const size_t before = ::mallinfo2().uordblks;
  for (int i = 0; i < 1000; ++i) overlay.Set("k", std::string(100'000, 'x'));
  EXPECT_LT(::mallinfo2().uordblks, before + 1'000'000);
  overlay.RollBack();
  EXPECT_EQ(overlay.Find("k")->value, "old");
}

TEST(OverlayTest, NestedLevelsThatAreForgottenKeepOneEarlierValue) {
  Overlay overlay;
  overlay.Set("k", "old");
  overlay.KeepReplaced();
  const size_t before = ::mallinfo2().uordblks;
  for (int i = 0; i < 1000; ++i) {
    overlay.KeepReplaced();
    for (const char* key : {"k", "new"}) overlay.Set(key, std::string(100'000, 'x'));
    overlay.ForgetReplaced();
  }
  EXPECT_LT(::mallinfo2().uordblks, before + 1'000'000);
  overlay.RollBack();
  EXPECT_EQ(overlay.Find("k")->value, "old");
  EXPECT_EQ(overlay.Find("new"), nullptr);
}

}  // namespace
}  // namespace metastore::engine
