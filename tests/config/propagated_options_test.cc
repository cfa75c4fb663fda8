#include <gtest/gtest.h>

#include <set>
#include <string_view>

#include "config/options.h"
#include "engine/core/propagated_names.h"

namespace metastore::server {
namespace {

TEST(PropagatedOptionsTest, TheTableOfOptionsAndTheStateMachineNameTheSameOnes) {
  std::set<std::string_view> in_table;
  for (const OptionSpec& option : Options()) {
    if (option.change == OptionChange::kPropagated) in_table.insert(option.name);
  }
  const auto stored = engine::PropagatedSettingNames();
  EXPECT_EQ(in_table, std::set<std::string_view>(stored.begin(), stored.end()));
}

}  // namespace
}  // namespace metastore::server
