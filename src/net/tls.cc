#include "net/tls.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>
#include <strings.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <sstream>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/os/sockets.h"
#include "base/pem_file.h"
#include "config/settings.h"
#include "machine/membership_change.h"

namespace metastore::net {
namespace {

// Taken from the socket by one Receive.
constexpr size_t kReceiveBytes = 64 << 10;
// Sent by one Send, so that a client that takes as fast as we encrypt leaves others their turn.
constexpr size_t kMaxSendBytes = 1 << 20;
// One record, and the replies to key updates. A peer that requests more without reading is closed.
constexpr size_t kMaxUnsentBytes = 64 << 10;

using pem::TakeReason;

}  // namespace

void SslDeleter::operator()(SSL* ssl) const { SSL_free(ssl); }

// --- TlsStream -------------------------------------------------------------------------------

// What OpenSSL reads from and writes to. During the handshake that is the socket, of which it asks
// for no byte more than the next record has; then it reads what Receive took.
struct SocketBio {
  static int Read(BIO* bio, char* to, int size) {
    auto* stream = static_cast<TlsStream*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    if (!stream->established_) {
      const ssize_t n = ::recv(stream->fd_, to, static_cast<size_t>(size), 0);
      if (n < 0 && (errno == EAGAIN || errno == EINTR)) BIO_set_retry_read(bio);
      return static_cast<int>(n);
    }
    const size_t n = std::min(static_cast<size_t>(size), stream->received_.size());
    if (n == 0) {
      BIO_set_retry_read(bio);
      return -1;
    }
    std::memcpy(to, stream->received_.data(), n);
    stream->received_.remove_prefix(n);
    return static_cast<int>(n);
  }

  static int Write(BIO* bio, const char* from, int size) {
    auto* stream = static_cast<TlsStream*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    const ssize_t n =
        stream->Flush() ? ::send(stream->fd_, from, static_cast<size_t>(size), MSG_NOSIGNAL) : -1;
    if (n < 0 && errno != EAGAIN && errno != EINTR) return -1;
    if (!stream->established_) {
      if (n < 0) BIO_set_retry_write(bio);
      return static_cast<int>(n);
    }
    // OpenSSL fails if a key update arrives while it has an unfinished write, so it never gets one.
    if (stream->unsent_.size() > kMaxUnsentBytes) return -1;
    stream->unsent_.append(from + std::max<ssize_t>(n, 0), from + size);
    return size;
  }

  static long Control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

  static const BIO_METHOD* Method() {
    static const BIO_METHOD* const method = [] {
      BIO_METHOD* made =
          BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "socket of a TlsStream");
      CHECK(made != nullptr);
      BIO_meth_set_read(made, &Read);
      BIO_meth_set_write(made, &Write);
      BIO_meth_set_ctrl(made, &Control);
      return made;
    }();
    return method;
  }
};

TlsStream::TlsStream(int fd, SslPointer ssl, bool requires_certificate)
    : fd_(fd), ssl_(std::move(ssl)), requires_certificate_(requires_certificate) {
  BIO* bio = BIO_new(SocketBio::Method());
  CHECK(bio != nullptr);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_.get(), bio, bio);
}

TlsStream::~TlsStream() {
  if (!established_ || broken_) return;
  Begin();
  SSL_shutdown(ssl_.get());
  ERR_clear_error();
}

// SSL_get_error looks at what any call of this thread has left behind.
void TlsStream::Begin() {
  ERR_clear_error();
  errno = 0;
}

void TlsStream::Break(int ssl_error) {
  // After a failure OpenSSL may not be asked for anything more.
  broken_ = true;
  const int reason = ERR_GET_REASON(ERR_peek_error());
  heard_plain_text_ = !established_ && ssl_error == SSL_ERROR_SSL &&
                      (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST);
  if (ssl_error == SSL_ERROR_SSL) error_ = TakeReason();
  if (reason == SSL_R_CERTIFICATE_VERIFY_FAILED && !established_) {
    error_ += std::string(": ") + X509_verify_cert_error_string(SSL_get_verify_result(ssl_.get()));
  }
  if (heard_plain_text_) error_ = "the other side does not speak TLS";
  errno = EPROTO;
}

