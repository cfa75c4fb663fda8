#include "config/loader.h"

#include <gtest/gtest.h>

#include "config/config.h"
#include "config/option_values.h"
#include "tests/support/scratch.h"

namespace metastore::server {
namespace {

using Words = std::vector<std::string>;

class LoaderTest : public testing::Test {
 protected:
  std::string Write(const std::string& name, const std::string& text) {
    engine::WriteWhole(scratch_ / name, text);
    return scratch_ / name;
  }
  // Returns the errors, without the scratch directory in paths.
  std::string Load(const Words& arguments, const Words& variables = {}) {
    std::string text;
    auto config = Config::FromFlags(arguments, &text, variables);
    std::string errors = config.status().message();
    config_ = config.ok() ? std::move(*config) : std::make_unique<Config>();
    const std::string directory = scratch_ / "";
    for (size_t at = 0; (at = errors.find(directory)) != std::string::npos;)
      errors.erase(at, directory.size());
    return errors;
  }
  std::string LoadRedis(const std::string& text) { return Load({Write("f", text)}); }
  std::string Get(std::string_view name) { return config_->Get({&name, 1}).at(0).second; }
  std::string SetAndRewrite(std::string_view name, std::string_view value) {
    const Config::Pair pair(name, value);
    EXPECT_EQ(config_->Set({&pair, 1}).message(), "");
    EXPECT_EQ(config_->Rewrite().status().message(), "");
    return engine::ReadWhole(config_->file());
  }
  const Words& warnings() { return config_->loaded().warnings; }

