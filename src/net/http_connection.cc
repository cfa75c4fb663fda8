#include "net/http_connection.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/os/sockets.h"
#include "base/queue_bytes.h"
#include "disk/storage.h"
#include "net/http_key.h"
#include "net/io_loop.h"

namespace metastore::net {
namespace {

bool IsEventSource(const HttpRequest& request) {
  return request.method == "GET" && request.accept &&
         request.accept->starts_with(kEventStreamType) && SplitTarget(request.target).is_keys_api();
}

constexpr size_t kWaitingRequestBytes = 4 << 10;

bool ShouldRetry() { return errno == EAGAIN || errno == EINTR; }

// A client that has stopped sending may still read, but an outage has no time limit.
bool HasLeftDuringOutage(int fd) { return engine::storage::IsAwaited() && os::HasHungUp(fd); }

std::string WrongPortError(const server::Server& server, bool uses_tls) {
  std::string place = "the Unix socket";
  if (server.redis_port > 0) place = "port " + std::to_string(server.redis_port);
  if (server.tls_port > 0 && (uses_tls || server.redis_port <= 0)) {
    place = "port " + std::to_string(server.tls_port) + " with TLS";
  }
  return "-ERR this is the HTTP port; connect Redis clients to " + place + "\r\n";
}

// Runs no commands. Its kind makes the registry count it as a client.
std::unique_ptr<server::Session> NewWatchClient(server::Server& server, int fd,
                                                const HttpPeer& peer) {
  auto client = std::make_unique<server::Session>(
      server.clients().NextId(), server::SessionKind::kResp, server.clock().WallMs());
  client->identity.peer_address = peer.address;
  client->identity.fd = fd;
  client->identity.name = "http-watch";
  return client;
}

}  // namespace

HttpConnection::HttpConnection(IoLoop* loop, HttpServer* http, uint64_t id, int fd,
                               std::unique_ptr<TlsStream> tls, HttpPeer peer)
    : loop_(loop),
      http_(http),
      id_(id),
      fd_(fd),
      tls_(std::move(tls)),
      peer_(std::move(peer)),
      state_(tls_ == nullptr ? State::kReceiving : State::kHandshake),
      progress_ms_(http->NowMs()) {
  absences = loop->dispatcher().batches().absences();
  connected_ms = progress_ms_;
  event_assign(&read_event_, loop->base(), fd, EV_READ | EV_PERSIST, &OnEvent, this);
  event_assign(&write_event_, loop->base(), fd, EV_WRITE | EV_PERSIST, &OnEvent, this);
  SetReading(true);
}

HttpConnection::~HttpConnection() { CHECK(state_ == State::kClosed); }

void HttpConnection::OnEvent(evutil_socket_t /*fd*/, short what, void* self) {
  auto* connection = static_cast<HttpConnection*>(self);
  connection->loop_->role().Assert();
  if (connection->state_ == State::kHandshake) return connection->ShakeHands();
  if ((what & EV_WRITE) != 0) return connection->Flush();
  connection->Receive();
}

void HttpConnection::ShakeHands() {
  if (!tls_->begun()) {
    // Waiting for this node does not count towards the timeout.
    progress_ms_ = http_->NowMs();
    if (!loop_->TakeHandshake()) return;
  }
  const TlsStream::Handshake result = tls_->ShakeHands();
  if (result == TlsStream::Handshake::kFailed) return Close();
  if (result == TlsStream::Handshake::kDone) {
    state_ = State::kReceiving;
    peer_.lacks_certificate = tls_->LacksRequiredCertificate();
    peer_.has_certificate = tls_->HasCertificate();
    peer_.certified_names = loop_->CertifiedNames(*tls_);
    progress_ms_ = http_->NowMs();
  }
  SetReading(result != TlsStream::Handshake::kWantsWrite);
  SetWriting(result == TlsStream::Handshake::kWantsWrite);
}

void HttpConnection::Receive() {
  if (state_ == State::kLingering || state_ == State::kWatching) {
    const ssize_t n = ::recv(fd_, loop_->receive_buffer(), kReceiveBytes, 0);
    discarded_ms_ = http_->NowMs();
    if (n == 0 || (n < 0 && !ShouldRetry())) Close();
    return;
  }
  if (state_ == State::kSending && !input_ended_) return ReadAhead();
  if (serving()) {
    if (HasLeftDuringOutage(fd_)) return Close();
    SetReading(false);
    exchange_->OnInput();
    return FollowExchange();
  }
  if (!backlog_.empty()) return SetReading(false);
  if (state_ == State::kReceiving && reserved_bytes_ == 0 && !http_->MayReceive(*this) &&
      !ReserveBody(http_->ReservableBytes())) {
    state_ = State::kPaused;
  }
  // Removing the event only when it fires saves two system calls on most requests.
  if (state_ != State::kReceiving || !input_.empty()) return SetReading(false);
  if (body_.is_spilled()) {
    http_->AddBuffered(body_.size() - std::min(body_.size(), reserved_bytes_));
    reserved_bytes_ -= std::min(body_.size(), reserved_bytes_);
    if (!body_.Restore()) return Close();
  }
  // Little is read of a request that may have to wait.
  const size_t least = tls_ == nullptr ? kWaitingRequestBytes : TlsStream::kLeastRoom;
  const bool is_limited = http_->IsMemoryShort() && (body_.empty() || reserved_bytes_ > 0);
  const size_t room =
      is_limited ? std::clamp(reserved_bytes_, least, kReceiveBytes) : kReceiveBytes;
  const ssize_t n = net::Receive(fd_, tls_.get(), loop_->receive_buffer(), room);
  if (n < 0 && ShouldRetry()) return;
  if (n <= 0) return Close();
  const std::string_view bytes(loop_->receive_buffer(), static_cast<size_t>(n));
  loop_->stats().CountReceived(bytes.size());
  if (!peer_.lacks_certificate) progress_ms_ = http_->NowMs();
  input_.Append(bytes.substr(Parse(bytes)));
  if (head_bytes_ > 0) http_->LimitHeads();
}

void HttpConnection::ReadAhead() {
  if (IsBacklogFull()) return SetReading(false);
  const ssize_t n = net::Receive(fd_, tls_.get(), loop_->receive_buffer(), kReceiveBytes);
  if (n < 0 && ShouldRetry()) return;
  if (n < 0) return Close();
  const auto size = static_cast<size_t>(n);
  loop_->stats().CountReceived(size);
  if (size == 0) {
    input_ended_ = true;
  } else if (keep_alive_) {
    backlog_.Append(std::string_view(loop_->receive_buffer(), size));
    loop_->http_backlog_bytes() += size;
  } else {
    has_unread_request_ = true;
  }
}

bool HttpConnection::IsBacklogFull() const {
  return keep_alive_ && loop_->http_backlog_bytes() >= QueueBytes(kMaxHttpBacklogBytes);
}

size_t HttpConnection::Parse(std::string_view bytes) {
  std::string_view rest = bytes;
  while (state_ == State::kReceiving) {
    std::string_view piece;
    const HttpParser::Event event = parser_.Next(&rest, &piece);
    if (event != HttpParser::Event::kError) CheckSize();
    if (state_ != State::kReceiving) break;
    switch (event) {
      case HttpParser::Event::kNeedMore:
        SetReading(true);
        if (tls_ != nullptr && tls_->ended() && backlog_.empty()) {
          Close();
        } else if (std::exchange(owes_continue_, false)) {
          output_.Append(std::string_view("HTTP/1.1 100 Continue\r\n\r\n"));
          Flush();
        }
        return bytes.size();
      case HttpParser::Event::kHead:
        loop_->stats().http_requests.Add(1);
        head_ns_ = loop_->server().clock().BootNs();
        if (request().has_body) Admit();
        break;
      case HttpParser::Event::kBody:
        if (body_rule_.refuse == nullptr) break;
        // Growing in steps would copy a large body while it already fills much of the memory.
        if (body_.room() < piece.size() && body_.size() >= parser_.remaining_bytes() / 8) {
          body_.Reserve(piece.size() + parser_.remaining_bytes());
        }
        body_.Append(piece);
        http_->AddBuffered(piece.size() - std::min(piece.size(), reserved_bytes_));
        reserved_bytes_ -= std::min(piece.size(), reserved_bytes_);
        break;
      case HttpParser::Event::kEnd:
        state_ = State::kServing;
        exchange_ = http_->NewExchange(this);
        Schedule();
        break;
      case HttpParser::Event::kError:
        Refuse(HttpResponse::Text(parser_.error_status(), parser_.error()));
        break;
    }
  }
  return bytes.size() - rest.size();
}

void HttpConnection::Admit() {
  const bool is_status = SplitTarget(request().target).is_status();
  const bool awaits_users = loop_->dispatcher().AwaitsUsers();
  HttpAccess access = CheckAccess(loop_->server(), peer_, request());
  const bool catches_up = access.login_failed() && loop_->dispatcher().AwaitsCatchUp(&catch_up);
  if (access.login_failed()) access = CheckAccess(loop_->server(), peer_, request());
  if (access.refusal || catches_up) {
    // The status routes answer without a quorum, unless the node has no users to judge by.
    const bool users_may_change =
        awaits_users && (!is_status || (access.refusal && access.refusal->status == 503));
    if (!catches_up && (!users_may_change || peer_.lacks_certificate)) {
      AuditRefusal(loop_->server(), peer_, access);
      return Refuse(std::move(*access.refusal));
    }
    state_ = State::kAdmitting;
    return Schedule();
  }
  state_ = State::kReceiving;
  body_rule_ = RuleForBody(loop_, http_, peer_, request(), access);
  owes_continue_ = request().expect.has_value();
  CheckSize();
}

void HttpConnection::CheckSize() {
  SetHeadBytes(parser_.held_bytes());
  if (body_rule_.refuse == nullptr) return;
  // A short body is refused by its exchange, which keeps the connection open.
  const uint64_t most = std::max<uint64_t>(body_rule_.max_bytes, kWaitingRequestBytes);
  if (parser_.body_bytes() <= most && !(owes_continue_ && body_rule_.max_bytes == 0)) return;
  Refuse(body_rule_.refuse(parser_.body_bytes()));
}

void HttpConnection::SetHeadBytes(size_t bytes) {
  if (bytes <= kSmallHttpHeadBytes) bytes = 0;
  http_->large_head_bytes() += bytes - std::exchange(head_bytes_, bytes);
}

void HttpConnection::Refuse(HttpResponse response) {
  has_unread_request_ = true;
  Respond(std::move(response));
}

void HttpConnection::Resume() {
  // scheduled_ stays set meanwhile, since the next step follows right here.
  if (state_ == State::kAdmitting && !loop_->dispatcher().AwaitsUsers() &&
      !loop_->dispatcher().IsCatchingUp(catch_up)) {
    Admit();
  }
  if (state_ == State::kReceiving) {
    if (input_.empty()) {
      input_.Refill(&backlog_);
      loop_->http_backlog_bytes() -= input_.size();
    }
    input_.Consume(Parse(input_.view()));
    if (head_bytes_ > 0) http_->LimitHeads();
  }
  scheduled_ = false;
  if (state_ == State::kReceiving && !backlog_.empty()) {
    Schedule();
    http_->RunAgain();
  }
  if (state_ == State::kAdmitting) Schedule();
  if (!serving()) return;
  exchange_->Advance();
  FollowExchange();
}

bool HttpConnection::ReserveBody(size_t most_bytes) {
  // Between two chunks, nothing is announced.
  const size_t bytes = std::max<uint64_t>(parser_.remaining_bytes(), kWaitingRequestBytes) +
                       (body_.is_spilled() ? body_.size() : 0);
  if (bytes > most_bytes) return false;
  http_->AddBuffered(reserved_bytes_ = bytes);
  return true;
}

void HttpConnection::Unpause() {
  if (!paused()) return;
  state_ = State::kReceiving;
  progress_ms_ = http_->NowMs();
  SetReading(true);
}

void HttpConnection::OnReply() {
  exchange_->OnReply();
  FollowExchange();
}

void HttpConnection::FollowExchange() {
  if (std::optional<HttpResponse>& response = exchange_->response()) {
    if (response->is_event_stream() && request().method == "GET") {
      return BeginEvents(std::move(*response), exchange_->watch());
    }
    return Respond(std::move(*response));
  }
  if (exchange_->needs_advance()) Schedule();
}

void HttpConnection::CountResponse(int status) {
  loop_->stats().CountHttpResponse(status);
  const int64_t head_ns = std::exchange(head_ns_, 0);
  if (head_ns == 0) return;
  const int64_t elapsed_ns = loop_->server().clock().BootNs() - head_ns;
  loop_->stats().http_latency.Record(static_cast<uint64_t>(elapsed_ns / 1000));
}

void HttpConnection::BeginEvents(HttpResponse head, WatchRequest watch) {
  CountResponse(head.status);
  exchange_.reset();
  SetHeadBytes(0);  // maxclients limits the watchers
  state_ = State::kWatching;
  keep_alive_ = false;
  head.AddHeader("Connection", "close");
  if (!request().is_http_1_0) head.AddHeader("Transfer-Encoding", "chunked");
  AppendHead(head);
  SetReading(true);
  http_->AddWatcher(id_, this, std::move(watch), NewWatchClient(loop_->server(), fd_, peer_));
}

void HttpConnection::AppendHead(const HttpResponse& response) {
  response.AppendHead(loop_->server().clock().WallMs(), output_.Tail());
  output_.Appended();
}

void HttpConnection::AppendChunk(std::string_view bytes) {
  if (request().is_http_1_0) return output_.Append(bytes);
  output_.Append(fmt::format("{:x}\r\n{}\r\n", bytes.size(), bytes));
}

void HttpConnection::SendEvents(std::string_view events) {
  AppendChunk(events);
  Flush();
}

void HttpConnection::EndEvents(std::string_view last_event) {
  state_ = State::kSending;
  AppendChunk(last_event);
  AppendChunk("");
  Flush();
  // A watcher that does not read must not take the place of an ordinary connection.
  Close();
}

server::UserRef HttpConnection::Authorize(const WatchRequest& watch) {
  const HttpAccess access = CheckAccess(loop_->server(), peer_, request());
  return access.refusal || CheckWatchPermission(*access.user, watch) ? nullptr : access.user;
}

void HttpConnection::Respond(HttpResponse response) {
  CountResponse(response.status);
  exchange_.reset();
  DropBody();
  state_ = State::kSending;
  owes_continue_ = false;
  progress_ms_ = http_->NowMs();
  // At the limit, active clients take turns. Lingering protects the response from a next request.
  if (http_->IsFull() && request().keep_alive && input_.empty() && backlog_.empty()) {
    has_unread_request_ = true;
  }
  keep_alive_ = request().keep_alive && !has_unread_request_ && !http_->stopping() &&
                !peer_.lacks_certificate && !must_reconnect &&
                absences == loop_->dispatcher().batches().absences();
  if (response.status == 503 && IsEventSource(request())) {
    response.ConvertErrorToEventStream();
    // Closing ends the stream, and lets a load balancer choose another node for the retry.
    keep_alive_ = false;
  }
  if (!keep_alive_ || request().is_http_1_0) {
    response.AddHeader("Connection", keep_alive_ ? "keep-alive" : "close");
  }
  if (parser_.saw_redis_command()) {
    output_.Append(WrongPortError(loop_->server(), tls_ != nullptr));
  } else {
    const HttpTarget target = response.status >= 400 ? SplitTarget(request().target) : HttpTarget();
    if (target.is_keys_api() || target.is_commands()) response.ConvertErrorToJson(target.is_key());
    AppendHead(response);
    if (request().method != "HEAD") {
      output_.Append(std::move(response.body.erase(0, response.body_offset)));
    }
  }
  std::exchange(parser_, {});  // an assignment would keep the memory of its strings
  SetHeadBytes(0);
  Flush();
}

void HttpConnection::Flush() {
  if (state_ == State::kClosed) return;
  const ssize_t sent = sender_.Send(fd_, tls_.get(), &output_);
  if (sent < 0) return Close();
  if (sent > 0) progress_ms_ = http_->NowMs();
  SetUnsent(output_.resident_bytes());
  if (unsent_ > 0 && loop_->TooMuchUnsent()) Spill();
  SetWriting(!output_.empty() && !sender_.waits_for_disk());
  if (!output_.empty() && state_ == State::kSending) SetReading(true);
  if (output_.empty() && state_ == State::kSending) EndResponse();
  if (output_.empty() && state_ == State::kWatching) http_->OnWatcherDrained(id_);
}

bool HttpConnection::Spill() {
  const size_t before = unsent_;
  if (before == 0 || loop_->spill_file() == nullptr || !loop_->spill_file()->HasSpareSpace(before))
    return false;
  output_.Spill(loop_->spill_file());
  SetUnsent(output_.resident_bytes());
  return unsent_ < before;
}

void HttpConnection::EndResponse() {
  SetReading(true);
  body_rule_ = {};
  if (!keep_alive_) {
    if (!has_unread_request_) return Close();
    state_ = State::kLingering;
    tls_.reset();
    ::shutdown(fd_, SHUT_WR);
    return;
  }
  state_ = State::kReceiving;
  catch_up = 0;
  if (input_.empty() && backlog_.empty() && (tls_ == nullptr || !tls_->ended())) return;
  // The socket will not report what has been received already.
  Schedule();
  http_->RunAgain();
}

void HttpConnection::CheckTimeouts() {
  if (!reading_ && (serving() || paused()) && HasLeftDuringOutage(fd_)) return Close();
  if (serving()) {
    exchange_->CheckDeadline();
    return FollowExchange();
  }
  if (paused() || state_ == State::kAdmitting) return;
  if (state_ == State::kReceiving && http_->IsMemoryShort() && !body().empty() && input_.empty() &&
      backlog_.empty() && !HasUnreadInput() &&
      body_.SpillIfPaused(loop_->spill_file(), http_->NowMs())) {
    http_->RemoveBuffered(body_.size() + std::exchange(reserved_bytes_, 0));
  }
  if (state_ == State::kSending && !input_ended_ && !reading_) {
    // The backlog was full. Flush reads on, and shows whether a slow client has made room.
    Flush();
    if (state_ == State::kSending && IsBacklogFull() && !backlog_.empty() &&
        http_->NowMs() - progress_ms_ >= kFullInputTimeoutMs) {
      log::warn(
          "an HTTP client closed: it does not read its response, and pipelined requests exceed {} "
          "MB",
          QueueBytes(kMaxHttpBacklogBytes) >> 20);
      loop_->stats().query_limit_disconnections.Add(1);
      return Close();
    }
  }
  int64_t timeout_ms = kHttpIdleTimeoutMs;
  if (state_ == State::kHandshake || peer_.lacks_certificate) {
    timeout_ms = kHttpHandshakeTimeoutMs;
  }
  if (state_ == State::kLingering && http_->NowMs() - discarded_ms_ >= kHttpLingerMs) {
    timeout_ms = kHttpLingerMs;
  }
  if (http_->NowMs() - progress_ms_ >= timeout_ms) Close();
}

bool HttpConnection::MayYield(int64_t now_ms) const {
  const bool awaits_head = state_ == State::kReceiving && head_ns_ == 0;
  const bool is_idle = awaits_head || state_ == State::kHandshake || state_ == State::kLingering;
  if (!is_idle && state_ != State::kReceiving && state_ != State::kSending) return false;
  return !scheduled_ && now_ms - progress_ms_ >= (is_idle ? kHttpYieldMs : kHttpStallMs);
}

bool HttpConnection::HasUnreadInput() const {
  char byte = 0;
  return reading_ && ::recv(fd_, &byte, 1, MSG_PEEK | MSG_DONTWAIT) > 0;
}

void HttpConnection::Close() {
  if (std::exchange(state_, State::kClosed) == State::kClosed) return;
  SetReading(false);
  SetWriting(false);
  exchange_.reset();
  DropBody();
  SetHeadBytes(0);
  SetUnsent(0);
  loop_->http_backlog_bytes() -= backlog_.bytes();
  backlog_.Clear();
  output_.Clear();
  tls_.reset();
  ::close(fd_);
  http_->OnClosed(id_);
}

void HttpConnection::DropBody() {
  http_->RemoveBuffered(body().size() + std::exchange(reserved_bytes_, 0));
  body_.Consume(body_.size());
}

void HttpConnection::Schedule() {
  if (!std::exchange(scheduled_, true)) http_->Schedule(id_);
}

void HttpConnection::SetUnsent(size_t bytes) {
  loop_->AddUnsent(std::exchange(unsent_, bytes), bytes);
}

void HttpConnection::SetReading(bool on) {
  if (std::exchange(reading_, on) == on) return;
  CHECK_EQ(on ? event_add(&read_event_, nullptr) : event_del(&read_event_), 0);
}

void HttpConnection::SetWriting(bool on) {
  if (std::exchange(writing_, on) == on) return;
  CHECK_EQ(on ? event_add(&write_event_, nullptr) : event_del(&write_event_), 0);
}

}  // namespace metastore::net
