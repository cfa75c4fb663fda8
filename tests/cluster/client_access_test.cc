// Conditional requests, their permissions, and the options that restrict remote clients.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <optional>
#include <thread>

#include "tests/cluster/clients.h"

namespace metastore::cluster_test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

// Sends the bytes to a loopback port, half-closes, and returns all that comes back.
std::string Talk(int port, const std::string& bytes, in_addr source = {}) {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const timeval patience = {kLiveness.count() / 1000, 0};
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_addr = source;
  EXPECT_EQ(bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(static_cast<uint16_t>(port));
  EXPECT_EQ(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  shutdown(fd, SHUT_WR);
  std::string reply;
  char buffer[4096];
  for (ssize_t n = 0; (n = recv(fd, buffer, sizeof buffer, 0)) > 0;)
    reply.append(buffer, buffer + n);
  close(fd);
  return reply;
}

std::string Request(const std::string& line, const std::string& headers, const std::string& body) {
  return line + " HTTP/1.1\r\nHost: localhost\r\n" + headers +
         "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body;
}

int StatusOf(int port, const std::string& line, const std::string& headers,
             const std::string& body = "", in_addr source = {}) {
  const std::string reply = Talk(port, Request(line, headers, body), source);
  return reply.empty() ? 0 : std::stoi(reply.substr(9, 3));
}

std::string IfMatch(const HttpReply& reply) {
  const size_t begin = reply.headers.find("ETag: ") + 6;
  return "If-Match: " + reply.headers.substr(begin, reply.headers.find('\n', begin) + 1 - begin);
}

// As the source of a connection to loopback, it makes the client look remote.
std::optional<in_addr> OwnNonLoopbackAddress() {
  ifaddrs* all = nullptr;
  if (getifaddrs(&all) != 0) return std::nullopt;
  std::optional<in_addr> found;
  for (const ifaddrs* one = all; one != nullptr && !found; one = one->ifa_next) {
    if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != AF_INET) continue;
    const in_addr address = reinterpret_cast<const sockaddr_in*>(one->ifa_addr)->sin_addr;
    if (ntohl(address.s_addr) >> 24 != IN_LOOPBACKNET) found = address;
  }
  freeifaddrs(all);
  return found;
}

TEST(ClientAccessTest, ConditionalPutsOnAllNodesLoseNoIncrement) {
  Cluster cluster(3);
  cluster.StartAll();
  ASSERT_TRUE(cluster.WaitReady());
  ASSERT_EQ(Http(cluster.node(0).http_port(), "PUT", "/n", "0").status, 204);
  std::vector<std::thread> clients(6);
  for (size_t i = 0; i < clients.size(); ++i) {
    clients[i] = std::thread([port = cluster.node(static_cast<int>(i % 3)).http_port()] {
      for (int done = 0; done < 15;) {
        const HttpReply seen = Http(port, "GET", "/n");
        ASSERT_EQ(seen.status, 200);
        const int status =
            StatusOf(port, "PUT /n", IfMatch(seen), std::to_string(std::stoi(seen.body) + 1));
        ASSERT_THAT(status, testing::AnyOf(204, 412));
        if (status == 204) ++done;
      }
    });
  }
  for (std::thread& client : clients) client.join();
  EXPECT_EQ(Http(cluster.node(0).http_port(), "GET", "/n").body, "90");
}

TEST(ClientAccessTest, APutBeforeFoundingOutlivesItsClient) {
  Cluster cluster(2, {"--request-timeout", "300"});
  cluster.Start(0);
  const int port = cluster.node(0).http_port();
  ASSERT_TRUE(WaitFor([&] { return Http(port, "GET", "/-/health").status == 503; }));
  const int fd = ConnectRaw(port);
  const std::string put = Request("PUT /gone", "Expect: 100-continue\r\n", "v");
  ASSERT_EQ(send(fd, put.data(), put.size(), MSG_NOSIGNAL), std::ssize(put));
  close(fd);
  EXPECT_THAT(Http(port, "PUT", "/stayed", "v").body, StartsWith("UNKNOWNOUTCOME"));
  cluster.Start(1);
  for (const char* path : {"/gone", "/stayed"}) {
    EXPECT_TRUE(WaitFor([&] { return Http(port, "GET", path).body == "v"; })) << path;
  }
}

class OneNodeAccessTest : public testing::Test {
 protected:
  void Start(std::vector<std::string> flags = {}) {
    node_.extra_flags = std::move(flags);
    cluster_.StartAll();
    ASSERT_TRUE(cluster_.WaitReady());
  }

  Cluster cluster_{1};
  Node& node_ = cluster_.node(0);
  const int http_ = node_.http_port();
  const int redis_ = node_.redis_port();
};

TEST_F(OneNodeAccessTest, ConditionsNeedOnlyThePermissionsToReadAndWriteTheKey) {
  Start();
  Client admin(redis_);
  const std::string user = "Authorization: Basic dTpw\r\n";  // u:p
  const std::string matching = user + IfMatch(Http(http_, "PUT", "/k", "v"));
  ASSERT_TRUE(admin.Run({"ACL", "SETUSER", "u", "on", ">p", "~k", "+get", "+set"}).ok());
  EXPECT_EQ(StatusOf(http_, "PUT /k", matching, "v"), 204);
  EXPECT_EQ(StatusOf(http_, "PUT /other", matching), 403);
  EXPECT_EQ(StatusOf(http_, "DELETE /k", matching), 403);
  EXPECT_EQ(StatusOf(http_, "DELETE /k", user + "If-Match: \"stale\"\r\n"), 403);
  ASSERT_TRUE(admin.Run({"SET", "1", "hidden"}).ok());
  EXPECT_EQ(StatusOf(http_, "DELETE /1", user), 403);
  EXPECT_EQ(StatusOf(http_, "DELETE /-/members/1", user), 403);
  ASSERT_TRUE(admin.Run({"ACL", "SETUSER", "u", "-get"}).ok());
  EXPECT_EQ(StatusOf(http_, "PUT /k", matching), 403);
  EXPECT_EQ(admin.Run({"GET", "k"}).text, "v");
  ASSERT_TRUE(admin.Run({"ACL", "SETUSER", "default", "reset"}).ok());
  EXPECT_TRUE(WaitFor([&] { return Http(http_, "GET", "/-/health").status == 200; }));
}

TEST_F(OneNodeAccessTest, ProtectedModeAndLocalDebugRefuseRemoteClients) {
  const std::optional<in_addr> remote = OwnNonLoopbackAddress();
  if (!remote) GTEST_SKIP() << "this machine has only loopback addresses";
  Start({"--enable-debug-command", "local"});
  Client local(redis_);
  EXPECT_TRUE(local.Run({"DEBUG", "SLEEP", "0"}).ok());
  EXPECT_THAT(Talk(redis_, "SET k v\r\n", *remote), StartsWith("-DENIED"));
  EXPECT_EQ(StatusOf(http_, "PUT /k", "", "v", *remote), 403);
  EXPECT_EQ(StatusOf(http_, "GET /k", ""), 404);
  EXPECT_EQ(Talk(redis_, "PING\r\n"), "+PONG\r\n");

  ASSERT_TRUE(local.Run({"CONFIG", "SET", "protected-mode", "no"}).ok());
  EXPECT_THAT(Talk(redis_, "DEBUG SLEEP 0\r\n", *remote), StartsWith("-ERR DEBUG command not"));
  EXPECT_EQ(StatusOf(http_, "GET /k", "", "", *remote), 404);

  ASSERT_TRUE(local.Run({"CONFIG", "SET", "protected-mode", "yes", "requirepass", "pw"}).ok());
  EXPECT_EQ(Talk(redis_, "AUTH pw\r\n", *remote), "+OK\r\n");
  EXPECT_EQ(StatusOf(http_, "GET /k", "Authorization: Basic OnB3\r\n", "", *remote), 404);
}

TEST_F(OneNodeAccessTest, DisabledDebugCannotBeReachedOrEnabled) {
  Start({});
  Client client(redis_);
  EXPECT_TRUE(client.Run({"CONFIG", "SET", "enable-debug-command", "yes"}).error());
  EXPECT_THAT(client.Run({"DEBUG", "DIGEST"}).text, HasSubstr("enable-debug-command"));
  EXPECT_TRUE(client.Run({"EVAL", "return redis.call('DEBUG', 'DIGEST')", "0"}).error());
  ASSERT_TRUE(client.Run({"MULTI"}).ok());
  EXPECT_THAT(client.Run({"DEBUG", "SLEEP", "0"}).text, HasSubstr("enable-debug-command"));
}

TEST_F(OneNodeAccessTest, AScriptCannotForgeALogLine) {
  Start();
  Client(redis_).Run({"EVAL", "redis.log(redis.LOG_WARNING, ARGV[1])", "0", "a\r\nb\x1b"});
  EXPECT_THAT(node_.LogText(), HasSubstr("script: a\\r\\nb\\x1b\n"));
}

TEST_F(OneNodeAccessTest, HttpRecoversFromAFailedAccept) {
  if (kSanitized) GTEST_SKIP() << "the sanitizers need descriptors of their own";
  Start();
  rlimit before = {};
  ASSERT_EQ(prlimit(node_.pid(), RLIMIT_NOFILE, nullptr, &before), 0);
  const rlimit exhausted = {3, before.rlim_max};
  ASSERT_EQ(prlimit(node_.pid(), RLIMIT_NOFILE, &exhausted, nullptr), 0);
  EXPECT_TRUE(PortAnswers(http_));
  EXPECT_TRUE(
      WaitFor([&] { return node_.LogText().find("cannot accept an HTTP") != std::string::npos; }));
  ASSERT_EQ(prlimit(node_.pid(), RLIMIT_NOFILE, &before, nullptr), 0);
  EXPECT_EQ(Http(http_, "PUT", "/k", "v").status, 204);
}

}  // namespace
}  // namespace metastore::cluster_test
