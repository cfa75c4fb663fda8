#include "config/flags.h"

#include <gtest/gtest.h>

#include "config/config.h"

namespace metastore::server {
namespace {

Result<Settings> Read(const std::vector<std::string>& arguments) {
  std::string text;
  const auto config = Config::FromFlags(arguments, &text);
  if (!config.ok()) return config.status();
  return *(*config)->settings();
}

std::string ErrorOf(const std::vector<std::string>& arguments) {
  return Read(arguments).status().message();
}

TEST(FlagsTest, ASwitchNeedsNoValueAndTakesOne) {
  EXPECT_TRUE(Read({"--join"})->joins());
  EXPECT_TRUE(Read({"--join", "--id", "1"})->joins());
  EXPECT_FALSE(Read({"--join", "no"})->joins());
  EXPECT_FALSE(Read({"--active-expire=no"})->active_expire);
}

TEST(FlagsTest, ABadFlagIsOneClearLine) {
  EXPECT_EQ(ErrorOf({"--maxclients", "many"}),
            "--maxclients 'many': argument couldn't be parsed into an integer");
  EXPECT_EQ(ErrorOf({"--port", "70000"}),
            "--port '70000': argument must be between 1 and 65535 inclusive");
  EXPECT_EQ(ErrorOf({"--log-level", "loud"}),
            "--log-level 'loud': argument(s) must be one of the following: trace, debug, info, "
            "warning, error, critical, off");
  EXPECT_EQ(ErrorOf({"--nosuch", "1"}), "'--nosuch' is not an option; --help lists them");
  EXPECT_EQ(ErrorOf({"stray"}), "cannot read stray: No such file or directory");
  EXPECT_EQ(ErrorOf({"--id", "1", "2"}), "'2' is not an option; --help lists them");
  EXPECT_EQ(ErrorOf({"--port"}), "--port needs a value");
  EXPECT_EQ(ErrorOf({"--port", "--join"}), "--port needs a value");
  EXPECT_EQ(ErrorOf({"--config"}), "--config needs a value");
  EXPECT_EQ(ErrorOf({"--id", "1", "--id=1"}), "--id is given twice");
}

TEST(FlagsTest, HelpNamesEveryOptionAndVersionTheVersion) {
  const std::string help = ParseFlags({"--help-all"}).text;
  EXPECT_LT(help.find("\nCommon options:\n  --id "), help.find("\nTLS:\n  --tls-port "));
  for (const OptionSpec& option : Options()) {
    EXPECT_NE(help.find("--" + std::string(option.name) + "  ("), help.npos) << option.name;
  }
  EXPECT_EQ(ParseFlags({"--help"}).text.find("--tls-port"), help.npos);
  EXPECT_EQ(ParseFlags({"--version"}).text.substr(0, 10), "metaStore ");
}

}  // namespace
}  // namespace metastore::server
