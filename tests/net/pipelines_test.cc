// Clients that write a whole pipeline before they read the first reply.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "net/connection.h"
#include "tests/net/node.h"
#include "tests/support/loop_settings.h"

namespace metastore::net {
namespace {

constexpr size_t kMegabyte = size_t{1} << 20;
constexpr int kReceiveBufferBytes = 64 << 10;

std::string Bulk(const std::string& text) {
  return "$" + std::to_string(text.size()) + "\r\n" + text + "\r\n";
}

std::string Repeat(const std::string& text, size_t count) {
  std::string all;
  for (size_t i = 0; i < count; ++i) all += text;
  return all;
}

// A command of about `request_bytes` whose reply is Filled(reply_bytes).
std::string Fill(size_t reply_bytes, size_t request_bytes) {
  return "*3\r\n" + Bulk("FILL") + Bulk(std::to_string(reply_bytes)) +
         Bulk(std::string(request_bytes, 'p'));
}

std::string Filled(size_t bytes) { return Bulk(std::string(bytes, 'f')); }

// The parameters are TLS and the number of I/O threads.
class PipelineTest : public testing::TestWithParam<std::tuple<bool, int>> {
 protected:
  static bool uses_tls() { return std::get<0>(GetParam()); }

  void Start(const server::Settings& settings = test::LoopSettings()) {
    node_ = std::make_unique<Node>(settings, std::get<1>(GetParam()),
                                   uses_tls() ? &SharedTls().credentials : nullptr);
    node_->Start();
  }
  static Socket Connect(int port) {
    return Socket(port, kReceiveBufferBytes, uses_tls() ? SharedClientContext() : nullptr);
  }
  Socket Connect() { return Connect(node_->port()); }
  Node& node() { return *node_; }

  static void ExpectRepeated(Socket* socket, const std::string& reply, size_t count) {
    for (size_t i = 0; i < count; ++i) ASSERT_TRUE(socket->Receive(reply.size()) == reply) << i;
  }

 private:
  std::unique_ptr<Node> node_;
};

INSTANTIATE_TEST_SUITE_P(Threads, PipelineTest,
                         testing::Values(std::tuple(false, 1), std::tuple(false, 16),
                                         std::tuple(true, 8)));

TEST_P(PipelineTest, CompletesWhenOnlyItsRepliesFitTheLimits) {
  server::Settings settings = test::LoopSettings();
  settings.client_query_buffer_bytes = kMegabyte;
  Start(settings);
  Socket socket = Connect();
  socket.Send(Repeat(Fill(10'000, 10'000), 3000));
  ExpectRepeated(&socket, Filled(10'000), 3000);
}

TEST_P(PipelineTest, CompletesWhenOnlyItsRequestsFitTheLimits) {
  server::Settings settings = test::LoopSettings();
  settings.output_memory_bytes = kMegabyte;
  Start(settings);
  Socket socket = Connect();
  socket.Send(Repeat(Fill(10'000, 10'000), 3000));
  node().server->clients().VisitAll(
      [](const server::Session& client) { EXPECT_LT(client.usage.output_bytes, 2 * kMegabyte); });
  socket.HalfClose();
  ExpectRepeated(&socket, Filled(10'000), 3000);
  EXPECT_EQ(socket.ReceiveAll(), "");
}

TEST_P(PipelineTest, CompletesBehindAStreamedReply) {
  Start();
  Socket socket = Connect();
  socket.Send("LARGE 20000 1000\r\n" + Repeat(Fill(1, 10'000), 3000) + "PING\r\n");
  const size_t bytes = 8 + 20'000 * 1009 + 3000 * Filled(1).size();
  EXPECT_EQ(socket.Receive(bytes).size(), bytes);
  socket.Expect("+PONG\r\n");
}

TEST_P(PipelineTest, InputBehindQuitIsDiscardedAndNoReplyIsLost) {
  Start();
  Socket socket = Connect();
  socket.Send("FILL 10000000\r\nQUIT\r\n" + Repeat(Fill(1, 10'000), 3000));
  EXPECT_TRUE(socket.ReceiveAll() == Filled(10'000'000) + "+OK\r\n");
}

TEST_P(PipelineTest, ABlockedClientIsSeenToDisconnect) {
  Start();
  Socket blocked = Connect();
  blocked.Send("BLPOP k 0\r\n" + Repeat(Fill(1, 10'000), 3000));
  blocked.HalfClose();
  EXPECT_EQ(blocked.ReceiveAll(), "");
  Socket other = Connect();
  other.Send("RPUSH k a\r\nLPOP k\r\n");
  other.Expect(":1\r\n$1\r\na\r\n");
}

TEST_P(PipelineTest, ABlockedClientIsClosedAtTheInputLimit) {
  server::Settings settings = test::LoopSettings();
  settings.client_query_buffer_bytes = kMegabyte;
  Start(settings);
  Socket blocked = Connect();
  EXPECT_FALSE(blocked.Say("BLPOP k 0\r\n" + Repeat(Fill(1, 10'000), 5000)));
  EXPECT_EQ(node().server->Stats().query_limit_disconnections, 1U);
}

TEST_P(PipelineTest, RepliesBeyondOutputMemoryGoToDiskAndCloseNobody) {
  server::Settings settings = test::LoopSettings();
  settings.output_memory_bytes = kMegabyte;
  Start(settings);
  const std::string reply = Filled(20 * kMegabyte);
  std::vector<Socket> clients;
  for (int i = 0; i < 3; ++i) {
    Socket& socket = clients.emplace_back(Connect());
    socket.Send(Fill(20 * kMegabyte, 1));
    socket.Expect(reply.substr(0, 1));
  }
  for (Socket& socket : clients) EXPECT_TRUE(socket.Receive(reply.size() - 1) == reply.substr(1));
  EXPECT_EQ(node().server->Stats().output_limit_disconnections, 0U);
}

TEST_P(PipelineTest, HttpRequestsAreReadWhileAResponseWaits) {
  Start();
  Socket socket = Connect(node().loops->http_port());
  const std::string value(50'000, 'v');
  const std::string put =
      "PUT /k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 50000\r\n\r\n" + value;
  socket.Send(Repeat(put + "GET /k HTTP/1.1\r\nHost: localhost\r\n\r\n", 500));
  for (int i = 0; i < 500; ++i) {
    ASSERT_TRUE(socket.ReceiveUntil("\r\n\r\n").starts_with("HTTP/1.1 204")) << i;
    ASSERT_TRUE(socket.ReceiveUntil("\r\n\r\n").starts_with("HTTP/1.1 200")) << i;
    ASSERT_TRUE(socket.Receive(value.size()) == value) << i;
  }
}

TEST(PipelineLimitTest, AClientPastBothLimitsIsClosed) {
  server::Settings settings = test::LoopSettings();
  settings.client_query_buffer_bytes = kMegabyte;
  settings.output_memory_bytes = kMegabyte;
  Node node(settings);
  node.Start();
  Socket socket(node.port(), kReceiveBufferBytes);
  EXPECT_FALSE(socket.Say(Repeat(Fill(10'000, 10'000), 6000)));
  EXPECT_EQ(node.server->Stats().query_limit_disconnections, 1U);
}

}  // namespace
}  // namespace metastore::net
