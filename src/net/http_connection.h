// HttpConnection: the socket of one HTTP client, which is served one request at a time.
//
// Nothing is read while a request is served, so a complete request runs even if its client has
// gone. Pipelined requests are read ahead only while a response waits for the client, which may not
// read before it has written all of them. Loop thread only.
#pragma once

#include <event2/event.h>
#include <event2/event_struct.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "net/connection.h"
#include "net/http_exchange.h"
#include "net/http_parser.h"
#include "net/tls.h"

namespace metastore::net {

// A connection that neither sends nor receives for this long is closed.
inline constexpr int64_t kHttpIdleTimeoutMs = 300'000;
// A client that lacks a required certificate has as long again for its only request.
inline constexpr int64_t kHttpHandshakeTimeoutMs = 3000;
// At the limit of connections, one that has waited this long for a request may be closed. A client
// that was active more recently is likely to be sending its next request, which would fail.
inline constexpr int64_t kHttpYieldMs = 1000;
// The rest of a refused request is discarded until the client pauses for this long. Closing with
// unread input resets the connection, and the client might lose the response.
inline constexpr int64_t kHttpLingerMs = 5000;
// Requests that are read ahead, for all connections together. Large heads may take a quarter of
// that.
inline constexpr size_t kMaxHttpBacklogBytes = 64 << 20;

class HttpConnection final : public HttpCaller, public WatchConnection {
 public:
  // Owns the socket. `tls` is null without TLS.
  HttpConnection(IoLoop* loop, HttpServer* http, uint64_t id, int fd,
                 std::unique_ptr<TlsStream> tls, HttpPeer peer);
  ~HttpConnection() override;
  HttpConnection(const HttpConnection&) = delete;
  HttpConnection& operator=(const HttpConnection&) = delete;

  // Continues after HttpServer::Schedule.
  void Resume();
  void OnReply() override;
  // Ends the current request.
  void Respond(HttpResponse response);
  // Responds without reading the rest of the request.
  void Refuse(HttpResponse response);
  void CheckTimeouts();
  const server::Session* session() const { return exchange_ ? exchange_->session() : nullptr; }
  // Moves the unsent response to disk. Returns whether that has freed memory.
  bool Spill();
  // Whether the client has been silent for so long that its place may go to a new one.
  bool MayYield(int64_t now_ms) const;
  // Whether the silence is this node's, which is about to read from the socket.
  bool HasUnreadInput() const;
  // Idempotent. The server deletes the connection later.
  void Close();

  uint64_t id() const override { return id_; }
  int fd() const override { return fd_; }
  const HttpPeer& peer() const override { return peer_; }
  const HttpRequest& request() const override { return parser_.request(); }
  std::string_view body() const override {
    return body_.empty() || body_.is_spilled() ? "" : body_.view();
  }
  size_t unsent() const { return unsent_; }
  int64_t progress_ms() const { return progress_ms_; }
  bool serving() const { return state_ == State::kServing; }
  bool owes_response() const { return serving() || state_ == State::kSending; }
  bool has_body() const { return !body_.empty(); }  // also on disk
  bool has_head() const { return head_ns_ != 0; }
  bool waits_with_large_head() const { return head_bytes_ > 0 && !serving(); }
  bool paused() const { return state_ == State::kPaused; }
  // Counts the rest of the body as buffered, unless it exceeds `most_bytes`. The connection is then
  // not paused until that has arrived.
  bool ReserveBody(size_t most_bytes);
  // Reads again after HttpServer::MayReceive was false.
  void Unpause();

  void SendEvents(std::string_view events) override;
  void EndEvents(std::string_view last_event) override;
  bool IsBackedUp() const override { return !output_.empty(); }
  server::UserRef Authorize(const WatchRequest& watch) override;

 private:
  enum class State : uint8_t {
    kHandshake,
    kReceiving,
    kAdmitting,  // the head waits until this node knows the users
    kPaused,     // the body waits for memory
    kServing,
    kWatching,  // sends events and discards input
    kSending,
    kLingering,
    kClosed,
  };

  static void OnEvent(evutil_socket_t fd, short what, void* self);
  void ShakeHands();
  void Receive();
  void ReadAhead();
  bool IsBacklogFull() const;
  // Returns the number of bytes consumed.
  size_t Parse(std::string_view bytes);
  void Admit();
  // Counts the head, and refuses a request whose announced body has become too large.
  void CheckSize();
  void SetHeadBytes(size_t bytes);
  void FollowExchange();
  void CountResponse(int status);
  void BeginEvents(HttpResponse head, WatchRequest watch);
  void AppendHead(const HttpResponse& response);
  void AppendChunk(std::string_view bytes);
  void Flush();
  void EndResponse();
  void DropBody() override;
  void Schedule();
  void SetUnsent(size_t bytes);
  void SetReading(bool on);
  void SetWriting(bool on);

  IoLoop* const loop_;
  HttpServer* const http_;
  const uint64_t id_;
  const int fd_;
  std::unique_ptr<TlsStream> tls_;
  HttpPeer peer_;
  State state_;
  int64_t progress_ms_;
  struct event read_event_ = {};
  struct event write_event_ = {};
  bool reading_ = false;
  bool writing_ = false;
  bool scheduled_ = false;

  InputBuffer input_;             // unparsed; at most one receive
  server::OutputBuffer backlog_;  // follows input_
  bool input_ended_ = false;      // behind backlog_
  HttpParser parser_;
  int64_t head_ns_ = 0;  // when the request's head was complete; 0 before that
  InputBuffer body_;
  size_t reserved_bytes_ = 0;  // by ReserveBody, and still to come
  BodyRule body_rule_;
  size_t head_bytes_ = 0;     // counted in HttpServer::large_head_bytes
  int64_t discarded_ms_ = 0;  // when input last came while it lingers
  bool owes_continue_ = false;
  bool has_unread_request_ = false;
  std::unique_ptr<HttpExchange> exchange_;

  server::OutputBuffer output_;
  OutputSender sender_{loop_, [this] { Flush(); }};
  size_t unsent_ = 0;  // in memory
  bool keep_alive_ = true;
};

}  // namespace metastore::net
