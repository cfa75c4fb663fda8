#include "client/socket.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>

#include "base/clock.h"
#include "base/os/sockets.h"
#include "base/pem_file.h"
#include "client/time_limit.h"

namespace metastore::client {
namespace {

// OpenSSL takes sizes as int.
constexpr size_t kMaxTransferBytes = 1 << 20;

int64_t NowMs() { return SystemClock()->BootNs() / 1'000'000; }

Status CheckTimeLimit(const Endpoint& server) {
  const char* const option = TimeLimit::Exceeded();
  if (option == nullptr) return Status::Ok();
  return Status::IoError(fmt::format("{} ran out during a request to {}", option, server.Name()));
}

// SSL_get_error consults both of these.
void ClearErrors() {
  ERR_clear_error();
  errno = 0;
}

// OpenSSL's own socket BIO raises SIGPIPE when the server has closed the connection.
BIO* NewSendBio(int* fd) {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "send");
    CHECK(made != nullptr);
    BIO_meth_set_write(made, [](BIO* bio, const char* from, int size) {
      BIO_clear_retry_flags(bio);
      const int socket = *static_cast<int*>(BIO_get_data(bio));
      const ssize_t sent = ::send(socket, from, static_cast<size_t>(size), MSG_NOSIGNAL);
      if (sent < 0 && (errno == EAGAIN || errno == EINTR)) BIO_set_retry_write(bio);
      return static_cast<int>(sent);
    });
    BIO_meth_set_ctrl(
        made, [](BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1L : 0L; });
    return made;
  }();
  BIO* bio = BIO_new(method);
  CHECK(bio != nullptr);
  BIO_set_data(bio, fd);
  BIO_set_init(bio, 1);
  return bio;
}

Status LoadTlsFiles(const TlsOptions& tls, SSL_CTX* context) {
  const auto of_file = [](const std::string& path, const Status& loaded) {
    if (loaded.ok()) return loaded;
    return Status::IoError(fmt::format("cannot load {} for TLS: {}", path, loaded.message()));
  };
  if (tls.ca_file.empty() && tls.ca_directory.empty()) SSL_CTX_set_default_verify_paths(context);
  if (!tls.ca_file.empty()) {
    RETURN_IF_ERROR(of_file(tls.ca_file, pem::TrustAuthorities(tls.ca_file, context)));
  }
  if (!tls.ca_directory.empty() &&
      SSL_CTX_load_verify_dir(context, tls.ca_directory.c_str()) != 1) {
    return of_file(tls.ca_directory, Status::IoError(pem::TakeReason()));
  }
  const std::string& certificate = tls.certificate_file;
  if (certificate.empty()) return Status::Ok();
  RETURN_IF_ERROR(of_file(certificate, pem::UseCertificateChain(certificate, context)));
  return of_file(tls.key_file, pem::UseKey(tls.key_file, tls.key_password, context));
}

bool IsIpAddress(const std::string& name) {
  in6_addr address;
  return ::inet_pton(AF_INET, name.c_str(), &address) == 1 ||
         ::inet_pton(AF_INET6, name.c_str(), &address) == 1;
}

}  // namespace

Socket::Socket(Endpoint endpoint, Cancelled cancelled)
    : endpoint_(std::move(endpoint)), cancelled_(std::move(cancelled)) {}

Socket::~Socket() {
  SSL_free(ssl_);
  if (fd_ >= 0) ::close(fd_);
}

Status Socket::Connect() {
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const std::string port = std::to_string(endpoint_.port);
  const int error = ::getaddrinfo(endpoint_.host.c_str(), port.c_str(), &hints, &found);
  if (error != 0) return Failure("resolve", ::gai_strerror(error));
  Status status;
  for (const addrinfo* address = found; address != nullptr; address = address->ai_next) {
    status = ConnectTo(*address);
    if (status.code() != Code::kIoError) break;
  }
  ::freeaddrinfo(found);
  return status.ok() && endpoint_.uses_tls ? StartTls() : status;
}