TlsStream::Handshake TlsStream::ShakeHands() {
  // A client that has given up cannot finish the handshake, and a signature for it would only delay
  // those that still wait.
  if (!std::exchange(begun_, true) && os::HasHungUp(fd_)) return Handshake::kFailed;
  Begin();
  const int result = SSL_do_handshake(ssl_.get());
  if (result == 1) {
    established_ = true;
    return Handshake::kDone;
  }
  const int error = SSL_get_error(ssl_.get(), result);
  if (error == SSL_ERROR_WANT_READ) return Handshake::kWantsRead;
  if (error == SSL_ERROR_WANT_WRITE) return Handshake::kWantsWrite;
  Break(error);
  return Handshake::kFailed;
}

std::vector<std::string> TlsStream::CertifiedNames(std::string_view field) const {
  std::vector<std::string> names;
  const X509* const certificate = SSL_get0_peer_certificate(ssl_.get());
  if (certificate == nullptr || SSL_get_verify_result(ssl_.get()) != X509_V_OK) return names;
  const auto add = [&names](const ASN1_STRING* value) {
    unsigned char* text = nullptr;
    const int size = ASN1_STRING_to_UTF8(&text, value);
    if (size > 0) names.emplace_back(text, text + size);
    OPENSSL_free(text);
  };
  if (field == "CN") {
    const X509_NAME* const subject = X509_get_subject_name(certificate);
    const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (at >= 0) add(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  } else if (field == "URI") {
    auto* const others = static_cast<GENERAL_NAMES*>(
        X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
    for (int i = 0; i < sk_GENERAL_NAME_num(others); ++i) {
      const GENERAL_NAME* const other = sk_GENERAL_NAME_value(others, i);
      if (other->type == GEN_URI) add(other->d.uniformResourceIdentifier);
    }
    GENERAL_NAMES_free(others);
  }
  ERR_clear_error();
  return names;
}

bool TlsStream::HasCertificate() const { return SSL_get0_peer_certificate(ssl_.get()) != nullptr; }

ssize_t TlsStream::Receive(char* to, size_t room) {
  CHECK_GE(room, kLeastRoom);
  if (ended_) return 0;
  thread_local char received[kReceiveBytes];
  // OpenSSL may have kept the beginning of one record, so what comes out has at most a record's
  // length more than what goes in.
  const ssize_t n = ::recv(fd_, received, std::min(sizeof received, room - kRecordBytes), 0);
  if (n <= 0) return n;
  received_ = {received, static_cast<size_t>(n)};
  room = std::min(room, sizeof received + kRecordBytes);
  Begin();
  size_t decrypted = 0;
  int result;
  while ((result = SSL_read(ssl_.get(), to + decrypted, static_cast<int>(room - decrypted))) > 0) {
    decrypted += static_cast<size_t>(result);
  }
  received_ = {};
  const int error = SSL_get_error(ssl_.get(), result);
  ended_ = error == SSL_ERROR_ZERO_RETURN;
  if (error != SSL_ERROR_WANT_READ && !ended_) {
    // After the handshake, reading never waits for writing: see SocketBio::Write.
    Break(error);
    return -1;
  }
  undecrypted_bytes_ = decrypted > 0 ? 0 : undecrypted_bytes_ + static_cast<size_t>(n);
  if (decrypted > 0 || ended_) return static_cast<ssize_t>(decrypted);
  // A part of a record, or something of TLS's own.
  errno = EAGAIN;
  return -1;
}

bool TlsStream::Flush() {
  while (!unsent_.empty()) {
    const ssize_t n = ::send(fd_, unsent_.data(), unsent_.size(), MSG_NOSIGNAL);
    if (n < 0) return false;
    unsent_.erase(0, static_cast<size_t>(n));
    if (unsent_.empty()) unsent_.shrink_to_fit();
  }
  return true;
}

ssize_t TlsStream::Send(const iovec* pieces, int count) {
  const iovec* const end = pieces + count;
  size_t offset = 0;  // in the first of the pieces
  size_t sent = 0;
  while (pieces != end && sent < kMaxSendBytes) {
    const char* from = static_cast<const char*>(pieces->iov_base) + offset;
    size_t size = std::min(pieces->iov_len - offset, kRecordBytes);
    char joined[kRecordBytes];
    if (size < kRecordBytes && pieces + 1 != end) {
      std::memcpy(joined, from, size);
      from = joined;
      for (const iovec* next = pieces + 1; next != end && size < kRecordBytes; ++next) {
        const size_t n = std::min(next->iov_len, kRecordBytes - size);
        std::memcpy(joined + size, next->iov_base, n);
        size += n;
      }
    }
    if (size == 0) break;
    if (encrypted_ == 0) {
      Begin();
      const int result = SSL_write(ssl_.get(), from, static_cast<int>(size));
      if (result <= 0) {
        // Also for one that has sent half of a key update, which nobody does by accident.
        Break(SSL_get_error(ssl_.get(), result));
        return -1;
      }
      encrypted_ = static_cast<size_t>(result);
    }
    if (encrypted_ > size) {  // the caller has dropped output that was partly sent
      Break(SSL_ERROR_SYSCALL);
      return -1;
    }
    if (!Flush()) return sent > 0 ? static_cast<ssize_t>(sent) : -1;
    sent += encrypted_;
    offset += std::exchange(encrypted_, 0);
    while (pieces != end && offset >= pieces->iov_len) offset -= pieces++->iov_len;
  }
  return static_cast<ssize_t>(sent);
}

// --- TlsCredentials --------------------------------------------------------------------------

namespace {

struct ContextDeleter {
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
};
using ContextPointer = std::unique_ptr<SSL_CTX, ContextDeleter>;

Status Bad(const std::string& why) { return Status::InvalidArgument(why); }

Status SetProtocols(std::string_view protocols, SSL_CTX* context) {
  if (protocols.empty()) {
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    return Status::Ok();
  }
  uint64_t off = SSL_OP_NO_TLSv1 | SSL_OP_NO_TLSv1_1 | SSL_OP_NO_TLSv1_2 | SSL_OP_NO_TLSv1_3;
  const uint64_t all_off = off;
  std::istringstream words{std::string(protocols)};
  for (std::string word; words >> word;) {
    const char* name = word.c_str();
    if (::strcasecmp(name, "TLSv1") == 0) {
      off &= ~SSL_OP_NO_TLSv1;
    } else if (::strcasecmp(name, "TLSv1.1") == 0) {
      off &= ~SSL_OP_NO_TLSv1_1;
    } else if (::strcasecmp(name, "TLSv1.2") == 0) {
      off &= ~SSL_OP_NO_TLSv1_2;
    } else if (::strcasecmp(name, "TLSv1.3") == 0) {
      off &= ~SSL_OP_NO_TLSv1_3;
    } else {
      return Bad("tls-protocols: '" + word + "' is none of TLSv1, TLSv1.1, TLSv1.2 and TLSv1.3");
    }
  }
  if (off == all_off) return Bad("tls-protocols names none");
  SSL_CTX_set_options(context, off);
  return Status::Ok();
}

Status SetCiphers(const server::Settings& settings, SSL_CTX* context) {
  if (!settings.tls_ciphers.empty() &&
      SSL_CTX_set_cipher_list(context, settings.tls_ciphers.c_str()) != 1) {
    return Bad("tls-ciphers '" + settings.tls_ciphers + "': " + TakeReason());
  }
  if (!settings.tls_ciphersuites.empty() &&
      SSL_CTX_set_ciphersuites(context, settings.tls_ciphersuites.c_str()) != 1) {
    return Bad("tls-ciphersuites '" + settings.tls_ciphersuites + "': " + TakeReason());
  }
  if (settings.tls_prefer_server_ciphers) {
    SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE);
  }
  return Status::Ok();
}

Status OfFile(const std::string& option, const std::string& path, const Status& loaded) {
  return loaded.ok() ? loaded : Bad("cannot load " + option + " " + path + ": " + loaded.message());
}

Status LoadCertificate(const server::Settings& settings, SSL_CTX* context) {
  const std::string& certificate = settings.tls_cert_file;
  const std::string& key = settings.tls_key_file;
  if (certificate.empty()) return Bad("TLS needs a certificate: set tls-cert-file");
  if (key.empty()) return Bad("TLS needs the key of its certificate: set tls-key-file");
  RETURN_IF_ERROR(
      OfFile("tls-cert-file", certificate, pem::UseCertificateChain(certificate, context)));
  return OfFile("tls-key-file", key, pem::UseKey(key, settings.tls_key_file_pass, context));
}

Status LoadAuthorities(const server::Settings& settings, SSL_CTX* context) {
  const std::string& file = settings.tls_ca_cert_file;
  const std::string& directory = settings.tls_ca_cert_dir;
  if (file.empty() && directory.empty()) {
    if (settings.tls_auth_clients == "no" && !settings.tls_cluster) return Status::Ok();
    return Bad(
        "peer and client certificates can only be verified with a CA: set tls-ca-cert-file or "
        "tls-ca-cert-dir, or tls-auth-clients no and tls-cluster no");
  }
  if (!file.empty()) {
    RETURN_IF_ERROR(OfFile("tls-ca-cert-file", file, pem::TrustAuthorities(file, context)));
  }
  std::error_code error;
  // OpenSSL looks into it when a certificate comes.
  if (!directory.empty() && (!std::filesystem::is_directory(directory, error) ||
                             SSL_CTX_load_verify_dir(context, directory.c_str()) != 1)) {
    return Bad("tls-ca-cert-dir " + directory + " is no directory" +
               (error ? ": " + error.message() : ""));
  }
  return Status::Ok();
}

// Why a verifier with the CAs of `trusting` would refuse the certificate of `context`, or empty.
std::string VerificationError(SSL_CTX* context, SSL_CTX* trusting, int purpose) {
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context, &intermediates);
  X509_STORE_CTX* verifier = X509_STORE_CTX_new();
  CHECK(verifier != nullptr);
  CHECK_EQ(X509_STORE_CTX_init(verifier, SSL_CTX_get_cert_store(trusting),
                               SSL_CTX_get0_certificate(context), intermediates),
           1);
  X509_STORE_CTX_set_purpose(verifier, purpose);
  std::string reason;
  if (X509_verify_cert(verifier) != 1) {
    reason = X509_verify_cert_error_string(X509_STORE_CTX_get_error(verifier));
  }
  X509_STORE_CTX_free(verifier);
  ERR_clear_error();
  return reason;
}

std::string ReasonForPeers(SSL_CTX* context, SSL_CTX* trusting) {
  const std::string reason = VerificationError(context, trusting, X509_PURPOSE_SSL_CLIENT);
  return reason.empty() ? VerificationError(context, trusting, X509_PURPOSE_SSL_SERVER) : reason;
}

bool Names(SSL_CTX* context, const std::string& host) {
  X509* const certificate = SSL_CTX_get0_certificate(context);
  constexpr int kNoAddress = -2;
  int found = X509_check_ip_asc(certificate, host.c_str(), 0);
  if (found == kNoAddress)
    found = X509_check_host(certificate, host.data(), host.size(), 0, nullptr);
  ERR_clear_error();
  return found == 1;
}

// Clients reach a node at the host that it announces, which by default is that of its peer URL.
Status CheckKeepsOwnHost(const server::Settings& settings, SSL_CTX* loaded, SSL_CTX* next) {
  std::string url = settings.peer_url;
  const auto position = static_cast<size_t>(settings.id - 1);
  if (url.empty() && position < settings.cluster.size()) url = settings.cluster[position];
  std::string peer_host;
  uint16_t port = 0;
  if (url == server::kDefaultPeerUrl || !replica::SplitUrl(url, &peer_host, &port)) peer_host = "";
  for (const std::string& host : {peer_host, settings.cluster_announce_ip}) {
    if (host.empty() || !Names(loaded, host) || Names(next, host)) continue;
    return Bad(settings.tls_cert_file + " no longer names this node's host " + host +
               "; install this node's certificate, or restart the node if its host has changed");
  }
  return Status::Ok();
}

struct ChainDeleter {
  void operator()(STACK_OF(X509) * chain) const { sk_X509_pop_free(chain, X509_free); }
};
using ChainPointer = std::unique_ptr<STACK_OF(X509), ChainDeleter>;

// The certificate, and its issuers as far as its file and the CAs have them. Unrelated certificates
// in a CA bundle are left out.
ChainPointer ChainOf(SSL_CTX* context) {
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context, &intermediates);
  X509_STORE_CTX* verifier = X509_STORE_CTX_new();
  CHECK(verifier != nullptr);
  CHECK_EQ(X509_STORE_CTX_init(verifier, SSL_CTX_get_cert_store(context),
                               SSL_CTX_get0_certificate(context), intermediates),
           1);
  // A failed verification still leaves the chain as far as it could be built.
  X509_verify_cert(verifier);
  ChainPointer chain(X509_STORE_CTX_get1_chain(verifier));
  X509_STORE_CTX_free(verifier);
  ERR_clear_error();
  return chain;
}

