#include "net/connection.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <fstream>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include "base/os/sockets.h"
#include "tests/net/node.h"
#include "tests/support/loop_settings.h"
#include "tests/support/resp_text.h"

namespace metastore::net {
namespace {

std::string Command(std::initializer_list<std::string_view> args) {
  std::string bytes;
  resp::WriteCommand(&bytes, std::span<const std::string_view>(args.begin(), args.size()));
  return bytes;
}

TEST(InputBufferTest, KeepsTheUnreadBytesAndNothingWhenEmpty) {
  InputBuffer buffer;
  std::string wanted;
  for (int i = 0; i < 1000; ++i) {
    std::string bytes(static_cast<size_t>(i % 97), static_cast<char>('a' + i % 26));
    buffer.Append(bytes);
    wanted += bytes;
    size_t n = wanted.size() / 3;
    buffer.Consume(n);
    wanted.erase(0, n);
    ASSERT_EQ(buffer.view(), wanted);
  }
  buffer.Consume(buffer.size());
  EXPECT_EQ(buffer.capacity(), 0u);
}

// Each test runs without TLS and with it: what holds for a connection does not depend on that.
class ConnectionTest : public testing::TestWithParam<bool> {
 protected:
  static bool by_tls() { return GetParam(); }
  struct Node : net::Node {
    explicit Node(const server::Settings& settings = test::LoopSettings(), int threads = 1)
        : net::Node(settings, threads, by_tls() ? &SharedTls().credentials : nullptr) {}
  };
  struct Socket : net::Socket {
    explicit Socket(int port, int receive_buffer = 0)
        : net::Socket(port, receive_buffer, by_tls() ? SharedClientContext() : nullptr) {}
  };
};
INSTANTIATE_TEST_SUITE_P(Tls, ConnectionTest, testing::Bool());

TEST_P(ConnectionTest, CommandsSplitAtEveryByteAreTheSame) {
  Node node;
  node.Start();
  Socket socket(node.port());
  for (char c : Command({"SET", "k", "value"}) + "GET k\r\n" + Command({"PING"})) {
    socket.Send({&c, 1});
  }
  socket.Expect("+OK\r\n$5\r\nvalue\r\n+PONG\r\n");
}

TEST_P(ConnectionTest, ALongPipelineIsAnsweredInOrder) {
  for (int threads : {1, 3}) {
    Node node(test::LoopSettings(), threads);
    node.Start();
    Socket socket(node.port());
    std::string bytes, wanted;
    for (int i = 0; i < 10000; ++i) {
      bytes += Command({"INCR", "counter"});
      wanted += ":" + std::to_string(i + 1) + "\r\n";
      if (i % 7 == 0) {
        bytes += Command({"GET", "counter"});
        std::string number = std::to_string(i + 1);
        wanted += "$" + std::to_string(number.size()) + "\r\n" + number + "\r\n";
      }
    }
    socket.Send(bytes);
    socket.Expect(wanted);
  }
}

TEST_P(ConnectionTest, ManyClientsAtOnceAreEachAnsweredInOrder) {
  Node node;
  node.Start();
  std::vector<Socket> clients;
  for (int i = 0; i < 150; ++i) {
    // A TLS client that waited for all the others could exceed the handshake timeout.
    clients.emplace_back(node.port()).Send(Command({"PING"}));
    clients.back().Expect("+PONG\r\n");
  }
  for (size_t round = 0; round < 20; ++round) {
    std::vector<std::string> values;
    for (size_t i = 0; i < clients.size(); ++i) {
      values.emplace_back((i + round) % 10 == 0 ? 10'000 : i, 'v');
      const std::string key = "k" + std::to_string(i);
      clients[i].Send(Command({"SET", key, values[i]}) + Command({"GET", key}));
    }
    for (size_t i = 0; i < clients.size(); ++i) {
      const std::string size = std::to_string(values[i].size());
      clients[i].Expect("+OK\r\n$" + size + "\r\n" + values[i] + "\r\n");
    }
  }
}

// Each batch has a sync of its own.
TEST_P(ConnectionTest, APipelineIsOneBatchWhateverItsSize) {
  Node node;
  node.Start();
  Socket socket(node.port());
  const size_t around_value = Command({"SET", "key", std::string(100, 'v')}).size() - 100;
  uint64_t batches = 0;
  for (size_t size : {600, 4095, 4096, 5000, 8192, 9000, 5000, 4096, 600, 5000}) {
    std::string pipeline, replies = "+OK\r\n";
    while (pipeline.size() + 500 < size) {
      pipeline += Command({"SET", "key", "value"});
      replies += "+OK\r\n";
    }
    const size_t value = size - pipeline.size() - around_value;
    pipeline += Command({"SET", "key", std::string(value, 'v')});
    ASSERT_EQ(pipeline.size(), size);
    socket.Send(pipeline);
    socket.Expect(replies);
    EXPECT_EQ(node.replica.total_submitted(), ++batches) << size;
  }
}

TEST_P(ConnectionTest, ALargeValueGoesInAndOut) {
  Node node;
  node.Start();
  Socket socket(node.port());
  std::string value(50 << 20, 'v');
  socket.Send(Command({"SET", "k", value}) + Command({"GET", "k"}));
  socket.Expect("+OK\r\n$52428800\r\n");
  EXPECT_TRUE(socket.Receive(value.size()) == value);
  socket.Expect("\r\n");
}

TEST_P(ConnectionTest, ABreachOfTheProtocolIsToldBehindTheRepliesAndCloses) {
  Node node;
  node.Start();
  Socket socket(node.port());
  socket.Send("PING\r\nSET k v\r\n*1\r\n!4\r\nPING\r\n");
  EXPECT_EQ(socket.ReceiveAll(), "+PONG\r\n+OK\r\n-ERR Protocol error: expected '$', got '!'\r\n");
}

TEST_P(ConnectionTest, QuitClosesAfterTheRepliesBeforeIt) {
  Node node;
  node.Start();
  Socket socket(node.port());
  socket.Send("SET k v\r\nGET k\r\nQUIT\r\nPING\r\n");
  EXPECT_EQ(socket.ReceiveAll(), "+OK\r\n$1\r\nv\r\n+OK\r\n");
}

// Sends a write, `commands` and QUIT, and `late_input` before any of them is answered. Late input
// keeps the socket half open until the client closes its side. Returns the replies.
std::string Quit(net::Node* node, net::Socket* socket, const std::string& commands,
                 std::string_view late_input) {
  const int on = 1;
  EXPECT_EQ(::setsockopt(socket->fd(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), 0);
  const uint64_t submitted = node->replica.total_submitted();
  socket->Send("SET k v\r\n" + commands + "QUIT\r\n");
  while (node->replica.total_submitted() == submitted) std::this_thread::yield();
  if (!late_input.empty()) socket->Send(late_input);
  node->replica.Apply();
  return socket->ReceiveAll();
}

TEST_P(ConnectionTest, AClientIsRemovedBeforeItSeesTheEndOfItsConnection) {
  Node node;
  node.replica.at_once = false;
  node.Start();
  for (const char* late_input : {"", "PING\r\n"}) {
    for (const char* commands : {"", "SUBSCRIBE news\r\n"}) {
      Socket socket(node.port());
      EXPECT_TRUE(Quit(&node, &socket, commands, late_input).ends_with("\r\n+OK\r\n"));
      EXPECT_EQ(node.server->clients().count(), 0u);
      EXPECT_EQ(node.server->subscriptions().Count(server::ChannelKind::kPlain), 0u);
    }
  }
}

TEST_P(ConnectionTest, AHalfOpenSocketCountsTowardMaxclients) {
  server::Settings settings = test::LoopSettings();
  settings.maxclients = 1;
  Node node(settings);
  node.replica.at_once = false;
  node.Start();
  Socket quits(node.port());
  EXPECT_EQ(Quit(&node, &quits, "", "PING\r\n"), "+OK\r\n+OK\r\n");
  Socket next(node.port());
  EXPECT_EQ(next.ReceiveAll(), by_tls() ? "" : "-ERR max number of clients reached\r\n");
}

// What a browser sends for a web page that wants to reach the node behind its reader's firewall.
TEST_P(ConnectionTest, AnHttpRequestIsNotTakenForCommands) {
  Node node;
  node.Start();
  for (std::string_view line : {"POST / HTTP/1.1\r\n", "host: 127.0.0.1:6379\r\n"}) {
    Socket socket(node.port());
    socket.Send("PING\r\n" + std::string(line) + "\r\nSET k v\r\n");
    EXPECT_EQ(socket.ReceiveAll(), "+PONG\r\n") << line;
  }
  EXPECT_EQ(node.replica.total_submitted(), 0u);
}

TEST_P(ConnectionTest, AClientThatStoppedSendingGetsItsReplies) {
  Node node;
  node.Start();
  Socket socket(node.port());
  std::string bytes, wanted;
  for (int i = 0; i < 3000; ++i) {
    bytes += "SET k v\r\nGET k\r\n";
    wanted += "+OK\r\n$1\r\nv\r\n";
  }
  socket.Send(bytes + "unfinished");
  socket.HalfClose();
  EXPECT_EQ(socket.ReceiveAll(), wanted);
}

TEST_P(ConnectionTest, ClientsBeyondMaxclientsAreRefused) {
  server::Settings settings = test::LoopSettings();
  settings.maxclients = 2;
  Node node(settings);
  node.Start();
  Socket first(node.port());
  first.Send("PING\r\n");
  first.Expect("+PONG\r\n");
  {
    Socket second(node.port());
    second.Send("PING\r\n");
    second.Expect("+PONG\r\n");
    Socket third(node.port());
    EXPECT_EQ(third.ReceiveAll(), by_tls() ? "" : "-ERR max number of clients reached\r\n");
    second.Send("QUIT\r\n");
    EXPECT_EQ(second.ReceiveAll(), "+OK\r\n");
  }
  Socket fourth(node.port());
  fourth.Send("PING\r\n");
  fourth.Expect("+PONG\r\n");
  EXPECT_EQ(node.server->Stats().connections_rejected, 1u);
}

TEST_P(ConnectionTest, AClientThatDoesNotReadIsServedOnlyWithinItsLimits) {
  server::Settings settings = test::LoopSettings();
  settings.client_query_buffer_bytes = 1 << 20;
  settings.output_memory_bytes = 1 << 20;
  Node node(settings);
  node.Start();
  Socket slow(node.port(), 64 << 10);
  std::string bytes = Command({"FILL", "100000", std::string(50000, 'p')});
  size_t sent = 0;
  // It ends when the server reads no more: far below what it would take without limits.
  while (slow.WaitWritable(300)) {
    sent += slow.TrySend(std::string_view(bytes).substr(sent % bytes.size()));
    ASSERT_LT(sent, 256u << 20) << "the server goes on reading";
  }
  node.server->clients().VisitAll([](const server::Session& client) {
    EXPECT_LE(client.usage.output_bytes, 2u << 20);
    EXPECT_LE(client.total_memory(), 6u << 20);
  });
  // Others are served, and so is the slow one when it reads.
  Socket other(node.port());
  other.Send("PING\r\n");
  other.Expect("+PONG\r\n");
  std::string reply = "$100000\r\n" + std::string(100000, 'f') + "\r\n";
  for (size_t i = 0; i < sent / bytes.size(); ++i) {
    ASSERT_TRUE(slow.Receive(reply.size()) == reply) << i;
  }
}

TEST_P(ConnectionTest, WithoutADiskOneLongReplyIsReadWhateverOutputMemorySays) {
  server::Settings settings = test::LoopSettings();
  settings.output_memory_bytes = 1 << 20;
  Node node(settings);
  node.config.Change([](server::Settings* written) { written->data_dir = "/dev/null/none"; });
  const IoOptions options = {.tls = by_tls() ? &SharedTls().credentials : nullptr,
                             .takes_free_ports = true};
  node.loops = std::make_unique<IoLoops>(node.server.get(), options);
  node.Start();
  const size_t length = 50'000'000;
  const std::string header = "$50000000\r\n";
  Socket one(node.port(), 4096), another(node.port(), 4096);
  one.Send("FILL 50000000\r\n");
  EXPECT_EQ(one.Receive(header.size()), header);
  EXPECT_EQ(one.Receive(length + 2).size(), length + 2);
  // There is no room for two.
  one.Send("FILL 50000000\r\n");
  another.Send("FILL 50000000\r\n");
  Socket third(node.port());
  for (int i = 0; i < 100'000 && node.server->Stats().output_limit_disconnections == 0; ++i) {
    third.Send("PING\r\n");
    third.Expect("+PONG\r\n");
  }
  EXPECT_EQ(node.server->Stats().output_limit_disconnections, 1u);
}

TEST_P(ConnectionTest, ClientOutputBufferLimitCloses) {
  server::Settings settings = test::LoopSettings();
  settings.client_output_buffer_limit.normal.hard_bytes = 1 << 20;
  Node node(settings);
  node.Start();
  Socket socket(node.port(), 4096);
  socket.Send("FILL 50000000\r\n");
  EXPECT_LT(socket.ReceiveAll().size(), 50000000u);
  EXPECT_EQ(node.server->Stats().output_limit_disconnections, 1u);
}

TEST_P(ConnectionTest, ClientQueryBufferLimitCloses) {
  server::Settings settings = test::LoopSettings();
  settings.client_query_buffer_bytes = 1 << 20;
  Node node(settings);
  node.Start();
  Socket socket(node.port());
  socket.Send("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100000000\r\n");
  std::string part(64 << 10, 'x');
  size_t sent = 0;
  while (sent < 50u << 20 && socket.WaitWritable(kPatienceMs)) {
    size_t n = socket.TrySend(part);
    if (n == 0) break;
    sent += n;
  }
  EXPECT_LT(sent, 50u << 20);
  EXPECT_EQ(node.server->Stats().query_limit_disconnections, 1u);
}

TEST_P(ConnectionTest, ACommandWithTooManyArgumentsIsAnsweredAndTheConnectionGoesOn) {
  server::Settings settings = test::LoopSettings();
  settings.client_query_buffer_bytes = 1 << 20;  // more than is ever kept of it
  Node node(settings);
  node.replica.intake().max_request_bytes = 64 << 20;  // larger nodes take more arguments
  node.Start();
  Socket socket(node.port());
  std::string command = "*" + std::to_string(resp::kMaxArgs + 1) + "\r\n";
  for (int64_t i = 0; i <= resp::kMaxArgs; ++i) command += "$1\r\nx\r\n";
  socket.Send(command + Command({"PING"}));
  const std::string error = "-ERR a command may have at most 1048576 arguments\r\n";
  socket.Expect(error + "+PONG\r\n");
  socket.Send("MULTI\r\n" + command + "EXEC\r\n");
  socket.Expect("+OK\r\n" + error +
                "-EXECABORT Transaction discarded because of previous errors.\r\n");
}

TEST_P(ConnectionTest, TheLargestClientIsClosedAboveMaxmemoryClients) {
  server::Settings settings = test::LoopSettings();
  settings.client_memory_bytes = 1 << 20;
  Node node(settings, 2);
  node.Start();
  Socket other(node.port());
  Socket socket(node.port());
  socket.Send("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100000000\r\n");
  const std::string part(64 << 10, 'x');
  size_t sent = 0;
  while (sent < 50u << 20 && socket.WaitWritable(kPatienceMs)) {
    const size_t n = socket.TrySend(part);
    if (n == 0) break;
    sent += n;
  }
  EXPECT_LT(sent, 50u << 20);
  EXPECT_EQ(node.server->Stats().evicted_clients, 1u);
  other.Send("PING\r\n");
  other.Expect("+PONG\r\n");
}

TEST_P(ConnectionTest, KillReachesAClientOfAnotherLoop) {
  Node node(test::LoopSettings(), 2);
  node.Start();
  Socket a(node.port());
  Socket b(node.port());
  for (Socket* socket : {&a, &b}) {
    socket->Send("PING\r\n");
    socket->Expect("+PONG\r\n");
  }
  EXPECT_EQ(node.server->clients().Kill(nullptr, [](const auto&) { return true; }), 2u);
  EXPECT_EQ(a.ReceiveAll(), "");
  EXPECT_EQ(b.ReceiveAll(), "");
  EXPECT_EQ(node.server->clients().count(), 0u);
}

TEST_P(ConnectionTest, AnUnauthenticatedClientHasSmallLimits) {
  Node node;
  test::SetDefaultPassword(&node.replica, "secret");
  node.Start();
  Socket socket(node.port());
  socket.Send("GET k\r\nAUTH secret\r\nGET k\r\n");
  socket.Expect("-NOAUTH Authentication required.\r\n+OK\r\n$-1\r\n");
  Socket other(node.port());
  other.Send("*100\r\n");
  EXPECT_EQ(other.ReceiveAll(), "-ERR Protocol error: unauthenticated multibulk length\r\n");
}

TEST_P(ConnectionTest, StopAnswersWhatIsUnderWay) {
  Node node;
  node.replica.at_once = false;
  node.Start();
  Socket socket(node.port());
  socket.Send("PING\r\nSET k v\r\n");
  socket.Expect("+PONG\r\n");
  std::thread stopping([&node] { node.Stop(); });
  // The batch is applied only now that the stop is under way or about to be.
  node.replica.ApplyAll();
  EXPECT_EQ(socket.ReceiveAll(), "+OK\r\n");
  stopping.join();
}

// While no descriptor is left, clients are turned away and the loop does not spin; afterwards all
// is as before.
// Of LARGE or COUNTED with elements of 1,000 bytes.
size_t LargeReplyBytes(size_t elements) {
  return 1 + std::to_string(elements).size() + 2 + elements * (5 + 2 + 1000 + 2);
}

// Until a stream has ended; a PING is answered by a turn of the loop.
void WaitUntilNoneRuns(Socket* socket) {
  for (int i = 0; i < 100'000 && test::LargeReads::running > 0; ++i) {
    socket->Send("PING\r\n");
    socket->Expect("+PONG\r\n");
  }
  EXPECT_EQ(test::LargeReads::running, 0);
}

TEST_P(ConnectionTest, LargeRepliesReachAFastClientWhileASlowOneTakesItsTime) {
  Node node;
  node.Start();
  const size_t elements = 200'000;
  Socket slow(node.port(), 4096);
  Socket fast(node.port());
  slow.Send("LARGE 20000 1000\r\nPING\r\n");
  for (const char* command : {"LARGE", "COUNTED"}) {
    fast.Send(command + (" " + std::to_string(elements)) + " 1000\r\nPING\r\n");
    const std::string head = "*" + std::to_string(elements) + "\r\n$1000\r\n0e";
    const std::string reply = fast.Receive(LargeReplyBytes(elements));
    EXPECT_EQ(reply.size(), LargeReplyBytes(elements));
    EXPECT_EQ(reply.substr(0, head.size()), head);
    EXPECT_NE(reply.find("\r\n$1000\r\n199999"), std::string::npos);
    fast.Expect("+PONG\r\n");
  }
  EXPECT_GT(test::LargeReads::running, 0);
  node.server->clients().VisitAll([](const server::Session& client) {
    EXPECT_LT(client.usage.output_memory, size_t{2} << 20);
  });
  EXPECT_EQ(slow.Receive(LargeReplyBytes(20'000)).size(), LargeReplyBytes(20'000));
  slow.Expect("+PONG\r\n");
}

TEST_P(ConnectionTest, QuitAndTheEndOfInputBehindALargeReplyWaitForIt) {
  Node node;
  node.Start();
  Socket quits(node.port());
  quits.Send("LARGE 20000 1000\r\nQUIT\r\n");
  EXPECT_EQ(quits.ReceiveAll().size(), LargeReplyBytes(20'000) + 5);
  Socket ends(node.port());
  ends.Send("LARGE 20000 1000\r\nLARGE 20000 1000\r\nPING\r\n");
  ends.HalfClose();
  EXPECT_EQ(ends.ReceiveAll().size(), 2 * LargeReplyBytes(20'000) + 7);
}

TEST_P(ConnectionTest, AClientThatGoesWhileItWaitsTakesNothingFromOthers) {
  Node node;
  node.Start();
  Socket other(node.port());
  for (const char* behind : {"", "PING\r\n", "PING\r\nunfinis"}) {
    Socket waits(node.port());
    waits.Send(std::string("BLPOP k 0\r\n") + behind);
    waits.HalfClose();
    EXPECT_EQ(waits.ReceiveAll(), "") << behind;
    other.Send("RPUSH k a\r\nLPOP k\r\n");
    other.Expect(":1\r\n$1\r\na\r\n");
  }
}

// A client that says nothing since a moment later tells when the time of the others is over.
TEST_P(ConnectionTest, TheTimeoutClosesNobodyWhoWaitsForSomething) {
  server::Settings settings = test::LoopSettings();
  settings.timeout_s = 3;
  Node node(settings);
  node.Start();
  const int port = node.port();
  Socket subscriber(port), waits(port);
  const std::string subscribed = "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n";
  subscriber.Send("SUBSCRIBE c\r\n");
  subscriber.Expect(subscribed);
  waits.Send("BLPOP k 0\r\n");
  Socket silent(port);
  EXPECT_EQ(silent.ReceiveAll(), "");
  subscriber.Send("SUBSCRIBE c\r\n");
  subscriber.Expect(subscribed);
  // What came in between is no silence: the next look does not close it.
  Socket other(port);
  other.Send("RPUSH k a\r\n");
  other.Expect(":1\r\n");
  waits.Expect("*2\r\n$1\r\nk\r\n$1\r\na\r\n");
  EXPECT_FALSE(waits.WaitReadable(1100));
}

TEST_P(ConnectionTest, WhatIsSentBehindACommandThatWaitsIsDoneAfterIt) {
  Node node;
  node.Start();
  Socket other(node.port()), waits(node.port());
  const std::string value(1 << 20, 'v');
  waits.Send("BLPOP k 0\r\n");
  std::thread sends([&] {
    waits.Send("PING\r\n" + Command({"SET", "s", value}) + "BLPOP k 0\r\nPING\r\n");
  });
  other.Send("RPUSH k a b\r\n");
  other.Expect(":2\r\n");
  waits.Expect("*2\r\n$1\r\nk\r\n$1\r\na\r\n+PONG\r\n+OK\r\n*2\r\n$1\r\nk\r\n$1\r\nb\r\n+PONG\r\n");
  sends.join();
}

TEST_P(ConnectionTest, AClientThatGoesOrIsKilledInALargeReplyEndsIt) {
  Node node;
  node.Start();
  Socket other(node.port());
  {
    Socket socket(node.port());
    socket.Send("LARGE 10000000 1000\r\n");
    EXPECT_EQ(socket.Receive(1'000'000).size(), 1'000'000u);
    EXPECT_EQ(test::LargeReads::running, 1);
  }
  WaitUntilNoneRuns(&other);
  Socket killed(node.port(), 4096);
  killed.Send("COUNTED 20000 1000\r\n");
  EXPECT_EQ(killed.Receive(100).size(), 100u);
  EXPECT_EQ(test::LargeReads::running, 1);
  node.server->clients().Kill(nullptr, [](const server::Session& client) {
    const server::Command* last = client.usage.last_command.get();  // `other` may have sent nothing
    return last != nullptr && last->full_name == "counted";
  });
  EXPECT_LT(killed.ReceiveAll().size(), LargeReplyBytes(20'000) - 100);
  WaitUntilNoneRuns(&other);
}

TEST_P(ConnectionTest, StopEndsLargeRepliesThatAreNotTaken) {
  Node node;
  node.Start();
  Socket socket(node.port(), 4096);
  socket.Send("LARGE 10000000 1000\r\n");
  EXPECT_EQ(socket.Receive(100).size(), 100u);
  node.Stop(1);
  EXPECT_EQ(test::LargeReads::running, 0);
}

TEST_P(ConnectionTest, RunningOutOfDescriptorsPassesBy) {
  Node node;
  node.Start();
  Socket first(node.port());
  first.Send("PING\r\n");
  first.Expect("+PONG\r\n");
  struct rlimit old = {};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &old), 0);
  int probe = ::open("/dev/null", O_RDONLY);
  std::vector<int> taken;
  int last = ::socket(AF_INET, SOCK_STREAM, 0);
  struct rlimit small = {static_cast<rlim_t>(std::max(probe, last) + 1), old.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &small), 0);
  while (true) {
    int fd = ::open("/dev/null", O_RDONLY);
    if (fd < 0) break;
    taken.push_back(fd);
  }
  struct sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(node.port()));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  ASSERT_EQ(::connect(last, reinterpret_cast<struct sockaddr*>(&address), sizeof address), 0);
  char byte;
  EXPECT_LE(::recv(last, &byte, 1, 0), 0) << "turned away";
  uint64_t turns = node.server->Stats().turns;
  first.Send("PING\r\n");
  first.Expect("+PONG\r\n");
  EXPECT_LT(node.server->Stats().turns - turns, 1000u);
  for (int fd : taken) ::close(fd);
  ::close(probe);
  ::close(last);
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &old), 0);
  Socket second(node.port());
  second.Send("PING\r\n");
  second.Expect("+PONG\r\n");
}

TEST(ListenerTest, APortInUseIsASentence) {
  Node node;
  node.Start();
  int port = node.port();
  Result<std::vector<int>> again = OpenListeningSockets({"127.0.0.1"}, &port, 10);
  ASSERT_FALSE(again.ok());
  EXPECT_EQ(again.status().message(),
            "cannot listen on 127.0.0.1 port " + std::to_string(port) + ": Address already in use");
}

TEST(ListenerTest, AcceptedSocketsSendSmallPiecesAtOnce) {
  int port = 0;
  const Result<std::vector<int>> listening = OpenListeningSockets({"127.0.0.1"}, &port, 10);
  ASSERT_TRUE(listening.ok());
  Socket client(port);
  const int accepted = os::Accept(listening->front());
  ASSERT_GE(accepted, 0);
  int no_delay = 0;
  socklen_t size = sizeof no_delay;
  ASSERT_EQ(::getsockopt(accepted, IPPROTO_TCP, TCP_NODELAY, &no_delay, &size), 0);
  EXPECT_EQ(no_delay, 1);
  ::close(accepted);
  ::close(listening->front());
}

TEST_P(ConnectionTest, ApplyWaitsForALoopThatHasTooManyEventsToHandle) {
  Node node;
  node.replica.interest().AddMessages(1);
  engine::Events gathered;
  gathered.set_interest(&node.replica.interest());
  gathered.Publish("channel", std::string(kMaxWaitingEventBytes, 'x'));
  const std::shared_ptr<const engine::CommitEvents> events = gathered.Take(1);
  replica::LaneSink* sink = node.replica.sink(0);
  sink->AwaitRoomForEvents();
  sink->Deliver(events);
  std::future<void> apply = std::async(std::launch::async, [sink] { sink->AwaitRoomForEvents(); });
  EXPECT_EQ(apply.wait_for(std::chrono::seconds(0)), std::future_status::timeout);
  node.Start();
  apply.get();
  // A loop that has ended takes none, and lets nobody wait.
  node.Stop();
  sink->Deliver(events);
  sink->AwaitRoomForEvents();
}

TEST(UnixSocketTest, ClientsOfTheMachineConnectAndTheFileGoesWithTheNode) {
  const std::string path = testing::TempDir() + "metastore-" + std::to_string(::getpid()) + ".sock";
  // Of a node that was killed its socket is left.
  Result<int> left = OpenUnixSocket(path, 0, 1);
  ASSERT_TRUE(left.ok());
  ::close(*left);
  Node node;
  node.config.Change([&path](server::Settings* written) {
    written->unixsocket = path;
    written->unixsocketperm = "600";
  });
  const IoOptions options = {.takes_free_ports = true};
  node.loops = std::make_unique<IoLoops>(node.server.get(), options);
  node.Start();
  struct stat file = {};
  ASSERT_EQ(::stat(path.c_str(), &file), 0);
  EXPECT_EQ(file.st_mode, static_cast<mode_t>(S_IFSOCK | 0600));
  Socket socket(path);
  socket.Send("SET k v\r\nGET k\r\n");
  socket.Expect("+OK\r\n$1\r\nv\r\n");
  node.server->clients().VisitAll([&path](const server::Session& session) {
    EXPECT_TRUE(session.identity.by_unix_socket);
    EXPECT_EQ(session.identity.peer_address, path + ":0");
    EXPECT_EQ(session.identity.local_address, path + ":0");
  });
  node.Stop();
  EXPECT_NE(::stat(path.c_str(), &file), 0);
  // Any other file is not for a node to remove.
  std::ofstream(path) << "important";
  EXPECT_FALSE(OpenUnixSocket(path, 0, 1).ok());
  EXPECT_EQ(::stat(path.c_str(), &file), 0);
  ::unlink(path.c_str());
}

}  // namespace
}  // namespace metastore::net
