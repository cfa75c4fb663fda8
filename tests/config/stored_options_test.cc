#include <gtest/gtest.h>

#include <map>

#include "config/option_values.h"
#include "config/options.h"
#include "engine/core/stored_option.h"

namespace metastore::server {
namespace {

// A member of the release before would refuse an entry with a name that it does not know.
TEST(StoredOptionsTest, TheOptionsOfReleasedVersionsKeepTheirVersions) {
  std::map<int, int> counts;
  for (const engine::StoredOption& option : engine::StoredOptions()) {
    if (option.machine_version <= 15) ++counts[option.machine_version];
  }
  EXPECT_EQ(counts, (std::map<int, int>{{9, 14}, {10, 26}, {11, 3}, {12, 1}, {14, 1}}));
}

TEST(StoredOptionsTest, TheStrictValueOfAGuardIsOneThatItCanHave) {
  for (const OptionSpec& option : Options()) {
    if (option.change.strict_value.empty()) continue;
    Settings settings;
    ASSERT_TRUE(SetValue(option, option.change.strict_value, &settings).ok()) << option.name;
    EXPECT_EQ(FormatValue(option, settings), option.change.strict_value);
  }
}

TEST(StoredOptionsTest, BothUseTheSameMemberAndDefault) {
  for (const OptionSpec& option : Options()) {
    if (option.StoredSetter() == nullptr) continue;
    SCOPED_TRACE(option.name);
    Settings shared;  // its ClusterSettings have the state machine's defaults
    const auto shown = [&] { return FormatValue(option, shared); };
    EXPECT_EQ(shown(), FormatValue(option, Defaults()));
    const bool is_switch = option.type == OptionType::kBool;
    const std::string number = option.type == OptionType::kList ? "1=2345" : "12345";
    const std::string other = !is_switch ? number : shown() == "no" ? "yes" : "no";
    ASSERT_TRUE(shared.Set(option.name, other));
    EXPECT_EQ(shown(), other);
  }
}

}  // namespace
}  // namespace metastore::server