  engine::ScratchDirectory scratch_;
  std::unique_ptr<Config> config_;
};

TEST_F(LoaderTest, TheDirectivesOfTheStockFilesLoadWithOneWarning) {
  for (const std::string name : {"redis-7.0", "redis-8.8", "valkey-8.1"}) {
    ASSERT_EQ(Load({"tests/config/testdata/" + name + ".conf", "--dir", scratch_.path()}), "");
    EXPECT_EQ(Get("bind"), "127.0.0.1 -::1");
    EXPECT_EQ(Get("loglevel"), "notice");
    ASSERT_EQ(warnings().size(), 1U) << name;
    EXPECT_NE(warnings()[0].find("rdbchecksum, rdbcompression"), std::string::npos);
  }
}

TEST_F(LoaderTest, PortIsTheRedisPortOnlyInThePositionalFile) {
  const std::string file = Write("f", "port 7000\n");
  ASSERT_EQ(Load({file, "--port", "7001"}), "");
  EXPECT_EQ(Get("redis-port") + " " + Get("port") + " " + Get("http-port"), "7000 7000 7001");
  ASSERT_EQ(Load({"--config", file}), "");
  EXPECT_EQ(Get("redis-port") + " " + Get("port") + " " + Get("http-port"), "6379 7000 7000");
  EXPECT_NE(Load({file, "--config", file}), "");
}

TEST_F(LoaderTest, ARedisFileOpensNothingThatRedisKeepsClosed) {
  ASSERT_EQ(LoadRedis("port 0\ntls-port 7000\ntls-replication yes\ntls-cluster no\n"), "");
  EXPECT_EQ(Get("http-port"), "-1");
  EXPECT_EQ(Get("protected-mode"), "yes");
  EXPECT_EQ(Get("enable-debug-command"), "no");
  EXPECT_EQ(Get("tls-cluster"), "yes");
  for (const char* line :
       {"rename-command FLUSHALL \"\"", "replicaof a 1", "slaveof a 1", "loadmodule auth.so",
        "min-replicas-to-write 1", "tls-auth-clients-user OU", "unixsocketgroup wheel",
        "sentinel monitor a b 1 2", "requirpass x", "port 0", "user default\u00a0off",
        "cluster-secret = x"}) {
    EXPECT_TRUE(LoadRedis(line).starts_with("f:1: ")) << line;
  }
  EXPECT_EQ(LoadRedis("min-replicas-to-write 1\ncluster http://a:1 http://b:1 http://c:1"), "");
}

TEST_F(LoaderTest, ARemovedOptionIsIgnoredWithTheValueThatRemainsAndRefusedWithAnother) {
  const struct {
    std::string name, variable, kept, other, remedy;
  } cases[] = {
      {"defaults", "DEFAULTS", "0.8", "0.7", "CHANGELOG.md"},
      {"announce-role", "ANNOUNCE_ROLE", "RAFT", "master", "balancer-port"},
      {"cluster-keyspace-events", "CLUSTER_KEYSPACE_EVENTS", "own", "all", "every master"},
      {"http-own-hosts-only", "HTTP_OWN_HOSTS_ONLY", "true", "no", "http-allowed-hosts"},
      {"http-members-at-root", "HTTP_MEMBERS_AT_ROOT", "no", "maybe", "/-/members/ID"},
  };
  for (const auto& c : cases) {
    for (const std::string& value : {c.kept, c.other}) {
      const std::string file = Write("f", c.name + " " + value);
      const std::pair<Words, Words> sources[] = {
          {{file}, {}},
          {{"--config", file}, {}},
          {{"--" + c.name, value}, {}},
          {{"--" + c.name + "=" + value}, {}},
          {{}, {"METASTORE_" + c.variable + "=" + value}},
          {{}, {"METASTORE_DEFAULT_" + c.variable + "=" + value}}};
      for (const auto& [arguments, variables] : sources) {
        const std::string errors = Load(arguments, variables);
        EXPECT_EQ(errors.empty(), value == c.kept) << c.name << ": " << errors;
        EXPECT_EQ(errors.find(c.remedy) == errors.npos, value == c.kept) << errors;
        EXPECT_EQ(warnings(), Words());
      }
      const Config::Pair pair(c.name, value);
      EXPECT_EQ(config_->Set({&pair, 1}).ok(), value == c.kept) << c.name;
    }
  }
  EXPECT_EQ(Load({"--http-own-hosts-only"}), "");
}

TEST_F(LoaderTest, TheExampleFileOfRelease08GivesTheDefaultsAndOneWarning) {
  ASSERT_EQ(Load({"--config", "tests/config/testdata/metastore-0.8.0-example.conf"}), "");
  for (const OptionSpec& option : Options()) {
    EXPECT_EQ(FormatValue(option, config_->loaded().settings), FormatValue(option, Defaults()))
        << option.name;
  }
  ASSERT_EQ(warnings().size(), 1U);
  EXPECT_TRUE(warnings()[0].ends_with("members change only under /-/members/ID")) << warnings()[0];
}

TEST_F(LoaderTest, WhatRelease08WroteLoadsWithoutAWarningAndSurvivesARewrite) {
  for (const std::string name : {"init", "package", "rewritten"}) {
    const std::string text =
        engine::ReadWhole("tests/config/testdata/metastore-0.8.0-" + name + ".conf");
    ASSERT_NE(text.find("\ndefaults 0.8\n"), text.npos) << name;
    ASSERT_EQ(Load({"--config", Write("f", text)}), "") << name;
    EXPECT_EQ(warnings(), Words()) << name;
    EXPECT_TRUE(SetAndRewrite("timeout", "7").starts_with(text)) << name;
  }
}

TEST_F(LoaderTest, IgnoringWhatClientsMayNoticeGetsItsOwnWarning) {
  ASSERT_EQ(LoadRedis("databases 32\nio-threads 128\ndir " + scratch_.path()), "");
  ASSERT_EQ(warnings().size(), 3U);
  EXPECT_NE(warnings()[0].find("16 databases"), std::string::npos);
  EXPECT_TRUE(warnings()[1].ends_with("using io-threads 64 instead of 128"));
}

TEST_F(LoaderTest, AllErrorsAreReportedWithTheirPlacesAndWithoutPasswords) {
  Write("more", "\r\nnosuch 1\r\n");
  const std::string file =
      Write("f", "requirepass=secret\rinclude more\ruser a on secret\rid 2\runixsocketperm 9");
  EXPECT_EQ(Load({file, "--nosuch", "1"}, {"METASTORE_TLS_HTTP=maybe"}),
            "f:1: 'requirepass' is followed by '='; write `name value` with a plain space\n"
            "more:2: unknown option 'nosuch'\n"
            "f:3: user 'a': rule 2: Syntax error\n"
            "METASTORE_TLS_HTTP: argument must be 'yes' or 'no'\n"
            "'--nosuch' is not an option; --help lists them\n"
            "f:4: id 2 has no address: cluster names 1 member\n"
            "f:5: unixsocketperm: '9' is not an octal mode such as 770");
}

TEST_F(LoaderTest, ErrorsIncludesAndUsersAreBounded) {
  std::string mistakes;
  std::string includes;
  std::string users;
  for (int i = 0; i <= 1000; ++i) {
    mistakes += "x\n";
    includes += "include empty\n";
    users += "user u" + std::to_string(i) + "\n";
  }
  Write("empty", "");
  EXPECT_TRUE(LoadRedis(mistakes).ends_with("\nand 801 more errors"));
  EXPECT_TRUE(LoadRedis(includes).starts_with("f:1000: includes are limited"));
  EXPECT_TRUE(LoadRedis(users).starts_with("f:1001: more than 1000 users"));
  for (size_t i = 0; i <= kMaxIncludeDepth; ++i)
    Write(std::to_string(i), "include " + std::to_string(i + 1));
  EXPECT_TRUE(Load({scratch_ / "0"}).starts_with("15:1: includes are limited"));
  EXPECT_EQ(LoadRedis("include f"), "f:1: f includes itself");
}

TEST_F(LoaderTest, IncludesApplyInOrderAndPathsFollowDir) {
  Write("b.inc", "timeout 3\nmaxclients 3\n");
  Write("a.inc", "timeout 2\nport 7000\n");
  ASSERT_EQ(LoadRedis("timeout 1\ninclude *.inc\ninclude none/*\nmaxclients 4\nlogfile l\ndir /d"),
            "");
  EXPECT_EQ(Get("timeout") + " " + Get("maxclients") + " " + Get("redis-port"), "3 4 7000");
  EXPECT_EQ(Get("log-file"), "/d/l");
  EXPECT_EQ(LoadRedis("include none"), "f:1: cannot read none: No such file or directory");
}

TEST_F(LoaderTest, EncodingsAndLineEndsDoNotChangeAPassword) {
  std::string little;
  std::string big;
  for (const char16_t unit : std::u16string(u"\ufeff# c\r\nrequirepass é€𝄞\r\n")) {
    little += {static_cast<char>(unit), static_cast<char>(unit >> 8)};
    big += {static_cast<char>(unit >> 8), static_cast<char>(unit)};
  }
  for (const std::string& text : Words{"\ufeffrequirepass é€𝄞", "# c\rrequirepass é€𝄞\r",
                                       "requirepass\té€𝄞 # it's new", little, big}) {
    ASSERT_EQ(Load({"--config", Write("f", text)}), "");
    SetAndRewrite("timeout", "1");
    ASSERT_EQ(Load({"--config", scratch_ / "f"}), "");
    EXPECT_EQ(Get("requirepass"), "é€𝄞");
  }
  for (const std::string& text : Words{little + "x", little.substr(2), big.substr(2), "# \xfc\n"}) {
    EXPECT_TRUE(Load({"--config", Write("f", text)}).ends_with("save it as UTF-8"));
  }
  ASSERT_EQ(LoadRedis("requirepass \"a # b\" # c"), "");
  EXPECT_EQ(Get("requirepass"), "a # b");
}

TEST_F(LoaderTest, FlagsMayBeWrittenAsForRedis) {
  ASSERT_EQ(Load({"--appendonly", "yes", "--save", "60", "1", "--save", "", "--bind", "127.0.0.1",
                  "-::1", "--loglevel warning", "--user", "a", "on", "-get"}),
            "");
  EXPECT_EQ(Get("bind"), "127.0.0.1 -::1");
  EXPECT_EQ(Get("log-level"), "warning");
  EXPECT_EQ(config_->loaded().users.at("a").rules, (Words{"on", "-get"}));
  EXPECT_EQ(warnings(), Words{"ignoring Redis options that do not apply: save"});
  EXPECT_NE(Load({"--replicaof", "a", "1"}), "");
}

TEST_F(LoaderTest, RewriteKeepsTheDialectAndOverridesIncludes) {
  Write("more", "timeout 5\nrequirepass secret\n");
  ASSERT_EQ(Load({Write("f", "port 7000\nsave 1 1\ninclude more\n"), "--port", "7001"}), "");
  const std::string expected =
      "port 7000\nsave 1 1\ninclude more\n# Generated by CONFIG REWRITE\nhttp-port 7001\ntimeout "
      "0\n";
  EXPECT_EQ(SetAndRewrite("timeout", "0"), expected);
  EXPECT_EQ(SetAndRewrite("timeout", "0"), expected);
}

TEST_F(LoaderTest, EveryOptionHasAVariableAndAFileVariable) {
  const std::string file = Write("value", "\ufeffx\r\n \r\n");
  for (const OptionSpec& option : Options()) {
    for (const std::string& rest : Words{"=x", "_FILE=" + file}) {
      const Environment read = ReadEnvironment({VariableOf(option) + rest});
      ASSERT_EQ(read.values.size(), 1U) << option.name;
      EXPECT_EQ(read.values[0].option, &option);
      EXPECT_EQ(read.values[0].text, "x");
    }
  }
}

TEST_F(LoaderTest, VariablesRankBetweenFileAndFlagsAndAreNotSaved) {
  const std::string file = Write("f", "timeout 1\nmaxclients 1\nrequirepass kept\n");
  ASSERT_EQ(Load({"--timeout", "3"}, {"METASTORE_CONFIG=" + file, "METASTORE_TIMEOUT=2",
                                      "METASTORE_MAXCLIENTS=2", "METASTORE_REQUIREPASS=",
                                      "METASTORE_CLUSTER_SECRET_FILE=" + Write("s", "old\nnew\n")}),
            "");
  EXPECT_EQ(Get("timeout") + " " + Get("maxclients") + " " + Get("requirepass"), "3 2 kept");
  EXPECT_EQ(Get("cluster-secret"), "old new");
  EXPECT_EQ(SetAndRewrite("timeout", "4"), "timeout 4\nmaxclients 1\nrequirepass kept\n");
}

TEST_F(LoaderTest, VariablesOfKubernetesAndOfTheTestsAreIgnored) {
  ASSERT_EQ(Load({}, {"METASTORE_PORT=tcp://192.0.2.1:1", "METASTORE_REDIS_PORT=tcp://192.0.2.1:1",
                      "METASTORE_PORT_6379_TCP_PORT=6379", "METASTORE_SERVICE_HOST=192.0.2.1",
                      "METASTORE_PEERS_SERVICE_PORT_HTTP=1", "METASTORE=x",
                      "METASTORE_TEST_PRIVATE_NETWORK=1", "METASTORE_OTHER=1"}),
            "");
  EXPECT_EQ(Get("port"), "12380");
  EXPECT_EQ(warnings(), Words{"ignoring variables that name no option: METASTORE_OTHER"});
}

TEST_F(LoaderTest, ADoubtfulSecretIsAnError) {
  const std::string variable = "METASTORE_REQUIREPASS_FILE=";
  for (const std::string& path :
       {Write("empty", "\n"), Write("space", " a\n"), Write("two", "a\nb"), scratch_ / "none"}) {
    EXPECT_TRUE(Load({}, {variable + path}).starts_with("METASTORE_REQUIREPASS_FILE: ")) << path;
  }
  EXPECT_TRUE(Load({}, {variable + Write("s", "a"), "METASTORE_REQUIREPASS=b"})
                  .ends_with("unset one of them"));
  EXPECT_TRUE(Load({}, {"METASTORE_REQUIRE_PASS=a"}).ends_with("METASTORE_REQUIREPASS"));
}

}  // namespace
}  // namespace metastore::server
