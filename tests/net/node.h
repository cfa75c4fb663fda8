// An IoLoops over a FakeReplica on free loopback ports, and sockets to talk to it, with TLS or
// without.
#pragma once

#include <gtest/gtest.h>
#include <openssl/types.h>

#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "config/config.h"
#include "net/io_loop.h"
#include "tests/support/certificates.h"
#include "tests/support/fake_replica.h"
#include "tests/support/local_commands.h"
#include "tests/support/loop_settings.h"

namespace metastore::net {

// Real waiting has this bound; a test that reaches it fails.
inline constexpr int kPatienceMs = 20000;

// For all tests of this process: a CA, with certificates for the nodes and for their clients.
struct TestTls {
  TestTls();
  // Options that name the node's files.
  std::string Options(const test::Authority::Files& files) const;

  std::string directory;
  test::Authority authority;
  test::Authority::Files node;
  test::Authority::Files client;
  TlsCredentials credentials;
};
TestTls& SharedTls();
void Load(TlsCredentials* credentials, const std::string& options);

class Node {
 public:
  explicit Node(const server::Settings& settings = test::LoopSettings(), int threads = 1,
                const TlsCredentials* tls = nullptr, const Clock* clock = SystemClock());
  ~Node();
  void Start();
  void Stop(int64_t grace_ms = 5000);
  // For Redis clients, with TLS or without.
  int port() const { return loops->redis_port() + loops->tls_port(); }

  test::FakeReplica replica{&test::TestCommands()};
  server::Config config;
  std::unique_ptr<server::Server> server;
  std::unique_ptr<IoLoops> loops;

 private:
  bool running_ = false;
};

// What a client needs for TLS. Certificate and key may be missing.
SSL_CTX* NewClientContext(const test::Authority& authority, const test::Authority::Files& files);
// With the client's certificate of SharedTls().
SSL_CTX* SharedClientContext();

class Socket {
 public:
  // `context` is null without TLS. The handshake is made by what is sent or received first.
  explicit Socket(int port, int receive_buffer = 0, SSL_CTX* context = nullptr);
  explicit Socket(const std::string& path);  // of a Unix socket
  ~Socket();
  Socket(Socket&& other) noexcept;

  void Send(std::string_view bytes) { ASSERT_TRUE(Say(bytes)); }
  // False: the server has closed.
  [[nodiscard]] bool Say(std::string_view bytes);
  // Sends without blocking; how much the kernel took.
  size_t TrySend(std::string_view bytes);
  bool WaitWritable(int ms);
  // Also when the server closes.
  bool WaitReadable(int ms);
  // Exactly n bytes, or fewer when the server closed or patience ended.
  std::string Receive(size_t n);
  std::string ReceiveUntil(std::string_view end);
  // Everything until the server closes.
  std::string ReceiveAll() { return Receive(SIZE_MAX); }
  void Expect(std::string_view wanted) { EXPECT_EQ(Receive(wanted.size()), wanted); }
  // With TLS the socket stays as it is, and the server is told by TLS alone.
  void HalfClose();

  int fd() const { return fd_; }
  SSL* ssl() { return ssl_; }

 private:
  bool Poll(short events, int ms);
  // One try, as of a non-blocking socket.
  ssize_t ReceiveSome(char* to, size_t size);
  ssize_t SendSome(std::string_view bytes);

  int fd_;
  SSL* ssl_ = nullptr;
  std::mutex mutex_;  // over ssl_: a test may send and receive in two threads
};

}  // namespace metastore::net
