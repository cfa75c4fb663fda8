#include "net/tls.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <map>
#include <memory>
#include <string>

#include "base/os/sockets.h"
#include "config/config.h"
#include "tests/net/node.h"
#include "tests/support/fake_clock.h"
#include "tests/support/loop_settings.h"

namespace metastore::net {
namespace {

using test::Authority;

struct ContextDeleter {
  void operator()(SSL_CTX* context) const { SSL_CTX_free(context); }
};
using ContextPointer = std::unique_ptr<SSL_CTX, ContextDeleter>;

// A client whose records the test sends as it likes.
class RecordClient {
 public:
  explicit RecordClient(int port, int receive_buffer = 0)
      : socket_(port, receive_buffer), ssl_(SSL_new(SharedClientContext())) {
    SSL_set_bio(ssl_.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(ssl_.get());
  }
  Socket& socket() { return socket_; }
  SSL* ssl() { return ssl_.get(); }

  // What is to be sent.
  std::string TakeRecords() {
    char* bytes = nullptr;
    const long size = BIO_get_mem_data(SSL_get_wbio(ssl_.get()), &bytes);
    std::string records(bytes, static_cast<size_t>(size));
    CHECK_EQ(BIO_reset(SSL_get_wbio(ssl_.get())), 1);
    return records;
  }
  std::string Encrypt(std::string_view bytes) {
    while (!bytes.empty()) {
      const int n = SSL_write(ssl_.get(), bytes.data(), static_cast<int>(bytes.size()));
      CHECK_GT(n, 0);
      bytes.remove_prefix(static_cast<size_t>(n));
    }
    return TakeRecords();
  }
  // With the end of what it sends behind them.
  std::string EncryptLast(std::string_view bytes) {
    const std::string records = Encrypt(bytes);
    SSL_shutdown(ssl_.get());
    return records + TakeRecords();
  }
  void ShakeHands() {
    while (SSL_do_handshake(ssl_.get()) != 1) {
      socket_.Send(TakeRecords());
      ASSERT_TRUE(Feed());
    }
    socket_.Send(TakeRecords());
  }
  // Until the server closes, or n bytes are there.
  std::string Receive(size_t n = SIZE_MAX) {
    std::string bytes;
    char buffer[TlsStream::kRecordBytes];
    while (bytes.size() < n) {
      ERR_clear_error();
      const int got =
          SSL_read(ssl_.get(), buffer, static_cast<int>(std::min(sizeof buffer, n - bytes.size())));
      if (got > 0) {
        bytes.append(buffer, static_cast<size_t>(got));
      } else if (SSL_get_error(ssl_.get(), got) != SSL_ERROR_WANT_READ || !Feed()) {
        break;
      }
    }
    return bytes;
  }
  // The server said that nothing more comes.
  bool EndedWell() { return (SSL_get_shutdown(ssl_.get()) & SSL_RECEIVED_SHUTDOWN) != 0; }

 private:
  bool Feed() {
    char buffer[16 << 10];
    if (!socket_.WaitReadable(kPatienceMs)) return false;
    const ssize_t n = ::recv(socket_.fd(), buffer, sizeof buffer, 0);
    return n > 0 && BIO_write(SSL_get_rbio(ssl_.get()), buffer, static_cast<int>(n)) == n;
  }

  Socket socket_;
  SslPointer ssl_;
};

class TlsTest : public testing::Test {
 protected:
  explicit TlsTest(const server::Settings& settings = test::LoopSettings())
      : node_(settings, 1, &SharedTls().credentials, &clock_) {
    node_.Start();
  }
  test::FakeClock clock_;
  Node node_;
};

TEST_F(TlsTest, RecordsMayComeInAnyPieces) {
  RecordClient client(node_.port());
  client.ShakeHands();
  const std::string value(40'000, 'v');
  std::string bytes = client.Encrypt("PING\r\nSET k " + value + "\r\n");
  bytes += client.Encrypt("GET k\r\n");
  bytes += client.Encrypt("PING\r\n");
  for (size_t at = 0, size = 1; at < bytes.size(); at += size) {
    size = at < 100 || at + 100 > bytes.size() ? 1 : 1 + at % 9'001;
    client.socket().Send(std::string_view(bytes).substr(at, size));
  }
  const std::string wanted = "+PONG\r\n+OK\r\n$40000\r\n" + value + "\r\n+PONG\r\n";
  EXPECT_TRUE(client.Receive(wanted.size()) == wanted);
}

// No event of the socket follows.
TEST_F(TlsTest, TheEndThatComesWithTheLastCommandIsSeen) {
  for (const char* commands : {"PING\r\n", "LARGE 2000 1000\r\nPING\r\n", "SET k v\r\nPING\r\n"}) {
    RecordClient client(node_.port());
    client.ShakeHands();
    client.socket().Send(client.EncryptLast(commands));
    const std::string replies = client.Receive();
    EXPECT_TRUE(replies.ends_with("+PONG\r\n")) << commands;
    EXPECT_TRUE(client.EndedWell());
  }
}

TEST_F(TlsTest, WhoEndsWhileItWaitsTakesNothingFromOthers) {
  RecordClient waits(node_.port());
  waits.ShakeHands();
  waits.socket().Send(waits.EncryptLast("BLPOP k 0\r\n"));
  EXPECT_EQ(waits.Receive(), "");
  Socket other(node_.port(), 0, SharedClientContext());
  other.Send("RPUSH k a\r\nLPOP k\r\n");
  other.Expect(":1\r\n$1\r\na\r\n");
}

// The client asks for new keys of the server's, too, while replies fill its socket.
TEST_F(TlsTest, KeysAreChangedWhileRepliesWait) {
  RecordClient client(node_.port(), 4096);
  client.ShakeHands();
  const std::string reply = "$300000\r\n" + std::string(300'000, 'f') + "\r\n";
  for (int i = 0; i < 20; ++i) {
    client.socket().Send(client.Encrypt("FILL 300000\r\n"));
    ASSERT_EQ(SSL_key_update(client.ssl(), SSL_KEY_UPDATE_REQUESTED), 1);
  }
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(client.Receive(reply.size()) == reply) << i;
}

class TlsHandshakeTest : public TlsTest {
 protected:
  static server::Settings OneClient() {
    server::Settings settings = test::LoopSettings();
    settings.maxclients = 1;
    return settings;
  }
  TlsHandshakeTest() : TlsTest(OneClient()) {}
};

TEST_F(TlsHandshakeTest, OneThatIsNeverFinishedCountsAsAClientAndIsEnded) {
  RecordClient unfinished(node_.port());
  SSL_do_handshake(unfinished.ssl());
  unfinished.socket().Send(unfinished.TakeRecords());
  // The answer shows that the loop has started the timeout, so the clock may advance.
  ASSERT_NE(unfinished.socket().Receive(1), "");
  Socket refused(node_.port());
  EXPECT_EQ(refused.ReceiveAll(), "");
  EXPECT_EQ(node_.server->clients().count(), 1u);
  clock_.Advance(kHandshakeTimeoutMs + 1000);
  unfinished.socket().ReceiveAll();
  Socket next(node_.port(), 0, SharedClientContext());
  next.Send("PING\r\n");
  next.Expect("+PONG\r\n");
}

TEST_F(TlsHandshakeTest, ThatOfAnHttpClientIsEndedToo) {
  Socket unfinished(node_.loops->http_port());
  Socket other(node_.loops->http_port(), 0, SharedClientContext());
  other.Send("GET /k HTTP/1.1\r\nHost: localhost\r\n\r\n");
  EXPECT_TRUE(other.ReceiveUntil("\r\n\r\n").starts_with("HTTP/1.1 404"));
  clock_.Advance(kHandshakeTimeoutMs + 1000);
  EXPECT_EQ(unfinished.ReceiveAll(), "");
  other.Send("GET /k HTTP/1.1\r\nHost: localhost\r\n\r\n");
  EXPECT_TRUE(other.ReceiveUntil("\r\n\r\n").starts_with("HTTP/1.1 404"));
}

TEST_F(TlsTest, PlainTextIsClosedWithoutAnAnswer) {
  for (int port : {node_.port(), node_.loops->http_port()}) {
    for (const char* text : {"PING\r\n", "*1\r\n$4\r\nPING\r\n", "GET / HTTP/1.1\r\n\r\n"}) {
      Socket socket(port);
      socket.Send(text);
      EXPECT_EQ(socket.ReceiveAll(), "") << text;
    }
  }
  // What that left behind in OpenSSL harms no other connection of the thread.
  Socket good(node_.port(), 0, SharedClientContext());
  good.Send("PING\r\n");
  good.Expect("+PONG\r\n");
  Socket bad(node_.port());
  bad.Send("PING\r\n");
  EXPECT_EQ(bad.ReceiveAll(), "");
  good.Send("PING\r\n");
  good.Expect("+PONG\r\n");
}

// The reply to a PING, "" where the client is turned away.
std::string ReplyTo(const Node& node, const Authority::Files& files) {
  const ContextPointer context(NewClientContext(SharedTls().authority, files));
  Socket socket(node.port(), 0, context.get());
  return socket.Say("PING\r\n") ? socket.Receive(7) : "";
}

TEST(TlsCredentialsTest, ClientsShowTheCertificateThatIsAskedFor) {
  TestTls& tls = SharedTls();
  const Authority stranger(tls.directory, "stranger");
  const Authority::Files wrong = stranger.Issue("client-of-a-stranger");
  struct Case {
    const char* auth_clients;
    bool without;
    bool with_wrong;
  };
  for (const Case& c : {Case{"yes", false, false}, {"optional", true, false}, {"no", true, true}}) {
    TlsCredentials credentials;
    Load(&credentials, tls.Options(tls.node) + "tls-auth-clients " + c.auth_clients);
    server::Settings settings = test::LoopSettings();
    settings.tls_auth_clients = c.auth_clients;
    Node node(settings, 1, &credentials);
    node.Start();
    EXPECT_EQ(ReplyTo(node, tls.client), "+PONG\r\n") << c.auth_clients;
    EXPECT_EQ(ReplyTo(node, {}), c.without ? "+PONG\r\n" : "") << c.auth_clients;
    EXPECT_EQ(ReplyTo(node, wrong), c.with_wrong ? "+PONG\r\n" : "") << c.auth_clients;
  }
}

// The status of a GET, or "" if the handshake fails.
std::string HttpStatus(const Node& node, const Authority::Files& files, const std::string& path) {
  const ContextPointer context(NewClientContext(SharedTls().authority, files));
  Socket socket(node.loops->http_port(), 0, context.get());
  if (!socket.Say("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n")) return "";
  if (socket.Receive(9).empty()) return "";
  return socket.Receive(3);
}

TEST_F(TlsTest, OnlyProbesAreServedWithoutAClientCertificate) {
  for (const char* path : {"/-/live", "/-/ready?x"}) {
    EXPECT_EQ(HttpStatus(node_, {}, path), "200") << path;
  }
  for (const char* path : {"/k", "/-/live/k", "/-/health", "/-/metrics", "/-/status.json"}) {
    EXPECT_EQ(HttpStatus(node_, {}, path), "403") << path;
  }
  EXPECT_EQ(HttpStatus(node_, SharedTls().client, "/-/metrics"), "200");
  const Authority other(SharedTls().directory, "other-ca");
  EXPECT_EQ(HttpStatus(node_, other.Issue("other-client"), "/-/metrics"), "");
}

TEST_F(TlsTest, AProbeGetsOneResponseAndItsSessionIsNotValidOnTheRedisPort) {
  const ContextPointer context(NewClientContext(SharedTls().authority, {}));
  Socket probe(node_.loops->http_port(), 0, context.get());
  probe.Send("GET /-/live HTTP/1.1\r\n\r\nGET /-/ready HTTP/1.1\r\n\r\n");
  EXPECT_TRUE(probe.ReceiveAll().ends_with("Connection: close\r\n\r\nlive\n"));
  Socket redis(node_.port(), 0, context.get());
  ASSERT_EQ(SSL_SESSION_is_resumable(SSL_get_session(probe.ssl())), 1);
  ASSERT_EQ(SSL_set_session(redis.ssl(), SSL_get_session(probe.ssl())), 1);
  EXPECT_EQ(redis.Say("PING\r\n") ? redis.Receive(7) : "", "");
}

std::string NameOfServer(Socket* socket) {
  char name[100] = "";
  X509* certificate = SSL_get0_peer_certificate(socket->ssl());
  if (certificate == nullptr) return "nobody";
  X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, name, sizeof name);
  return name;
}

TEST(TlsCredentialsTest, WhatIsLoadedAnewIsForNewConnections) {
  TestTls& tls = SharedTls();
  TlsCredentials credentials;
  Load(&credentials, tls.Options(tls.node));
  Node node(test::LoopSettings(), 1, &credentials);
  node.Start();
  Socket before(node.port(), 0, SharedClientContext());
  before.Send("PING\r\n");
  before.Expect("+PONG\r\n");
  Load(&credentials, tls.Options(tls.authority.Issue("renewed")));
  Socket after(node.port(), 0, SharedClientContext());
  for (Socket* socket : {&before, &after}) {
    socket->Send("PING\r\n");
    socket->Expect("+PONG\r\n");
  }
  EXPECT_EQ(NameOfServer(&before), "node");
  EXPECT_EQ(NameOfServer(&after), "renewed");
}

TEST(TlsCredentialsTest, WhatCannotBeUsedIsASentence) {
  TestTls& tls = SharedTls();
  const std::string ca = "tls-ca-cert-file " + tls.authority.certificate_file() + "\n";
  const std::string certificate = "tls-cert-file " + tls.node.certificate + "\n";
  const std::string key = "tls-key-file " + tls.node.key + "\n";
  const std::string empty = tls.directory + "/empty";
  std::ofstream(empty).close();
  const std::string rsa = tls.directory + "/rsa.key";
  EVP_PKEY* rsa_key = EVP_RSA_gen(2048);
  BIO* rsa_file = BIO_new_file(rsa.c_str(), "w");
  EXPECT_EQ(PEM_write_bio_PrivateKey(rsa_file, rsa_key, nullptr, nullptr, 0, nullptr, nullptr), 1);
  BIO_free(rsa_file);
  EVP_PKEY_free(rsa_key);
  struct Case {
    std::string options;
    std::string error;
  };
  for (const Case& c : {
           Case{"", "TLS needs a certificate: set tls-cert-file"},
           {certificate, "TLS needs the key of its certificate: set tls-key-file"},
           {"tls-cert-file /none\n" + key,
            "cannot load tls-cert-file /none: No such file or directory"},
           {"tls-cert-file " + empty + "\n" + key,
            "cannot load tls-cert-file " + empty + ": it has no certificate in PEM format"},
           {certificate + "tls-key-file " + tls.client.key,
            "cannot load tls-key-file " + tls.client.key +
                ": it is not the key of the certificate"},
           {certificate + "tls-key-file " + rsa,
            "cannot load tls-key-file " + rsa + ": it is not the key of the certificate"},
           {certificate + "tls-key-file /none",
            "cannot load tls-key-file /none: No such file or directory"},
           {certificate + key,
            "peer and client certificates can only be verified with a CA: set tls-ca-cert-file or "
            "tls-ca-cert-dir, or tls-auth-clients no and tls-cluster no"},
           {certificate + key + "tls-ca-cert-file /none",
            "cannot load tls-ca-cert-file /none: No such file or directory"},
           {certificate + key + ca + "tls-protocols SSLv3",
            "tls-protocols: 'SSLv3' is none of TLSv1, TLSv1.1, TLSv1.2 and TLSv1.3"},
           {certificate + key + ca + "tls-protocols \" \"", "tls-protocols names none"},
           {certificate + key + ca + "tls-ciphers none", "tls-ciphers 'none': no cipher match"},
           {certificate + key + ca + "tls-protocols \"TLSv1.2 tlsv1.3\"", ""},
           {certificate + key + "tls-auth-clients no", ""},
       }) {
    const auto config = server::Config::FromText("tls-port 1\n" + c.options, "test");
    ASSERT_TRUE(config.ok()) << config.status().message();
    TlsCredentials credentials;
    EXPECT_EQ(credentials.Load(*(*config)->settings()).message(), c.error) << c.options;
  }
}

TEST(TlsCredentialsTest, AKeyMayHaveAPassword) {
  TestTls& tls = SharedTls();
  const std::string file = tls.directory + "/encrypted.key";
  EVP_PKEY* key = nullptr;
  std::FILE* in = std::fopen(tls.node.key.c_str(), "r");
  ASSERT_NE(PEM_read_PrivateKey(in, &key, nullptr, nullptr), nullptr);
  std::fclose(in);
  std::FILE* out = std::fopen(file.c_str(), "w");
  ASSERT_EQ(PEM_write_PrivateKey(out, key, EVP_aes_256_cbc(), nullptr, 0, nullptr,
                                 const_cast<char*>("a secret")),
            1);
  std::fclose(out);
  EVP_PKEY_free(key);
  const std::string refused = "cannot load tls-key-file " + file + ": ";
  for (const auto& [password, error] : std::map<std::string, std::string>{
           {"a secret", ""},
           {"", refused + "it has a password: set tls-key-file-pass on a node, or decrypt it"},
           {"another", refused + "tls-key-file-pass is not the password of this key"},
           {std::string(5000, 'x'),
            refused + "tls-key-file-pass is not the password of this key"}}) {
    const auto config = server::Config::FromText(
        "tls-port 1\ntls-auth-clients no\ntls-cert-file " + tls.node.certificate +
            "\ntls-key-file " + file + "\ntls-key-file-pass \"" + password + "\"",
        "test");
    ASSERT_TRUE(config.ok()) << config.status().message();
    TlsCredentials credentials;
    EXPECT_EQ(credentials.Load(*(*config)->settings()).message(), error);
  }
}

// Both ends in one thread.
struct Pair {
  Pair() {
    CHECK(os::OpenSocketPair(fds));
    for (const int fd : fds) CHECK_EQ(::fcntl(fd, F_SETFL, O_NONBLOCK), 0);
  }
  ~Pair() {
    for (int fd : fds) ::close(fd);
  }
  // With a session of an earlier connection, if there is one; that of this one is left there.
  TlsStream::Handshake Connect(TlsStream* server, SSL_CTX* context, SSL_SESSION** session) {
    SslPointer client(SSL_new(context));
    SSL_set_fd(client.get(), fds[1]);
    SSL_set_connect_state(client.get());
    if (*session != nullptr) SSL_set_session(client.get(), *session);
    TlsStream::Handshake state = TlsStream::Handshake::kWantsRead;
    for (int i = 0; i < 10 && state == TlsStream::Handshake::kWantsRead; ++i) {
      SSL_do_handshake(client.get());
      state = server->ShakeHands();
    }
    char byte;
    SSL_read(client.get(), &byte, 1);  // the server's tickets
    resumed = SSL_session_reused(client.get()) == 1;
    SSL_SESSION_free(*session);
    *session = SSL_get1_session(client.get());
    // One that breaks is not gone on with.
    SSL_set_shutdown(client.get(), SSL_SENT_SHUTDOWN | SSL_RECEIVED_SHUTDOWN);
    return state;
  }
  int fds[2];
  bool resumed = false;
};

TEST(TlsStreamTest, AClientThatHasLeftGetsNoHandshake) {
  for (const bool has_left : {false, true}) {
    const Pair pair;
    const auto server = SharedTls().credentials.AcceptClient(pair.fds[0], "yes");
    const SslPointer client(SSL_new(SharedClientContext()));
    SSL_set_fd(client.get(), pair.fds[1]);
    SSL_connect(client.get());
    if (has_left) ::shutdown(pair.fds[1], SHUT_WR);
    EXPECT_EQ(server->ShakeHands() == TlsStream::Handshake::kFailed, has_left);
    char byte = 0;
    EXPECT_EQ(::recv(pair.fds[1], &byte, 1, 0), has_left ? -1 : 1);
  }
}

TEST(TlsStreamTest, ReceivesKeyUpdatesWhileItsSocketIsFull) {
  Pair pair;
  const auto server = SharedTls().credentials.AcceptClient(pair.fds[0], "yes");
  const SslPointer client(SSL_new(SharedClientContext()));
  SSL_set_fd(client.get(), pair.fds[1]);
  SSL_set_connect_state(client.get());
  for (int i = 0; i < 10 && !server->established(); ++i) {
    SSL_do_handshake(client.get());
    server->ShakeHands();
  }
  ASSERT_TRUE(server->established());
  char buffer[TlsStream::kLeastRoom] = {};
  ASSERT_LT(SSL_read(client.get(), buffer, 1), 0);  // takes the server's tickets
  ASSERT_EQ(SSL_key_update(client.get(), SSL_KEY_UPDATE_REQUESTED), 1);
  ASSERT_EQ(SSL_write(client.get(), "first", 5), 5);
  ASSERT_EQ(server->Receive(buffer, sizeof buffer), 5);
  // The client discards these bytes below TLS.
  while (::send(pair.fds[0], buffer, sizeof buffer, 0) > 0) continue;
  ASSERT_EQ(Send(pair.fds[0], server.get(), "reply"), -1);
  ASSERT_EQ(errno, EAGAIN);

  for (int i = 0; i < 3; ++i) {
    ASSERT_EQ(SSL_key_update(client.get(), SSL_KEY_UPDATE_REQUESTED), 1);
    ASSERT_EQ(SSL_write(client.get(), "second", 6), 6);
    ASSERT_EQ(server->Receive(buffer, sizeof buffer), 6);
  }

  while (::recv(pair.fds[1], buffer, sizeof buffer, 0) > 0) continue;
  ASSERT_EQ(Send(pair.fds[0], server.get(), "reply"), 5);
  ASSERT_EQ(SSL_read(client.get(), buffer, sizeof buffer), 5);
  EXPECT_EQ(std::string_view(buffer, 5), "reply");
}

TEST(TlsCredentialsTest, ASessionOfAClientIsNoneBetweenNodes) {
  TestTls& tls = SharedTls();
  TlsCredentials credentials;
  Load(&credentials, tls.Options(tls.node) + "tls-auth-clients no");
  const ContextPointer nobody(NewClientContext(tls.authority, {}));
  SSL_SESSION* session = nullptr;
  for (bool again : {false, true}) {
    Pair pair;
    const auto server = credentials.AcceptClient(pair.fds[0], "no");
    EXPECT_EQ(pair.Connect(server.get(), nobody.get(), &session), TlsStream::Handshake::kDone);
    EXPECT_EQ(pair.resumed, again) << "the test has a session that a server takes";
  }
  Pair pair;
  const auto server = credentials.AcceptPeer(pair.fds[0]);
  EXPECT_EQ(pair.Connect(server.get(), nobody.get(), &session), TlsStream::Handshake::kFailed);
  EXPECT_EQ(server->error(), "peer did not return a certificate");
  SSL_SESSION_free(session);
}

}  // namespace
}  // namespace metastore::net
