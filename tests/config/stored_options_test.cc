#include <gtest/gtest.h>

#include <set>
#include <string_view>

#include "config/option_values.h"
#include "config/options.h"
#include "engine/core/stored_option.h"

namespace metastore::server {
namespace {

TEST(StoredOptionsTest, TheTableOfOptionsAndTheStateMachineNameTheSameOnes) {
  using enum OptionChange;
  std::multiset<std::pair<std::string_view, OptionChange>> in_table, stored;
  for (const OptionSpec& option : Options()) {
    if (option.change == kPropagated || option.change == kClusterWide) {
      in_table.emplace(option.name, option.change);
    }
  }
  for (const engine::StoredOption& option : engine::StoredOptions()) {
    stored.emplace(option.name, option.set == nullptr ? kPropagated : kClusterWide);
  }
  EXPECT_EQ(in_table, stored);
}

TEST(StoredOptionsTest, BothUseTheSameMemberAndDefault) {
  for (const OptionSpec& option : Options()) {
    if (option.change != OptionChange::kClusterWide) continue;
    SCOPED_TRACE(option.name);
    engine::ClusterSettings shared;
    const auto shown = [&] { return FormatValue(option, WithClusterSettings(Defaults(), shared)); };
    // An upgraded cluster keeps the old rules, while a new one stores the table's default.
    if (option.name != "module-rules") {
      EXPECT_EQ(shown(), FormatValue(option, Defaults()));
    }
    const bool is_switch = option.type == OptionType::kBool;
    const std::string other = !is_switch ? "12345" : shown() == "no" ? "yes" : "no";
    ASSERT_TRUE(shared.Set(option.name, other));
    EXPECT_EQ(shown(), other);
  }
}

}  // namespace
}  // namespace metastore::server