int64_t EarliestExpiryS(SSL_CTX* context) {
  const ChainPointer chain = ChainOf(context);
  int64_t earliest_s = 0;
  for (int i = 0; i < sk_X509_num(chain.get()); ++i) {
    std::tm utc = {};
    if (ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain.get(), i)), &utc) != 1) continue;
    const int64_t expiry_s = ::timegm(&utc);
    if (earliest_s == 0 || expiry_s < earliest_s) earliest_s = expiry_s;
  }
  return earliest_s;
}

// Why a client would refuse the certificate of `next`, whichever CAs it trusts, or empty.
std::string ReasonForClients(SSL_CTX* next, SSL_CTX* loaded) {
  const ChainPointer chain = ChainOf(next);
  for (int i = 0; i < sk_X509_num(chain.get()); ++i) {
    const X509* const link = sk_X509_value(chain.get(), i);
    const std::string subject = i == 0 ? "it" : "its CA";
    if (X509_cmp_current_time(X509_get0_notAfter(link)) < 0) return subject + " has expired";
    if (X509_cmp_current_time(X509_get0_notBefore(link)) > 0) return subject + " is not valid yet";
  }
  X509* const certificate = SSL_CTX_get0_certificate(next);
  if (X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) != 1) {
    return "it does not allow server authentication";
  }
  const ChainPointer so_far = ChainOf(loaded);
  X509* const issuer = sk_X509_value(so_far.get(), 1);
  if (sk_X509_num(chain.get()) == 1 && issuer != nullptr && X509_self_signed(issuer, 0) != 1 &&
      X509_check_issued(issuer, certificate) == X509_V_OK) {
    return "the file lacks the intermediate certificate";
  }
  return "";
}

