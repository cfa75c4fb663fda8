#include "config/limits.h"

#include <gtest/gtest.h>

#include "config/option_values.h"

namespace metastore::server {
namespace {

TEST(LimitsTest, WhatOptionsSayIsWhatLoopsObey) {
  Settings settings = Defaults();
  EXPECT_EQ(LimitsOf(settings).encoding, types::EncodingLimits());
  settings.client_output_buffer_limit.normal = {.hard_bytes = 1 << 20, .soft_s = 3};
  settings.hash_max_listpack_value = 1024;
  settings.slow_us = 5;
  const Limits limits = LimitsOf(settings);
  EXPECT_EQ(limits.output, settings.client_output_buffer_limit.normal);
  EXPECT_EQ(limits.encoding.hash_max_listpack_value, 1024u);
  EXPECT_EQ(limits.slow_ns, 5000);
  settings.slow_us = -1;
  EXPECT_EQ(LimitsOf(settings).slow_ns, INT64_MAX);
}

}  // namespace
}  // namespace metastore::server
