#include "config/option_values.h"

#include <gtest/gtest.h>

#include "base/memory.h"

namespace metastore::server {
namespace {

// The value that the option shows after it was given `text`, or the error.
std::string Shown(std::string_view name, std::string_view text) {
  Settings settings = Defaults();
  const OptionSpec& option = *FindOption(name);
  const Status set = SetValue(option, text, &settings);
  return set.ok() ? FormatValue(option, settings) : set.message();
}

TEST(OptionValuesTest, CommonSpellingsAreAccepted) {
  constexpr const char* kCases[][3] = {{"active-expire", "False", "no"},
                                       {"protected-mode", "true", "yes"},
                                       {"join", "off", "no"},
                                       {"tls-auth-clients", "false", "no"},
                                       {"log-level", "off", "off"},
                                       {"requirepass", "true", "true"},
                                       {"block-cache", "512MiB", "536870912"},
                                       {"log-cache", "1Gi", "1073741824"},
                                       {"log-cache", "1G", "1000000000"},
                                       {"log-cache", "1.5 gb", "1610612736"},
                                       {"request-timeout", "5s", "5000"},
                                       {"request-timeout", "0.25s", "250"},
                                       {"timeout", "2m", "120"},
                                       {"slowlog-log-slower-than", "10ms", "10000"}};
  for (const auto& [name, text, shown] : kCases) EXPECT_EQ(Shown(name, text), shown) << name;
}

TEST(OptionValuesTest, AmbiguousOrOverflowingQuantitiesAreRefused) {
  for (const char* bad : {"1.000mb", "1,5gb", "1..gb", "5s", "-1Gi", "Gi", "16777216Ti", "1 000"}) {
    EXPECT_EQ(Shown("log-retain", bad), "argument must be a memory value") << bad;
  }
  EXPECT_EQ(Shown("timeout", "500ms"), "argument must be a multiple of 1s");
  EXPECT_EQ(Shown("maxclients", "5s"), "argument couldn't be parsed into an integer");
}

TEST(OptionValuesTest, OutputLimitsChangeByClass) {
  EXPECT_EQ(Shown("client-output-buffer-limit", "normal 1mb 2kb 3"),
            "normal 1048576 2048 3 slave 268435456 67108864 60 pubsub 33554432 8388608 60");
  EXPECT_EQ(Shown("client-output-buffer-limit", "master 1 1 1"),
            "Invalid client class specified in buffer limit configuration.");
}

TEST(OptionValuesTest, ClassesOfNotificationsAreShownInRedisOrder) {
  EXPECT_EQ(Shown("notify-keyspace-events", "Eg$K"), "g$KE");
  EXPECT_EQ(Shown("notify-keyspace-events", "Kg$lshzxetd"), "AK");
  EXPECT_EQ(Shown("notify-keyspace-events", "?"),
            "Invalid event class character. Use 'Ag$lshzxeKEtmdnSTIV'.");
}

TEST(OptionValuesTest, TheFileHasSizesWithUnitsAndQuotesWhereTheyAreNeeded) {
  Settings settings = Defaults();
  settings.log_cache_bytes = 3 << 20;
  settings.requirepass = "a \"b\"\n";
  EXPECT_EQ(FormatFileValue(*FindOption("log-cache"), settings), "3mb");
  EXPECT_EQ(FormatFileValue(*FindOption("requirepass"), settings), R"("a \"b\"\x0a")");
  EXPECT_EQ(FormatFileValue(*FindOption("bind"), settings), "127.0.0.1");
  EXPECT_EQ(FormatFileValue(*FindOption("log-file"), settings), R"("")");
}

TEST(OptionValuesTest, TheSizeOfACacheMayBeAShareOfTheMemory) {
  const uint64_t percent = MemoryLimit() / 100;
  EXPECT_GT(percent, 0u);
  EXPECT_EQ(Shown("record-cache", "25%"), std::to_string(25 * percent));
  EXPECT_EQ(Shown("record-cache", "0%"), "0");
  EXPECT_EQ(Shown("record-cache", "64mb"), "67108864");
  for (const char* bad : {"101%", "-1%", "%", "1.5%", "ten"}) {
    EXPECT_EQ(Shown("record-cache", bad), "argument must be a memory or percent value") << bad;
  }
  EXPECT_EQ(Shown("log-cache", "25%"), "argument must be a memory value");
}

}  // namespace
}  // namespace metastore::server
