#include "tests/net/node.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "config/config.h"
#include "tests/support/loop_settings.h"

namespace metastore::net {
namespace {

std::string NewDirectory() {
  std::string path = ::testing::TempDir() + "net_test.XXXXXX";
  CHECK(::mkdtemp(path.data()) != nullptr);
  return path;
}

}  // namespace

// --- TLS -------------------------------------------------------------------------------------

TestTls::TestTls()
    : directory(NewDirectory()),
      authority(directory, "ca"),
      node(authority.Issue("node")),
      client(authority.Issue("client")) {
  Load(&credentials, Options(node));
}

std::string TestTls::Options(const test::Authority::Files& files) const {
  return "tls-port 1\ntls-cluster yes\ntls-cert-file " + files.certificate + "\ntls-key-file " +
         files.key + "\ntls-ca-cert-file " + authority.certificate_file() + "\n";
}

TestTls& SharedTls() {
  // Gone with the process, and its files with it.
  static TestTls* const tls = [] {
    std::atexit([] { std::filesystem::remove_all(SharedTls().directory); });
    return new TestTls;
  }();
  return *tls;
}

void Load(TlsCredentials* credentials, const std::string& options) {
  Result<std::unique_ptr<server::Config>> config = server::Config::FromText(options, "test");
  CHECK_OK(config.status());
  CHECK_OK(credentials->Load(*(*config)->settings()));
}

SSL_CTX* NewClientContext(const test::Authority& authority, const test::Authority::Files& files) {
  SSL_CTX* context = SSL_CTX_new(TLS_client_method());
  CHECK(context != nullptr);
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  CHECK_EQ(SSL_CTX_load_verify_file(context, authority.certificate_file().c_str()), 1);
  if (files.certificate.empty()) return context;
  CHECK_EQ(SSL_CTX_use_certificate_file(context, files.certificate.c_str(), SSL_FILETYPE_PEM), 1);
  CHECK_EQ(SSL_CTX_use_PrivateKey_file(context, files.key.c_str(), SSL_FILETYPE_PEM), 1);
  return context;
}

SSL_CTX* SharedClientContext() {
  static SSL_CTX* const context = NewClientContext(SharedTls().authority, SharedTls().client);
  return context;
}

// --- Node ------------------------------------------------------------------------------------

Node::Node(const server::Settings& settings, int threads, const TlsCredentials* tls,
           const Clock* clock) {
  replica.at_once = true;
  test::UseSettings(&config, settings)->Change([&](server::Settings* written) {
    written->io_threads = threads;
    written->data_dir = testing::TempDir();
    if (tls == nullptr) return;
    written->redis_port = 0;
    written->tls_port = 1;
    written->tls_http = true;
  });
  server = std::make_unique<server::Server>(&replica, &config, clock, &test::TestCommands());
  loops = std::make_unique<IoLoops>(server.get(), IoOptions{.tls = tls, .takes_free_ports = true});
}

Node::~Node() { Stop(); }

void Node::Start() {
  Status started = loops->Start();
  ASSERT_TRUE(started.ok()) << started.ToString();
  running_ = true;
}

void Node::Stop(int64_t grace_ms) {
  if (running_) loops->Stop(grace_ms);
  running_ = false;
}

// --- Socket ----------------------------------------------------------------------------------

Socket::Socket(int port, int receive_buffer, SSL_CTX* context)
    : fd_(::socket(AF_INET, SOCK_STREAM, 0)) {
  if (receive_buffer > 0) {
    ::setsockopt(fd_, SOL_SOCKET, SO_RCVBUF, &receive_buffer, sizeof receive_buffer);
  }
  struct sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  EXPECT_EQ(::connect(fd_, reinterpret_cast<struct sockaddr*>(&address), sizeof address), 0);
  if (context == nullptr) return;
  // OpenSSL writes without MSG_NOSIGNAL.
  ::signal(SIGPIPE, SIG_IGN);
  ::fcntl(fd_, F_SETFL, O_NONBLOCK);
  ssl_ = SSL_new(context);
  SSL_set_fd(ssl_, fd_);
  SSL_set_connect_state(ssl_);
}

Socket::Socket(const std::string& path) : fd_(::socket(AF_UNIX, SOCK_STREAM, 0)) {
  struct sockaddr_un address = {};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  EXPECT_EQ(::connect(fd_, reinterpret_cast<struct sockaddr*>(&address), sizeof address), 0);
}

Socket::Socket(Socket&& other) noexcept
    : fd_(std::exchange(other.fd_, -1)), ssl_(std::exchange(other.ssl_, nullptr)) {}

Socket::~Socket() {
  SSL_free(ssl_);
  if (fd_ >= 0) ::close(fd_);
}

bool Socket::Poll(short events, int ms) {
  struct pollfd poll = {fd_, events, 0};
  return ::poll(&poll, 1, ms) == 1;
}

ssize_t Socket::ReceiveSome(char* to, size_t size) {
  if (ssl_ == nullptr) return ::recv(fd_, to, size, MSG_DONTWAIT);
  std::lock_guard<std::mutex> lock(mutex_);
  ERR_clear_error();
  const int n = SSL_read(ssl_, to, static_cast<int>(std::min<size_t>(size, INT_MAX)));
  if (n > 0) return n;
  const int error = SSL_get_error(ssl_, n);
  if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
    errno = EAGAIN;
    return -1;
  }
  return 0;
}