// 0 for a self-signed certificate, 1 for one without an intermediate certificate, and so on.
int DepthBelowRoot(SSL_CTX* context) {
  const ChainPointer chain = ChainOf(context);
  int depth = 0;
  for (int i = 0; i < sk_X509_num(chain.get()); ++i) {
    if (X509_self_signed(sk_X509_value(chain.get(), i), 0) != 1) ++depth;
  }
  return depth;
}

// Any certificate may replace one that clients already refuse. The node's CAs may be only those of
// the clients' certificates, so they count only if they have issued the loaded one. An operator who
// names another file may also change the CA.
Status CheckKeepsClients(const std::string& file, bool is_same_file, SSL_CTX* loaded,
                         SSL_CTX* next) {
  if (!ReasonForClients(loaded, loaded).empty()) return Status::Ok();
  const std::string refused = "clients would refuse " + file + ": ";
  if (const std::string reason = ReasonForClients(next, loaded); !reason.empty()) {
    return Bad(refused + reason + "; install a valid certificate with its chain");
  }
  const auto trusts = [](SSL_CTX* trusting, SSL_CTX* context) {
    return VerificationError(context, trusting, X509_PURPOSE_SSL_SERVER).empty();
  };
  if (!is_same_file || trusts(loaded, next) || trusts(next, next)) return Status::Ok();
  if (trusts(loaded, loaded)) {
    return Bad(refused +
               "it is from an unknown CA; to change the CA, add it to tls-ca-cert-file, or set "
               "tls-cert-file to another path");
  }
  // Without the CA, only the form of the chain can be compared.
  const int depth = DepthBelowRoot(next);
  if (depth >= std::min(2, DepthBelowRoot(loaded))) return Status::Ok();
  return Bad(refused + (depth == 0 ? "it is self-signed" : "it has no intermediate certificate") +
             ", unlike the old one; if that is intended, set tls-cert-file to another path");
}

}  // namespace

