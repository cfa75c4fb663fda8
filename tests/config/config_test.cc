#include "config/config.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include <cstdio>
#include <fstream>

namespace metastore::server {
namespace {

using Pairs = std::vector<Config::Pair>;

std::unique_ptr<Config> Load(const std::vector<std::string>& flags) {
  std::string text;
  Result<std::unique_ptr<Config>> config = Config::FromFlags(flags, &text);
  EXPECT_TRUE(config.ok()) << config.ToString();
  return config.ok() ? std::move(*config) : std::make_unique<Config>();
}

std::string Value(const Config& config, std::string_view name) {
  std::vector<Config::Pair> pairs = config.Get({&name, 1});
  return pairs.size() == 1 ? pairs[0].second : "(" + std::to_string(pairs.size()) + " options)";
}

// A file that is gone with the test.
class TemporaryFile {
 public:
  explicit TemporaryFile(std::string_view text) : path_(testing::TempDir() + "config_test.conf") {
    std::ofstream(path_, std::ios::binary) << text;
  }
  ~TemporaryFile() { std::remove(path_.c_str()); }
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

TEST(ConfigTest, FlagsWinOverTheFile) {
  TemporaryFile file("# ours\nmaxclients 7\n  timeout 9\n\n");
  auto config = Load({"--maxclients", "8", "--config", file.path()});
  EXPECT_EQ(config->settings()->maxclients, 8);
  EXPECT_EQ(config->settings()->timeout_s, 9);
  EXPECT_NE(config->file(), "");
}

TEST(ConfigTest, GetTakesPatternsAndAnswersEachOptionOnce) {
  Config config;
  std::string_view patterns[] = {"max*", "MAXCLIENTS", "save"};
  std::vector<Config::Pair> expected = {
      {"max-inflight-bytes", std::to_string(config.settings()->max_inflight_bytes)},
      {"maxclients", "10000"},
      {"maxmemory", "0"},
      {"maxmemory-clients", std::to_string(config.settings()->client_memory_bytes)},
      {"maxmemory-databases", ""},
      {"maxmemory-policy", "noeviction"},
      {"maxmemory-samples", "5"},
      {"save", ""}};
  EXPECT_EQ(config.Get(patterns), expected);
}

// Agents and libraries stop at an option that is missing.
TEST(ConfigTest, WhatMonitoringAsksForIsThere) {
  Config config;
  for (std::string_view name :
       {"appendonly", "client-output-buffer-limit", "databases", "dir", "hz",
        "latency-monitor-threshold", "lua-time-limit", "maxclients", "maxmemory",
        "maxmemory-policy", "min-replicas-max-lag", "min-replicas-to-write",
        "notify-keyspace-events", "replica-read-only", "save", "slowlog-log-slower-than",
        "slowlog-max-len", "stop-writes-on-bgsave-error", "timeout"}) {
    EXPECT_EQ(config.Get({&name, 1}).size(), 1u) << name;
  }
  EXPECT_EQ(Value(config, "dir"), "data/1");
  EXPECT_EQ(config.Set(Pairs{{"databases", "1"}}).message(),
            "ERR CONFIG SET failed (possibly related to argument 'databases') - "
            "can't set immutable config");
}

TEST(ConfigTest, SetIsAllOrNothing) {
  Config config;
  int published = 0;
  config.SetListener([&published](const Settings&, const Settings&) { ++published; });
  EXPECT_EQ(config.Set(Pairs{{"timeout", "5"}, {"maxclients", "0"}}).message(),
            "ERR CONFIG SET failed (possibly related to argument 'maxclients') - argument must be "
            "between 1 and 1000000 inclusive");
  EXPECT_EQ(Value(config, "timeout"), "0");
  EXPECT_EQ(published, 0);
  EXPECT_TRUE(config.Set(Pairs{{"timeout", "5"}, {"maxclients", "6"}}).ok());
  EXPECT_EQ(Value(config, "timeout"), "5");
  EXPECT_EQ(published, 1);
}

TEST(ConfigTest, MaxclientsStaysWithinWhatTheSystemAllows) {
  Config config;
  config.LimitClients(500);
  EXPECT_EQ(Value(config, "maxclients"), "500");
  EXPECT_EQ(config.Set(Pairs{{"maxclients", "501"}}).message(),
            "ERR CONFIG SET failed (possibly related to argument 'maxclients') - The operating "
            "system is not able to handle the specified number of clients, try with 500");
  EXPECT_TRUE(config.Set(Pairs{{"maxclients", "499"}}).ok());
  config.LimitClients(1000);
  EXPECT_EQ(Value(config, "maxclients"), "499");
}

TEST(ConfigTest, OlderNamesOfAnOptionAreTakenAndShown) {
  Config config;
  const Config::Pair pair{"hash-max-ZIPLIST-value", "1kb"};
  ASSERT_TRUE(config.Set({&pair, 1}).ok());
  EXPECT_EQ(config.settings()->hash_max_listpack_value, 1024);
  std::string_view pattern = "hash-max-*-value";
  EXPECT_EQ(config.Get({&pattern, 1}),
            (std::vector<Config::Pair>{{"hash-max-listpack-value", "1024"},
                                       {"hash-max-ziplist-value", "1024"}}));
}

TEST(ConfigTest, SetRefusesInRedisWords) {
  Config config;
  auto error = [&config](const Pairs& pairs) { return config.Set(pairs).message(); };
  EXPECT_EQ(error({{"nosuch", "1"}}),
            "ERR Unknown option or number of arguments for CONFIG SET - 'nosuch'");
  EXPECT_EQ(error({{"port", "1"}}),
            "ERR CONFIG SET failed (possibly related to argument 'port') - can't set immutable "
            "config");
  EXPECT_EQ(error({{"appendonly", "no"}}),
            "ERR CONFIG SET failed (possibly related to argument 'appendonly') - can't set "
            "immutable config");
  EXPECT_EQ(error({{"appendonly", "yes"}}), "");
  EXPECT_EQ(error({{"timeout", "1"}, {"TIMEOUT", "2"}}),
            "ERR CONFIG SET failed (possibly related to argument 'TIMEOUT') - duplicate parameter");
  EXPECT_EQ(error({{"active-expire", "maybe"}}),
            "ERR CONFIG SET failed (possibly related to argument 'active-expire') - argument must "
            "be 'yes' or 'no'");
}

TEST(ConfigTest, RewriteReplacesTheFileAndKeepsWhoMayReadIt) {
  TemporaryFile file("timeout 1\n");
  ASSERT_EQ(::chmod(file.path().c_str(), 0640), 0);
  auto config = Load({"--config", file.path(), "--maxclients", "7"});
  ASSERT_TRUE(config->Set(Pairs{{"timeout", "2"}, {"requirepass", "a b"}}).ok());
  EXPECT_EQ(config->Rewrite().status().message(), "");
  auto again = Load({"--config", file.path()});
  EXPECT_EQ(again->settings()->timeout_s, 2);
  EXPECT_EQ(again->settings()->requirepass, "a b");
  EXPECT_EQ(again->settings()->maxclients, 7);
  struct stat found;
  ASSERT_EQ(::stat(file.path().c_str(), &found), 0);
  EXPECT_EQ(found.st_mode & 0777, 0640u);
}

TEST(ConfigTest, RewriteWithoutAFileIsRedisError) {
  EXPECT_EQ(Config().Rewrite().status().message(),
            "ERR The server is running without a config file");
}

}  // namespace
}  // namespace metastore::server