Status Socket::ConnectTo(const addrinfo& address) {
  constexpr std::string_view kAction = "connect to";
  if (fd_ >= 0) ::close(fd_);
  fd_ = os::OpenSocket(address.ai_family);
  if (fd_ < 0) return Failure(kAction, std::strerror(errno));
  const int on = 1;
  ::setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  ::setsockopt(fd_, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  if (::connect(fd_, address.ai_addr, address.ai_addrlen) == 0) return Status::Ok();
  if (errno != EINPROGRESS) return Failure(kAction, std::strerror(errno));
  RETURN_IF_ERROR(Await(POLLOUT, kAction));
  int error = 0;
  socklen_t size = sizeof error;
  if (::getsockopt(fd_, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
  return error == 0 ? Status::Ok() : Failure(kAction, std::strerror(error));
}

Status Socket::StartTls() {
  constexpr std::string_view kAction = "complete the TLS handshake with";
  ClearErrors();
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_client_method()),
                                                                  &SSL_CTX_free);
  CHECK(context != nullptr);
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  SSL_CTX_set_mode(context.get(), SSL_MODE_ENABLE_PARTIAL_WRITE);
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  if (endpoint_.tls.accepts_expired) {
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context.get()), X509_V_FLAG_NO_CHECK_TIME);
  }
  RETURN_IF_ERROR(LoadTlsFiles(endpoint_.tls, context.get()));
  ssl_ = SSL_new(context.get());
  CHECK(ssl_ != nullptr);
  SSL_set_bio(ssl_, BIO_new_socket(fd_, BIO_NOCLOSE), NewSendBio(&fd_));
  std::string name = endpoint_.tls.server_name.empty() ? endpoint_.host : endpoint_.tls.server_name;
  if (SSL_set1_host(ssl_, name.c_str()) != 1) return Failure(kAction, "invalid server name");
  if (!IsIpAddress(name)) {
    SSL_ctrl(ssl_, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.data());
  }
  for (;;) {
    ClearErrors();
    const int result = SSL_connect(ssl_);
    if (result == 1) return Status::Ok();
    if (const long verdict = SSL_get_verify_result(ssl_); verdict != X509_V_OK) {
      return Failure(kAction, fmt::format("{}; check the CA, and that the certificate names {}",
                                          X509_verify_cert_error_string(verdict), name));
    }
    const Result<int> events = RetryEvents(result, POLLIN, kAction);
    RETURN_IF_ERROR(events.status());
    RETURN_IF_ERROR(Await(*events, kAction));
  }
}

int64_t Socket::Transmit(std::string_view bytes) {
  const size_t size = std::min(bytes.size(), kMaxTransferBytes);
  if (ssl_ == nullptr) return ::send(fd_, bytes.data(), size, MSG_NOSIGNAL);
  ClearErrors();
  return SSL_write(ssl_, bytes.data(), static_cast<int>(size));
}

Result<size_t> Socket::WriteSome(std::string_view bytes) {
  const int64_t sent = Transmit(bytes);
  if (sent > 0) return static_cast<size_t>(sent);
  const Result<int> events = RetryEvents(sent, POLLOUT, "write to");
  if (!events.ok()) return WithLikelyCause(events.status());
  return size_t{0};
}

Status Socket::Write(std::string_view bytes) {
  constexpr std::string_view kAction = "write to";
  while (!bytes.empty()) {
    RETURN_IF_ERROR(CheckTimeLimit(endpoint_));
    const int64_t sent = Transmit(bytes);
    if (sent > 0) {
      bytes.remove_prefix(static_cast<size_t>(sent));
      continue;
    }
    const Result<int> events = RetryEvents(sent, POLLOUT, kAction);
    if (!events.ok()) return WithLikelyCause(events.status());
    RETURN_IF_ERROR(Await(*events, kAction));
  }
  return Status::Ok();
}