TlsCredentials::~TlsCredentials() { SSL_CTX_free(context_); }

Status TlsCredentials::Load(const server::Settings& settings) {
  if (!settings.UsesTls()) return Status::Ok();
  ERR_clear_error();
  ContextPointer context(SSL_CTX_new(TLS_method()));
  CHECK(context != nullptr);
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  SSL_CTX_set_mode(context.get(), SSL_MODE_ENABLE_PARTIAL_WRITE |
                                      SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                      SSL_MODE_RELEASE_BUFFERS);
  // Clients resume by tickets, for which the server keeps nothing.
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  RETURN_IF_ERROR(SetProtocols(settings.tls_protocols, context.get()));
  RETURN_IF_ERROR(SetCiphers(settings, context.get()));
  RETURN_IF_ERROR(LoadCertificate(settings, context.get()));
  RETURN_IF_ERROR(LoadAuthorities(settings, context.get()));
  const int64_t expiry_time_s = EarliestExpiryS(context.get());
  const std::string reason =
      settings.tls_cluster ? ReasonForPeers(context.get(), context.get()) : "";
  MutexLock lock(mutex_);
  // A node may start with CAs that cover only the other nodes. Its own then never prove anything.
  const bool has_expired = expiry_time_s_ != 0 && expiry_time_s_ <= std::time(nullptr);
  if (settings.tls_cluster && context_ != nullptr &&
      (has_expired || ReasonForPeers(context_, context_).empty())) {
    const std::string refused = "peers would refuse " + settings.tls_cert_file + ": ";
    if (!reason.empty())
      return Bad(refused + reason + "; have it issued by a CA in tls-ca-cert-file");
    // The peers are taken to trust what this node has trusted so far.
    if (const std::string so_far = ReasonForPeers(context.get(), context_); !so_far.empty()) {
      return Bad(refused + so_far +
                 "; to change the CA, first load both CAs on every node, or restart all nodes");
    }
  }
  if (context_ != nullptr) {
    RETURN_IF_ERROR(CheckKeepsOwnHost(settings, context_, context.get()));
    const std::string& file = settings.tls_cert_file;
    RETURN_IF_ERROR(CheckKeepsClients(file, file == certificate_file_, context_, context.get()));
  }
  if (!reason.empty()) {
    log::warn("peers with this node's CAs will refuse {}: {}", settings.tls_cert_file, reason);
  }
  certificate_file_ = settings.tls_cert_file;
  expiry_time_s_ = expiry_time_s;
  SSL_CTX_free(context_);  // connections hold it as long as they last
  context_ = context.release();
  return Status::Ok();
}

