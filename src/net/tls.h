// TLS by OpenSSL, for clients and between nodes: TlsCredentials is what the options tls-… say,
// TlsStream is TLS on one socket.
//
// Nothing stays behind in OpenSSL. A stream decrypts all that it takes from its socket at once, so
// the socket's events tell when there is more, as they do without TLS.
#pragma once

#include <openssl/types.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <sys/uio.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/status.h"

namespace metastore::server {
struct Settings;  // config/settings.h
}

namespace metastore::net {

// A connection that has not finished its handshake by then is closed.
inline constexpr int64_t kHandshakeTimeoutMs = 10'000;
// Handshakes that begin in one turn of a loop. Each may cost as much as hundreds of commands, and
// anybody may ask for them.
inline constexpr int kMaxHandshakesPerTurn = 2;

struct SslDeleter {
  void operator()(SSL* ssl) const;
};
using SslPointer = std::unique_ptr<SSL, SslDeleter>;

// Results are those of recv() and sendmsg() on the socket, which the caller owns, and closes behind
// the stream. One thread at a time.
class TlsStream {
 public:
  enum class Handshake : uint8_t { kDone, kWantsRead, kWantsWrite, kFailed };

  // The most that one record holds, and the least room that Receive needs.
  static constexpr size_t kRecordBytes = 16 << 10;
  static constexpr size_t kLeastRoom = 2 * kRecordBytes;

  TlsStream(int fd, SslPointer ssl, bool requires_certificate = false);
  // Tells the other side that nothing more comes.
  ~TlsStream();
  TlsStream(const TlsStream&) = delete;
  TlsStream& operator=(const TlsStream&) = delete;

  // Goes on with it; to be called until it is done, and before anything else.
  Handshake ShakeHands();
  bool established() const { return established_; }
  // The first step is done, which costs most.
  bool begun() const { return begun_; }

  // After the handshake of a stream from AcceptHttpClient.
  bool HasCertificate() const;
  bool LacksRequiredCertificate() const { return requires_certificate_ && !HasCertificate(); }

  // After the handshake: the values of this field of a verified certificate, as
  // tls-auth-clients-user names it.
  std::vector<std::string> CertifiedNames(std::string_view field) const;

  // `room` is at least kLeastRoom.
  ssize_t Receive(char* to, size_t room);
  // Taken from the socket since Receive last returned bytes: the start of a record.
  size_t undecrypted_bytes() const { return undecrypted_bytes_; }
  // The other side sends nothing more. Where that came together with bytes no event of the socket
  // follows: the next Receive returns 0.
  bool ended() const { return ended_; }
  // What was not taken has to be offered again, in front of what follows it.
  ssize_t Send(const iovec* pieces, int count);

  // Whether the first bytes of a connection are those of TLS.
  static bool IsHandshake(std::string_view bytes) { return bytes.starts_with('\x16'); }

  // Why the last call failed; empty where the connection just broke.
  const std::string& error() const { return error_; }
  // The handshake failed because the other side does not speak TLS.
  bool heard_plain_text() const { return heard_plain_text_; }

 private:
  friend struct SocketBio;
  void Begin();
  void Break(int ssl_error);
  // False, with errno set, if unsent bytes remain.
  bool Flush();

  const int fd_;
  SslPointer ssl_;
  const bool requires_certificate_;
  std::string_view received_;  // from the socket, and not yet decrypted
  std::string unsent_;         // records that the socket has not taken yet
  size_t encrypted_ = 0;       // offered bytes that are in those records, and not yet reported
  size_t undecrypted_bytes_ = 0;
  bool begun_ = false;
  bool established_ = false;
  bool ended_ = false;
  bool broken_ = false;
  bool heard_plain_text_ = false;
  std::string error_;
};

// recv() and sendmsg() on a socket with or without TLS.
inline ssize_t Receive(int fd, TlsStream* tls, char* to, size_t room) {
  return tls == nullptr ? ::recv(fd, to, room, 0) : tls->Receive(to, room);
}
inline ssize_t Send(int fd, TlsStream* tls, iovec* pieces, int count) {
  if (tls != nullptr) return tls->Send(pieces, count);
  msghdr message = {};
  message.msg_iov = pieces;
  message.msg_iovlen = static_cast<size_t>(count);
  return ::sendmsg(fd, &message, MSG_NOSIGNAL);
}
inline ssize_t Send(int fd, TlsStream* tls, std::string_view bytes) {
  iovec piece = {const_cast<char*>(bytes.data()), bytes.size()};
  return Send(fd, tls, &piece, 1);
}

// Any thread.
class TlsCredentials {
 public:
  TlsCredentials() = default;
  ~TlsCredentials();
  TlsCredentials(const TlsCredentials&) = delete;
  TlsCredentials& operator=(const TlsCredentials&) = delete;

  // Reads the files for all connections to come; nothing, where no option asks for TLS. The error
  // is a sentence for an operator, and what was loaded before stays. A certificate that clients or
  // peers would refuse does not replace one that works.
  Status Load(const server::Settings& settings);

  // The earliest expiry, as Unix time, in the loaded certificate's chain, including its CA. 0
  // without TLS.
  int64_t ExpiryTimeS() const;

  // `auth` is the value of tls-auth-clients.
  std::unique_ptr<TlsStream> AcceptClient(int fd, const std::string& auth) const;
  // Completes the handshake without a certificate too, for probes. The caller must check
  // LacksRequiredCertificate. An invalid certificate still fails the handshake.
  std::unique_ptr<TlsStream> AcceptHttpClient(int fd, const std::string& auth) const;
  // Between nodes both have to show a certificate of the CA.
  std::unique_ptr<TlsStream> AcceptPeer(int fd) const;
  std::unique_ptr<TlsStream> DialPeer(int fd) const;

 private:
  SslPointer Make(int verify, std::string_view use) const REQUIRES(mutex_);

  mutable Mutex mutex_;
  SSL_CTX* context_ GUARDED_BY(mutex_) = nullptr;
  std::string certificate_file_ GUARDED_BY(mutex_);
  int64_t expiry_time_s_ GUARDED_BY(mutex_) = 0;
};

}  // namespace metastore::net