ssize_t Socket::SendSome(std::string_view bytes) {
  if (ssl_ == nullptr) return ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  std::lock_guard<std::mutex> lock(mutex_);
  ERR_clear_error();
  const int n = SSL_write(ssl_, bytes.data(), static_cast<int>(bytes.size()));
  if (n > 0) return n;
  const int error = SSL_get_error(ssl_, n);
  errno = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : EPIPE;
  return -1;
}

bool Socket::Say(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t n = SendSome(bytes);
    if (n > 0) {
      bytes.remove_prefix(static_cast<size_t>(n));
      continue;
    }
    // In the handshake it is the server's turn.
    const bool handshake = ssl_ != nullptr && !SSL_is_init_finished(ssl_);
    if (errno != EAGAIN || !Poll(handshake ? POLLIN : POLLOUT, kPatienceMs)) return false;
  }
  return true;
}

size_t Socket::TrySend(std::string_view bytes) {
  const ssize_t n = SendSome(bytes);
  return n < 0 ? 0 : static_cast<size_t>(n);
}

bool Socket::WaitWritable(int ms) { return Poll(POLLOUT, ms); }

bool Socket::WaitReadable(int ms) {
  if (ssl_ == nullptr) return Poll(POLLIN, ms);
  const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(ms);
  while (true) {
    char byte;
    const int n = SSL_peek(ssl_, &byte, 1);
    if (n > 0 || SSL_get_error(ssl_, n) != SSL_ERROR_WANT_READ) return true;
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(
        end - std::chrono::steady_clock::now());
    if (left.count() <= 0 || !Poll(POLLIN, static_cast<int>(left.count()))) return false;
  }
}

std::string Socket::Receive(size_t n) {
  std::string bytes;
  char buffer[64 << 10];
  while (bytes.size() < n) {
    const ssize_t got = ReceiveSome(buffer, std::min(sizeof buffer, n - bytes.size()));
    if (got > 0) {
      bytes.append(buffer, static_cast<size_t>(got));
    } else if (got == 0 || errno != EAGAIN || !Poll(POLLIN, kPatienceMs)) {
      break;
    }
  }
  return bytes;
}

std::string Socket::ReceiveUntil(std::string_view end) {
  std::string bytes;
  while (bytes.size() < end.size() ||
         std::string_view(bytes).substr(bytes.size() - end.size()) != end) {
    std::string byte = Receive(1);
    if (byte.empty()) break;
    bytes += byte;
  }
  return bytes;
}

void Socket::HalfClose() {
  if (ssl_ == nullptr) {
    ::shutdown(fd_, SHUT_WR);
  } else {
    SSL_shutdown(ssl_);
  }
}

}  // namespace metastore::net