int64_t TlsCredentials::ExpiryTimeS() const {
  MutexLock lock(mutex_);
  return expiry_time_s_;
}

// A session is resumed for the same use only: a client that showed no certificate, where none is
// asked for, could else enter as a node.
SslPointer TlsCredentials::Make(int verify, std::string_view use) const {
  CHECK_MSG(context_ != nullptr, "TLS without credentials");
  SslPointer ssl(SSL_new(context_));
  CHECK(ssl != nullptr);
  SSL_set_verify(ssl.get(), verify, nullptr);
  CHECK_EQ(SSL_set_session_id_context(ssl.get(), reinterpret_cast<const unsigned char*>(use.data()),
                                      static_cast<unsigned int>(use.size())),
           1);
  return ssl;
}

std::unique_ptr<TlsStream> TlsCredentials::AcceptClient(int fd, const std::string& auth) const {
  MutexLock lock(mutex_);
  const int required = auth == "yes" ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
  SslPointer ssl =
      Make(auth == "no" ? SSL_VERIFY_NONE : SSL_VERIFY_PEER | required, "client " + auth);
  SSL_set_accept_state(ssl.get());
  return std::make_unique<TlsStream>(fd, std::move(ssl));
}

std::unique_ptr<TlsStream> TlsCredentials::AcceptHttpClient(int fd, const std::string& auth) const {
  MutexLock lock(mutex_);
  SslPointer ssl = Make(auth == "no" ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, "http " + auth);
  SSL_set_accept_state(ssl.get());
  return std::make_unique<TlsStream>(fd, std::move(ssl), auth == "yes");
}

std::unique_ptr<TlsStream> TlsCredentials::AcceptPeer(int fd) const {
  MutexLock lock(mutex_);
  SslPointer ssl = Make(SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, "peer");
  SSL_set_accept_state(ssl.get());
  return std::make_unique<TlsStream>(fd, std::move(ssl));
}

std::unique_ptr<TlsStream> TlsCredentials::DialPeer(int fd) const {
  MutexLock lock(mutex_);
  SslPointer ssl = Make(SSL_VERIFY_PEER, "peer");
  SSL_set_connect_state(ssl.get());
  return std::make_unique<TlsStream>(fd, std::move(ssl));
}

}  // namespace metastore::net
