#include "config/settings.h"

#include <gtest/gtest.h>

#include "config/config.h"
#include "config/option_values.h"

namespace metastore::server {
namespace {

Result<Settings> Read(std::string_view text) {
  const auto config = Config::FromText(text, "f");
  if (!config.ok()) return config.status();
  return *(*config)->settings();
}

std::string ErrorOf(std::string_view text) { return Read(text).status().message(); }

TEST(SettingsTest, WithoutOptionsEachHasItsDefault) {
  const Result<Settings> s = Read("");
  ASSERT_TRUE(s.ok()) << s.ToString();
  EXPECT_EQ(s->id, 1);
  EXPECT_EQ(s->redis_port, 6379);
  EXPECT_EQ(s->http_port, 12380);
  EXPECT_EQ(s->data_dir, "data/1");
  EXPECT_EQ(s->bind, std::vector<std::string>{"127.0.0.1"});
  EXPECT_EQ(s->cluster, std::vector<std::string>{kDefaultPeerUrl});
  EXPECT_EQ(s->max_inflight_bytes, 64 << 20);
  EXPECT_FALSE(s->joins());
  EXPECT_TRUE(s->active_expire);
}

TEST(SettingsTest, PortAndDirectoryFollowTheId) {
  const Result<Settings> s =
      Read("id 3\ncluster http://127.0.0.1:1 http://127.0.0.1:2 http://127.0.0.1:3\nport 42380");
  ASSERT_TRUE(s.ok()) << s.ToString();
  EXPECT_EQ(s->redis_port, 6381);
  EXPECT_EQ(s->data_dir, "data/3");
  EXPECT_EQ(s->cluster.size(), 3u);
  EXPECT_EQ(s->http_port, 42380);
}

TEST(SettingsTest, RedisPortZeroIsNoneWhereThereIsAnotherWayIn) {
  struct Case {
    const char* text;
    int64_t redis_port;
    int64_t tls_port;
  };
  for (const Case& c : {Case{"", 6379, 0},
                        {"redis-port 0", 6379, 0},
                        {"tls-port 7000", 6379, 7000},
                        {"redis-port 0\ntls-port 6379", 0, 6379},
                        {"redis-port 0\nunixsocket run/s", 0, 0},
                        {"unixsocket run/s", 6379, 0}}) {
    const Result<Settings> s = Read(c.text);
    ASSERT_TRUE(s.ok()) << s.ToString();
    EXPECT_EQ(s->redis_port, c.redis_port) << c.text;
    EXPECT_EQ(s->cluster_announce_port, c.redis_port) << c.text;
    EXPECT_EQ(s->cluster_announce_tls_port, c.tls_port) << c.text;
  }
  EXPECT_EQ(ErrorOf("tls-port 6379"), "tls-port and redis-port are both 6379");
}

TEST(SettingsTest, ValuesThatDoNotFitTogetherAreOneClearLine) {
  EXPECT_EQ(ErrorOf("id 2"), "id 2 has no address: cluster names 1 member");
  EXPECT_EQ(ErrorOf("cluster 127.0.0.1:1"),
            "cluster: '127.0.0.1:1' is not of the form http://host:port");
  EXPECT_EQ(ErrorOf("cluster http://a:1 http://a:1"), "cluster: http://a:1 is listed twice");
  EXPECT_EQ(ErrorOf("redis-port 12380"), "port and redis-port are both 12380");
  EXPECT_EQ(ErrorOf("heartbeat-interval 300"),
            "election-timeout must be at least twice heartbeat-interval");
}

}  // namespace
}  // namespace metastore::server