Result<size_t> Socket::Read(char* to, size_t size) {
  Result<size_t> received = ReadUntil(to, size, Deadline());
  if (!received.ok() || *received > 0) return received;
  return Failure("read from", fmt::format("timed out after {} ms", endpoint_.timeout_ms));
}

Result<size_t> Socket::ReadWithin(char* to, size_t size, int64_t wait_ms) {
  return ReadUntil(to, size, NowMs() + wait_ms);
}

Result<size_t> Socket::ReadUntil(char* to, size_t size, int64_t deadline_ms) {
  CHECK_GT(size, 0u);
  size = std::min(size, kMaxTransferBytes);
  for (;;) {
    if (ssl_ != nullptr) ClearErrors();
    const int64_t received =
        ssl_ != nullptr ? SSL_read(ssl_, to, static_cast<int>(size)) : ::recv(fd_, to, size, 0);
    has_received_ |= received > 0;
    if (received > 0) return static_cast<size_t>(received);
    const Result<int> events = RetryEvents(received, POLLIN, "read from");
    if (!events.ok()) return WithLikelyCause(events.status());
    const Result<bool> ready = Poll(*events, deadline_ms);
    RETURN_IF_ERROR(ready.status());
    if (!*ready) return size_t{0};
  }
}

int64_t Socket::Deadline() const {
  const int64_t now_ms = NowMs();
  const bool unlimited = endpoint_.timeout_ms == 0 || endpoint_.timeout_ms > INT64_MAX - now_ms;
  return unlimited ? INT64_MAX : now_ms + endpoint_.timeout_ms;
}

Result<bool> Socket::Poll(int events, int64_t deadline_ms) const {
  for (;;) {
    if (cancelled_ && cancelled_()) return Status(Code::kUnavailable, "cancelled");
    RETURN_IF_ERROR(CheckTimeLimit(endpoint_));
    const int64_t left_ms = deadline_ms - NowMs();
    if (left_ms <= 0) return false;
    pollfd watched = {fd_, static_cast<short>(events), 0};
    const int wait_ms = static_cast<int>(std::min<int64_t>(left_ms, kCancelPollMs));
    const int ready = ::poll(&watched, 1, wait_ms);
    if (ready > 0) return true;
    if (ready < 0 && errno != EINTR) return Failure("wait for", std::strerror(errno));
  }
}

Status Socket::Await(int events, std::string_view action) const {
  const Result<bool> ready = Poll(events, Deadline());
  if (!ready.ok() || *ready) return ready.status();
  return Failure(action, fmt::format("timed out after {} ms", endpoint_.timeout_ms));
}

Result<int> Socket::RetryEvents(int64_t result, int events, std::string_view action) const {
  const int system_error = result < 0 ? errno : 0;
  if (ssl_ != nullptr) {
    const int error = SSL_get_error(ssl_, static_cast<int>(result));
    if (error == SSL_ERROR_WANT_READ) return POLLIN;
    if (error == SSL_ERROR_WANT_WRITE) return POLLOUT;
    if (error == SSL_ERROR_SSL) return Failure(action, pem::TakeReason());
  } else if (system_error == EAGAIN || system_error == EINTR) {
    return events;
  }
  return Failure(
      action, system_error != 0 ? std::strerror(system_error) : "the server closed the connection");
}

Status Socket::WithLikelyCause(const Status& failure) const {
  if (has_received_) return failure;
  return Status::IoError(
      failure.message() + "; check the port, and whether it needs " +
      (ssl_ == nullptr ? "TLS (rediss:// or https://)" : "a client certificate"));
}

Status Socket::Failure(std::string_view action, std::string_view cause) const {
  return Status::IoError(fmt::format("cannot {} {}: {}", action, endpoint_.Name(), cause));
}

}  // namespace metastore::client
