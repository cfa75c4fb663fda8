#include "net/http_server.h"

#include <gtest/gtest.h>

#include <string>

#include "net/http_health.h"
#include "net/http_parser.h"
#include "tests/net/node.h"
#include "tests/support/loop_settings.h"

namespace metastore::net {
namespace {

struct Answer {
  std::string Header(const std::string& name) const {
    const size_t at = headers.find("\n" + name + ": ");
    if (at == std::string::npos) return "";
    const size_t begin = at + name.size() + 3;
    return headers.substr(begin, headers.find('\r', begin) - begin);
  }

  int status = 0;
  std::string headers;
  std::string body;
};

// Each test runs without TLS and with it.
class HttpTest : public testing::TestWithParam<bool> {
 protected:
  void Start(const server::Settings& settings = test::LoopSettings()) {
    node_ = std::make_unique<Node>(settings, 1, GetParam() ? &SharedTls().credentials : nullptr);
    node_->Start();
    Reconnect();
  }
  void Reconnect() { socket_ = std::make_unique<Socket>(node_->loops->http_port(), 0, context()); }
  void Configure(std::string_view name, std::string_view value) {
    const server::Config::Pair pairs[] = {{std::string(name), std::string(value)}};
    ASSERT_TRUE(node_->config.Set(pairs).ok());
  }
  static SSL_CTX* context() { return GetParam() ? SharedClientContext() : nullptr; }
  Answer ReceiveAnswer(bool head = false) {
    Answer answer;
    answer.headers = socket_->ReceiveUntil("\r\n\r\n");
    if (answer.headers.size() < 12) return answer;
    answer.status = std::stoi(answer.headers.substr(9, 3));
    size_t at = answer.headers.find("Content-Length: ");
    if (at != std::string::npos && !head) {
      answer.body = socket_->Receive(std::stoul(answer.headers.substr(at + 16)));
    }
    return answer;
  }
  // All on one connection: keep-alive is part of every test.
  Answer Request(const std::string& method, const std::string& target, const std::string& body = "",
                 const std::string& headers = "") {
    std::string bytes = method + " " + target + " HTTP/1.1\r\nHost: localhost\r\n" + headers;
    if (method == "PUT" || method == "POST") {
      bytes += "Content-Length: " + std::to_string(body.size()) + "\r\n";
    }
    socket_->Send(bytes + "\r\n" + body);
    return ReceiveAnswer(method == "HEAD");
  }
  std::unique_ptr<Node> node_;
  std::unique_ptr<Socket> socket_;
};

INSTANTIATE_TEST_SUITE_P(Tls, HttpTest, testing::Bool());

TEST_P(HttpTest, PutGetAndDeleteOfAKey) {
  Start();
  EXPECT_EQ(Request("GET", "/k").status, 404);
  EXPECT_EQ(Request("PUT", "/k", "value").status, 204);
  Answer answer = Request("GET", "/k");
  EXPECT_EQ(answer.status, 200);
  EXPECT_EQ(answer.body, "value");
  EXPECT_NE(answer.headers.find("Content-Type: application/octet-stream"), std::string::npos);
  answer = Request("HEAD", "/k");
  EXPECT_EQ(answer.status, 200);
  EXPECT_NE(answer.headers.find("Content-Length: 5"), std::string::npos);
  EXPECT_EQ(Request("DELETE", "/k").status, 204);
  EXPECT_EQ(Request("DELETE", "/k").status, 204);
  EXPECT_EQ(Request("GET", "/k").status, 404);
  EXPECT_EQ(Request("PUT", "/empty", "").status, 204);
  answer = Request("GET", "/empty");
  EXPECT_EQ(answer.status, 200);
  EXPECT_EQ(answer.body, "");
}

TEST_P(HttpTest, KeysAndValuesAreAnyBytesAndRespSeesTheSame) {
  Start();
  std::string value("\0\r\n\xff", 4);
  EXPECT_EQ(Request("PUT", "/a%00%2f?q=%20", value).status, 204);
  EXPECT_EQ(Request("GET", "http://localhost/a%00%2F?q=%20").body, value);
  EXPECT_EQ(Request("PUT", "//double", "d").status, 204);
  EXPECT_EQ(Request("GET", "//double").body, "d");
  EXPECT_EQ(Request("PUT", "/7", "number").status, 204);
  EXPECT_EQ(Request("GET", "/7").body, "number");
  Socket redis(node_->port(), 0, context());
  redis.Send(std::string("*2\r\n$3\r\nGET\r\n$7\r\na\0/?q= \r\n", 26));
  redis.Send("GET /double\r\nGET 7\r\n");
  redis.Expect("$4\r\n" + value + "\r\n$1\r\nd\r\n$6\r\nnumber\r\n");
}

TEST_P(HttpTest, WhatIsNoKeyRequestIsRefused) {
  Start();
  EXPECT_EQ(Request("PUT", "/", "v").status, 400);
  EXPECT_EQ(Request("GET", "/%4").status, 400);
  Answer answer = Request("POST", "/key", "v");
  EXPECT_EQ(answer.status, 405);
  EXPECT_NE(answer.headers.find("Allow: GET, HEAD, PUT, DELETE\r\n"), std::string::npos);
  EXPECT_EQ(Request("OPTIONS", "/key").status, 405);
  EXPECT_EQ(Request("PATCH", "/key").status, 405);
  EXPECT_EQ(Request("GET", "/-/other").status, 404);
  EXPECT_EQ(Request("DELETE", "/-/health").status, 405);
}

TEST_P(HttpTest, PostAddsAMemberAndDeleteRemovesOne) {
  Start();
  EXPECT_EQ(Request("POST", "/-/members/4", "http://127.0.0.1:1\n").status, 204);
  EXPECT_EQ(Request("DELETE", "/-/members/x").status, 400);
  EXPECT_EQ(Request("DELETE", "/-/members/1").status, 204);
  const std::vector<replica::MembershipChange>& changes = node_->replica.changes;
  ASSERT_EQ(changes.size(), 2u);
  ASSERT_EQ(changes[0].add.size(), 1u);
  EXPECT_EQ(changes[0].add[0].id, 4u);
  EXPECT_EQ(changes[0].add[0].url, "http://127.0.0.1:1");
  EXPECT_EQ(changes[1].remove, std::vector<raft::NodeId>{1});
}

TEST_P(HttpTest, WhyAMembershipChangeIsNotMadeComesWithItsStatus) {
  Start();
  const std::pair<Code, int> answers[] = {{Code::kBusy, 409},
                                          {Code::kInvalidArgument, 400},
                                          {Code::kNotFound, 404},
                                          {Code::kUnavailable, 503}};
  for (const auto& [code, status] : answers) {
    node_->replica.change_result.status = Status(code, "the reason");
    Answer answer = Request("POST", "/-/members/4", "http://127.0.0.1:1");
    EXPECT_EQ(answer.status, status);
    EXPECT_EQ(answer.body, "the reason\n");
  }
}

TEST_P(HttpTest, WithoutAQuorumTheReasonComesWith503) {
  Start();
  node_->replica.outcome = replica::BatchOutcome::kNotApplied;
  Answer answer = Request("PUT", "/k", "v");
  EXPECT_EQ(answer.status, 503);
  EXPECT_EQ(answer.body, resp::kWriteTimedOut.Line() + "\n");
  node_->replica.outcome = replica::BatchOutcome::kUnknown;
  EXPECT_EQ(Request("DELETE", "/k").body, resp::kNoAnswer.Line() + "\n");
  node_->replica.may_read_now = false;
  answer = Request("GET", "/k");
  EXPECT_EQ(answer.status, 503);
  EXPECT_EQ(Request("GET", "/-/health").status, 503);
  node_->replica.outcome = replica::BatchOutcome::kApplied;
  EXPECT_EQ(Request("PUT", "/k", "v").status, 204);
}

TEST_P(HttpTest, AFullDiskIs507) {
  Start();
  node_->replica.disk_nearly_full = true;
  EXPECT_EQ(Request("PUT", "/k", "v").status, 507);
  EXPECT_EQ(Request("GET", "/k").status, 404);
}

TEST_P(HttpTest, HealthAndMetrics) {
  Start();
  Answer answer = Request("GET", "/-/health");
  EXPECT_EQ(answer.status, 200);
  EXPECT_EQ(answer.body,
            "{\"status\":\"ok\",\"id\":1,\"role\":\"leader\",\"leader\":1,\"term\":1,"
            "\"applied\":0}\n");
  Request("PUT", "/k", "v");
  answer = Request("GET", "/-/metrics?x");
  EXPECT_EQ(answer.status, 200);
  EXPECT_NE(answer.body.find("\nmetastore_http_requests_total 3\n"), std::string::npos);
  EXPECT_NE(answer.body.find("\nmetastore_command_calls_total{command=\"set\"} 1\n"),
            std::string::npos);
  EXPECT_NE(answer.body.find("metastore_command_latency_seconds_count{kind=\"write\"} 1\n"),
            std::string::npos);
}

TEST_P(HttpTest, ProbesIgnoreCredentialsAndTheHostCheck) {
  Start();
  Configure("http-allowed-hosts", "other");
  EXPECT_EQ(Request("GET", "/-/health").status, 403);
  EXPECT_EQ(Request("GET", "/-/live", "", "Authorization: Basic eDp5\r\n").body, "live\n");
  EXPECT_EQ(Request("GET", "/-/ready").body, "ready\n");
  EXPECT_EQ(Request("PUT", "/-/ready", "v").status, 405);
}

TEST_P(HttpTest, OnlyABrowserIsSentFromTheRootToTheStatusPage) {
  Start();
  EXPECT_EQ(Request("GET", "/", "", "Accept: */*\r\n").status, 400);
  EXPECT_EQ(Request("GET", "/", "", "Accept: text/html,*/*\r\n").Header("Location"), "/-/status");
  const Answer page = Request("GET", "/-/status");
  EXPECT_TRUE(page.body.starts_with("<!doctype html>"));
  EXPECT_TRUE(page.Header("Content-Security-Policy").starts_with("default-src 'none'"));
  // The test certificates are short-lived, which is an alarm.
  EXPECT_EQ(Request("GET", "/-/status.json").Header("MetaStore-Alarms"), GetParam() ? "1" : "0");
  EXPECT_EQ(Request("GET", "/-/status.xml").status, 404);
  EXPECT_EQ(Request("POST", "/-/status").status, 405);
}

TEST_P(HttpTest, ChunkedBodiesAndExpectContinue) {
  Start();
  socket_->Send(
      "PUT /c HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"
      "5\r\nhello\r\n6\r\n world\r\n0\r\n\r\n");
  EXPECT_EQ(ReceiveAnswer().status, 204);
  EXPECT_EQ(Request("GET", "/c").body, "hello world");
  std::string value(3 << 20, 'v');
  socket_->Send("PUT /big HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: " +
                std::to_string(value.size()) + "\r\n\r\n");
  EXPECT_EQ(ReceiveAnswer().status, 100);
  socket_->Send(value);
  EXPECT_EQ(ReceiveAnswer().status, 204);
  EXPECT_TRUE(Request("GET", "/big").body == value);
}

TEST_P(HttpTest, ABodyBeyondTheLimitIs413) {
  Start();
  socket_->Send("PUT /k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 536870913\r\n\r\n");
  EXPECT_EQ(ReceiveAnswer().status, 413);
}

TEST_P(HttpTest, ThePasswordIsNeededWhereOneIsSet) {
  Start();
  test::SetDefaultPassword(&node_->replica, "secret");
  EXPECT_EQ(Request("GET", "/k").status, 401);
  EXPECT_EQ(Request("GET", "/k", "", "Authorization: Basic eDp3cm9uZw==\r\n").status, 401);
  // default:secret
  EXPECT_EQ(Request("GET", "/k", "", "Authorization: Basic ZGVmYXVsdDpzZWNyZXQ=\r\n").status, 404);
  EXPECT_EQ(Request("GET", "/-/health").status, 200);
}

TEST_P(HttpTest, RequestsLeaveTheClientsOfRedisInTheBooks) {
  Start();
  Socket client(node_->port(), 0, context());
  client.Send("PING\r\n");
  EXPECT_EQ(client.ReceiveUntil("\r\n"), "+PONG\r\n");
  for (int i = 0; i < 10; ++i) EXPECT_EQ(Request("GET", "/k").status, 404);
  int clients = 0;
  node_->server->clients().VisitAll([&clients](const server::Session&) { ++clients; });
  EXPECT_EQ(clients, 1);
}

TEST_P(HttpTest, WhoSaysThatNothingMoreComesStillGetsTheReply) {
  Start();
  const std::string value(20'000'000, 'v');  // more than the sockets hold
  for (const std::string& body : {std::string("v"), value}) {
    EXPECT_EQ(Request("PUT", "/k", body).status, 204);
    const std::string length = std::to_string(body.size());
    Socket client(node_->loops->http_port(), 0, context());
    client.Send("PUT /other HTTP/1.1\r\nHost: localhost\r\nContent-Length: " + length + "\r\n\r\n" +
                body);
    client.HalfClose();
    EXPECT_TRUE(client.ReceiveAll().starts_with("HTTP/1.1 204 "));
    Socket reader(node_->loops->http_port(), 0, context());
    reader.Send("GET /other HTTP/1.1\r\nHost: localhost\r\n\r\n");
    reader.HalfClose();
    const std::string reply = reader.ReceiveAll();
    EXPECT_TRUE(reply.ends_with("\r\n\r\n" + body)) << reply.size() << " bytes";
  }
}

TEST_P(HttpTest, ClientsThatLeaveBeforeTheirAnswerHarmNobody) {
  Start();
  for (int i = 0; i < 50; ++i) {
    Socket leaves(node_->loops->http_port());
    leaves.Send("PUT /k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100000\r\n\r\nhalf");
  }
  for (int i = 0; i < 50; ++i) {
    Socket leaves(node_->loops->http_port());
    leaves.Send("GET /k HTTP/1.1\r\nHost: localhost\r\n\r\n");
  }
  EXPECT_EQ(Request("PUT", "/k", "v").status, 204);
  EXPECT_EQ(Request("GET", "/k").body, "v");
}

TEST_P(HttpTest, ConditionsOnExistence) {
  Start();
  EXPECT_EQ(Request("PUT", "/k", "a", "If-Match: *\r\n").status, 412);
  EXPECT_EQ(Request("DELETE", "/k", "", "If-Match: *\r\n").status, 412);
  EXPECT_EQ(Request("DELETE", "/k", "", "If-None-Match: *\r\n").status, 204);
  EXPECT_EQ(Request("PUT", "/k", "b", "If-None-Match: *\r\n").status, 204);
  EXPECT_EQ(Request("PUT", "/k", "c", "If-None-Match: *\r\n").status, 412);
  EXPECT_EQ(Request("DELETE", "/k", "", "If-None-Match: *\r\n").status, 412);
  EXPECT_EQ(Request("GET", "/k").body, "b");
  EXPECT_EQ(Request("PUT", "/k", "d", "If-Match: *\r\n").status, 204);
  EXPECT_EQ(Request("DELETE", "/k", "", "If-Match: *\r\n").status, 204);
}

TEST_P(HttpTest, ConditionsOnEntityTags) {
  Start();
  const std::string tag = Request("PUT", "/k", "a").Header("ETag");
  EXPECT_EQ(Request("HEAD", "/k").Header("ETag"), tag);
  EXPECT_EQ(Request("GET", "/k", "", "If-None-Match: W/" + tag + "\r\n").status, 304);
  EXPECT_EQ(Request("GET", "/k", "", "If-None-Match: \"x\"\r\n").body, "a");
  EXPECT_EQ(Request("GET", "/k", "", "If-Match: \"x\"\r\n").status, 412);
  EXPECT_EQ(Request("PUT", "/k", "b", "If-Match: W/" + tag + "\r\n").status, 412);
  EXPECT_EQ(Request("PUT", "/k", "b", "If-None-Match: " + tag + "\r\n").status, 412);
  EXPECT_EQ(Request("PUT", "/k", "b", "If-None-Match: unquoted\r\n").status, 400);
  const Answer put = Request("PUT", "/k", "b", "If-Match: \"x,y\"\r\nif-match: " + tag + "\r\n");
  EXPECT_EQ(put.status, 204);
  EXPECT_EQ(Request("DELETE", "/k", "", "If-Match: " + tag + "\r\n").status, 412);
  EXPECT_EQ(Request("DELETE", "/k", "", "If-Match: " + put.Header("ETag") + "\r\n").status, 204);
  Socket redis(node_->port(), 0, context());
  redis.Send("RPUSH k a\r\n");
  redis.Expect(":1\r\n");
  EXPECT_EQ(Request("PUT", "/k", "c", "If-Match: " + tag + "\r\n").status, 412);
  node_->replica.outcome = replica::BatchOutcome::kUnknown;
  EXPECT_EQ(Request("PUT", "/k", "c", "If-None-Match: " + tag + "\r\n").status, 503);
}

TEST_P(HttpTest, AReadIgnoresMalformedConditions) {
  Start();
  ASSERT_EQ(Request("PUT", "/k", "v").status, 204);
  for (const std::string header : {"If-None-Match", "If-Match"}) {
    for (const char* value : {"unquoted", "\"open", ""}) {
      const std::string line = header + ": " + value + "\r\n";
      EXPECT_EQ(Request("GET", "/k", "", line).body, "v") << line;
      EXPECT_EQ(Request("GET", "/absent", "", line).status, 404) << line;
      EXPECT_EQ(Request("DELETE", "/k", "", line).status, 400) << line;
    }
  }
}

TEST_P(HttpTest, WithoutAListAForeignOriginWritesKeysButChangesNoMember) {
  Start();
  const std::string origin = "Origin: https://other\r\n";
  for (const char* path : {"/k", "/-/keys/k", "/1"}) {
    EXPECT_EQ(Request("PUT", path, "v", origin).status, 204) << path;
    EXPECT_EQ(Request("DELETE", path, "", origin).status, 204) << path;
    EXPECT_EQ(Request("POST", path, "", origin).status, 403) << path;
  }
  EXPECT_EQ(Request("DELETE", "/-/members/1", "", origin).status, 403);
  EXPECT_EQ(Request("POST", "/-/members/1", "", origin).status, 403);
  EXPECT_TRUE(node_->replica.changes.empty());
}

TEST_P(HttpTest, WithAListAForeignOriginChangesNothing) {
  Start();
  Configure("http-allowed-origins", "https://listed");
  for (const std::string origin :
       {"https://other", "null", "https://localhost:81", "https://localhost.other", ""}) {
    for (const char* method : {"PUT", "POST", "DELETE"}) {
      EXPECT_EQ(Request(method, "/1", "", "Origin: " + origin + "\r\n").status, 403) << origin;
    }
  }
  EXPECT_TRUE(node_->replica.changes.empty());
  EXPECT_EQ(Request("GET", "/1", "", "Origin: https://other\r\n").status, 404);
  EXPECT_EQ(Request("PUT", "/k", "v", "Origin: https://localhost\r\n").status, 204);
  Configure("http-allowed-origins", "https://other");
  EXPECT_EQ(Request("PUT", "/k", "v", "Origin: https://other\r\n").status, 204);
}

TEST_P(HttpTest, OnlyListedHostsAreServed) {
  Start();
  Configure("http-allowed-hosts", "a b:80 [::1]");
  EXPECT_EQ(Request("GET", "/k").status, 403);
  for (const auto& [host, status] : {std::pair{"A:1", 404},
                                     {"b:80", 404},
                                     {"[::1]:2", 404},
                                     {"b:81", 403},
                                     {"a1", 403},
                                     {"", 403}}) {
    socket_->Send(std::string("GET /k HTTP/1.1\r\nHost: ") + host + "\r\n\r\n");
    EXPECT_EQ(ReceiveAnswer().status, status) << host;
  }
  Configure("http-allowed-hosts", "localhost");
  EXPECT_EQ(Request("GET", "http://other/k").status, 403);
}

TEST_P(HttpTest, APartialPutIsRefused) {
  Start();
  EXPECT_EQ(Request("PUT", "/k", "v", "Content-Range: bytes 3-3/9\r\n").status, 400);
  EXPECT_EQ(Request("GET", "/k").status, 404);
}

TEST_P(HttpTest, ABodyNeverRunsAsARequest) {
  Start();
  EXPECT_EQ(Request("PUT", "/k", "v").status, 204);
  const std::string inner = "DELETE /k HTTP/1.0\r\n\r\n";
  for (const std::string method : {"HEAD", "GET", "TRACE", "OPTIONS"}) {
    for (const std::string& framed :
         {"Content-Length: 22\r\n\r\n" + inner,
          "Transfer-Encoding: chunked\r\n\r\n16\r\n" + inner + "\r\n0\r\n\r\n"}) {
      socket_->Send(method + " /k HTTP/1.1\r\nHost: localhost\r\n" + framed +
                    "GET /k HTTP/1.1\r\nHost: localhost\r\n\r\n");
      EXPECT_EQ(ReceiveAnswer(method == "HEAD").Header("X-Content-Type-Options"), "nosniff");
      EXPECT_EQ(ReceiveAnswer().body, "v") << method;
    }
  }
}

TEST_P(HttpTest, AmbiguousFramingClosesTheConnection) {
  Start();
  for (const std::string& headers : std::vector<std::string>{
           "Content-Length: 0\r\nContent-Length: 1", "Content-Length: +0",
           "Content-Length:", "Content-Length : 0", "A: b\r\n Content-Length: 0",
           "A: b\rContent-Length: 0", "Content-Length: 0\r\nTransfer-Encoding: chunked",
           "Transfer-Encoding: chunked\r\n\r\n0x0",
           "Transfer-Encoding: chunked\r\n\r\n1\r\nab\r\n0",
           "A: " + std::string(kMaxHttpHeaderBytes, 'a')}) {
    Reconnect();
    socket_->Send("PUT /k HTTP/1.1\r\nHost: localhost\r\n" + headers +
                  "\r\n\r\nPUT /k HTTP/1.0\r\n\r\n");
    EXPECT_EQ(ReceiveAnswer().status, 400) << headers.substr(0, 60);
    EXPECT_EQ(socket_->ReceiveAll(), "");
  }
  EXPECT_EQ(node_->replica.total_submitted(), 0u);
}

TEST_P(HttpTest, Http10KeepsTheConnectionOnlyOnRequest) {
  Start();
  socket_->Send("GET /k HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\nGET /k HTTP/1.0\n\n");
  EXPECT_EQ(ReceiveAnswer().Header("Connection"), "keep-alive");
  EXPECT_EQ(ReceiveAnswer().Header("Connection"), "close");
  EXPECT_EQ(socket_->ReceiveAll(), "");
}

TEST_P(HttpTest, CredentialsAreCheckedBeforeTheBodyIsRead) {
  Start();
  test::SetDefaultPassword(&node_->replica, "secret");
  EXPECT_EQ(Request("PUT", "/k", "v", "authorization: bASIC  OnNlY3JldA==\r\n").status, 204);
  for (const std::string expect : {"", "Expect: 100-continue\r\n"}) {
    socket_->Send("PUT /k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 500000000\r\n" + expect +
                  "\r\n");
    EXPECT_EQ(ReceiveAnswer().status, 401);
    Reconnect();
  }
  EXPECT_EQ(Request("PUT", "/k", std::string(8 << 20, 'v')).status, 401) << "sent without waiting";
}

TEST_P(HttpTest, TheIdOfAMemberIsAnOrdinaryKey) {
  Start();
  for (const char* path : {"/1", "/001", "/%31", "/-/keys/1"}) {
    EXPECT_EQ(Request("DELETE", path).status, 204) << path;
    EXPECT_EQ(Request("PUT", path, "v").status, 204) << path;
    EXPECT_EQ(Request("DELETE", path, "", "If-Match: *\r\n").status, 204) << path;
    EXPECT_EQ(Request("GET", path).status, 404) << path;
    const Answer answer = Request("POST", path, "http://127.0.0.1:1");
    EXPECT_EQ(answer.status, 405) << path;
    EXPECT_EQ(answer.Header("Allow"), "GET, HEAD, PUT, DELETE") << path;
    EXPECT_NE(answer.body.find("/-/members/ID"), std::string::npos) << path;
  }
  EXPECT_TRUE(node_->replica.changes.empty());
}

TEST(HttpHealthTest, AReadThatIsNeverGrantedIsUnhealthy) {
  Node node;
  node.replica.at_once = false;
  node.replica.may_read_now = false;
  node.Start();
  Socket socket(node.loops->http_port());
  socket.Send("GET /-/health HTTP/1.1\r\n\r\n");
  socket.Expect("HTTP/1.1 503");
  node.Stop(0);
  EXPECT_EQ(node.replica.asked(), 1u);
}

TEST(HttpHealthTest, AlarmsAreListedAndUnhealthy) {
  replica::ReplicaInfo info;
  info.alarms = {{"a", "\"x\"\n"}, {"b", "y"}};
  const HttpResponse response = HealthResponse(info, /*read_succeeded=*/true);
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(response.body.substr(response.body.find(",\"alarms")),
            ",\"alarms\":[{\"name\":\"a\",\"message\":\"\\\"x\\\"\\u000a\"},"
            "{\"name\":\"b\",\"message\":\"y\"}]}\n");
}

}  // namespace
}  // namespace metastore::net
