#include "net/http_server.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <functional>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/os/sockets.h"
#include "base/queue_bytes.h"
#include "config/memory_total.h"
#include "machine/feature_spec.h"
#include "net/http_connection.h"
#include "net/http_exchange.h"
#include "net/io_loop.h"
#include "server/dispatch/local_access.h"

namespace metastore::net {

std::unique_ptr<HttpExchange> HttpExtension::NewExchange(IoLoop*, HttpServer*, HttpCaller*) {
  return nullptr;
}

HttpServer::HttpServer(IoLoop* loop, const std::vector<int>& sockets, size_t max_connections,
                       const TlsCredentials* tls)
    : loop_(loop), max_connections_(max_connections), tls_(tls) {
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->make_http != nullptr) extensions_.push_back(spec->make_http(loop, this));
  }
  std::erase(extensions_, nullptr);
  for (int fd : sockets) {
    evconnlistener* listener = evconnlistener_new(
        loop->base(), &OnAccept, this, LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, 0, fd);
    CHECK(listener != nullptr);
    evconnlistener_set_error_cb(listener, &OnAcceptError);
    listeners_.push_back(listener);
  }
}

HttpServer::~HttpServer() {
  Stop();
  for (HttpConnection* connection : AllConnections()) connection->Close();
}

void HttpServer::Stop() {
  stopping_ = true;
  for (evconnlistener* listener : listeners_) evconnlistener_free(listener);
  listeners_.clear();
  constexpr std::string_view kWhy = "this node is shutting down; resume on another node";
  for (const auto& extension : extensions_) extension->EndWatchers(kWhy);
}

void HttpServer::EmptyQueues() {
  for (evconnlistener* listener : listeners_) {
    const int socket = evconnlistener_get_fd(listener);
    while (accepting_) {
      sockaddr_storage from = {};
      auto* const address = reinterpret_cast<sockaddr*>(&from);
      socklen_t size = sizeof from;
      const int fd = os::Accept(socket, address, &size);
      if (fd < 0) break;
      OnAccept(listener, fd, address, static_cast<int>(size), this);
    }
    if (!accepting_ || errno != EAGAIN) DropAcceptQueue(socket);
  }
}

void HttpServer::OnAccept(evconnlistener*, evutil_socket_t fd, sockaddr* address, int size,
                          void* self) {
  auto* http = static_cast<HttpServer*>(self);
  sockaddr_storage from = {};
  std::memcpy(&from, address, static_cast<size_t>(size));
  HttpPeer peer = {.uses_tls = http->tls_ != nullptr, .address = AddressText(from)};
  peer.is_local = server::IsLoopbackClient(peer.address);
  const uint64_t id = http->next_id_++;
  http->connections_[id] = std::make_unique<HttpConnection>(
      http->loop_, http, id, fd,
      peer.uses_tls
          ? http->tls_->AcceptHttpClient(fd, http->loop_->server().settings()->tls_auth_clients)
          : nullptr,
      peer);
  http->loop_->stats().connections_received.Add(1);
  http->FreeConnection();
  http->UpdateAccepting();
}

void HttpServer::ReportWait(const std::string& reason) {
  constexpr int64_t kRepeatMs = 60'000;
  const bool is_new = std::exchange(wait_reason_, reason) != reason;
  if (reason.empty() || (!is_new && NowMs() - wait_reported_ms_ < kRepeatMs)) return;
  wait_reported_ms_ = NowMs();
  log::info("a planned stop of this node has to wait: {}", reason);
}

void HttpServer::OnAcceptError(evconnlistener*, void* self) {
  auto* http = static_cast<HttpServer*>(self);
  log::warn("cannot accept an HTTP client: {}", std::strerror(errno));
  http->loop_->stats().connections_rejected.Add(1);
  http->resting_ = true;
  http->UpdateAccepting();
}

bool HttpServer::IsFull() const {
  // Watchers count towards maxclients instead.
  return connections_.size() >= max_connections_ &&
         connections_.size() - Sum(&HttpExtension::watchers) >= max_connections_;
}

void HttpServer::FreeConnection() {
  if (!IsFull()) return;
  const int64_t now_ms = NowMs();
  std::vector<HttpConnection*> silent = AllConnections();
  std::erase_if(silent, [now_ms](const HttpConnection* one) { return !one->MayYield(now_ms); });
  while (!silent.empty()) {
    const auto oldest = std::ranges::min_element(silent, {}, &HttpConnection::progress_ms);
    if (!(*oldest)->HasUnreadInput()) return (*oldest)->Close();
    silent.erase(oldest);
  }
}

void HttpServer::LimitHeads() {
  while (large_head_bytes_ > QueueBytes(kMaxHttpBacklogBytes) / 4) {
    std::vector<HttpConnection*> waiting = AllConnections();
    std::erase_if(waiting, std::not_fn(&HttpConnection::waits_with_large_head));
    if (waiting.empty()) return;
    const auto rank = [](const HttpConnection* one) {
      return std::tuple(one->has_head(), one->progress_ms(), one->id());
    };
    std::ranges::min(waiting, {}, rank)
        ->Refuse(HttpResponse::Text(503, "too many requests have large headers; retry"));
  }
}

void HttpServer::UpdateAccepting() {
  const bool accept = !resting_ && !IsFull();
  if (std::exchange(accepting_, accept) == accept) return;
  for (evconnlistener* listener : listeners_) {
    if (accept) {
      evconnlistener_enable(listener);
    } else {
      evconnlistener_disable(listener);
    }
  }
}

void HttpServer::AddWatcher(uint64_t id, WatchConnection* connection, WatchRequest request,
                            std::unique_ptr<server::Session> client) {
  const auto serves = [&request](const auto& extension) { return extension->Serves(request); };
  const auto found = std::ranges::find_if(extensions_, serves);
  CHECK(found != extensions_.end());
  (*found)->AddWatcher(id, connection, std::move(request), std::move(client));
}

void HttpServer::OnWatcherDrained(uint64_t id) {
  for (const auto& extension : extensions_) extension->OnWatcherDrained(id);
}

std::unique_ptr<HttpExchange> HttpServer::NewExchange(HttpCaller* caller) {
  for (const auto& extension : extensions_) {
    if (auto exchange = extension->NewExchange(loop_, this, caller)) return exchange;
  }
  return std::make_unique<HttpExchange>(loop_, this, caller);
}

std::unique_ptr<HttpRoute> HttpServer::NewRoute(const HttpTarget& target, HttpExchange* exchange) {
  for (const auto& extension : extensions_) {
    if (auto route = extension->NewRoute(target, exchange)) return route;
  }
  return nullptr;
}

std::optional<BodyRule> HttpServer::RuleOfExtensions(const HttpTarget& target) {
  for (const auto& extension : extensions_) {
    if (auto rule = extension->RuleForBody(target)) return rule;
  }
  return std::nullopt;
}

size_t HttpServer::Sum(size_t (HttpExtension::*count)() const) const {
  size_t sum = 0;
  for (const auto& extension : extensions_) sum += std::invoke(count, extension);
  return sum;
}

void HttpServer::OnClosed(uint64_t connection_id) {
  for (const auto& extension : extensions_) extension->RemoveWatcher(connection_id);
  closed_.push_back(std::move(connections_.at(connection_id)));
  connections_.erase(connection_id);
  UpdateAccepting();
}

void HttpServer::Tick() {
  for (HttpConnection* connection : AllConnections()) connection->CheckTimeouts();
  for (const auto& extension : extensions_) extension->Tick();
  ResumeReading();
  resting_ = false;
  FreeConnection();
  UpdateAccepting();
}

bool HttpServer::HasRunnable() const {
  if (std::ranges::any_of(extensions_, &HttpExtension::HasRunnable)) return true;
  return (!scheduled_.empty() || Sum(&HttpExtension::requests) > 0) &&
         (run_again_ || std::ranges::any_of(gets_, &HttpExchange::waits_for_disk));
}

void HttpServer::Retry() {
  closed_.clear();
  std::erase_if(gets_, std::mem_fn(&HttpExchange::waits_for_disk));
  run_again_ = false;
  for (const uint64_t id : std::exchange(scheduled_, {})) {
    const auto found = connections_.find(id);
    if (found != connections_.end()) found->second->Resume();
  }
  for (const auto& extension : extensions_) extension->Run();
}

void HttpServer::OnReply(server::Session* session) {
  static_cast<HttpCaller*>(session->owner())->OnReply();
  RunAgain();
}

void HttpServer::AnswerChange(uint64_t connection_id, const Status& result) {
  const auto found = connections_.find(connection_id);
  if (found != connections_.end()) found->second->Respond(HttpResponse::OfMembershipChange(result));
}

bool HttpServer::TakeGetSlot(const HttpExchange* exchange) {
  if (gets_.size() >= kMaxHttpGets) return false;
  gets_.push_back(exchange);
  return true;
}

size_t HttpServer::MaxBufferedBytes() const {
  return server::HttpBodyBytes(loop_->dispatcher().settings().client_memory_bytes);
}

void HttpServer::AddBuffered(size_t bytes) {
  if (bytes == 0) return;
  loop_->AddMemory(buffered_bytes_, buffered_bytes_ + bytes);
  loop_->input_turns().http_bytes = buffered_bytes_ += bytes;
}

bool HttpServer::IsMemoryShort() const {
  return buffered_bytes_ > MaxBufferedBytes() || loop_->IsMemoryShort(/*quarters=*/3, 0);
}

bool HttpServer::MayReceive(const HttpConnection& connection) const {
  if (!IsMemoryShort() || !connection.has_body()) return true;
  // The node has memory for one request of the largest size, not for one on each port.
  const uint64_t of_resp = loop_->input_turns().exempt_bytes;
  return LargestBody() == &connection &&
         (of_resp == 0 || connection.body().size() <= MaxBufferedBytes() ||
          of_resp + buffered_bytes_ <= loop_->server().replica().intake().max_request_bytes);
}

// Half of what is left, so that slow clients leave memory for smaller bodies.
size_t HttpServer::ReservableBytes() const {
  const size_t limit = 2 * MaxBufferedBytes() + LargestBody()->body().size();
  return (limit - std::min(limit, buffered_bytes_)) / 2;
}

HttpConnection* HttpServer::LargestBody() const {
  HttpConnection* largest = nullptr;
  for (const auto& [id, connection] : connections_) {
    if (largest == nullptr || connection->body().size() > largest->body().size()) {
      largest = connection.get();
    }
  }
  return largest;
}

void HttpServer::ResumeReading() {
  bool others_wait = false;
  size_t reservable = connections_.empty() ? 0 : ReservableBytes();
  for (const auto& [id, connection] : connections_) {
    if (!IsMemoryShort()) connection->Unpause();
    if (connection->paused() && connection->ReserveBody(reservable)) {
      connection->Unpause();
      reservable = ReservableBytes();
    }
    others_wait = others_wait || connection->paused();
  }
  if (!others_wait) return;
  // One connection always continues, or none could finish and free memory for the others.
  HttpConnection* largest = LargestBody();
  largest->Unpause();
  if (largest->serving() || NowMs() - largest->progress_ms() < kHttpStallMs) return;
  log::warn(
      "an HTTP client closed: its body stalled after {} bytes for {} s while other requests waited",
      largest->body().size(), kHttpStallMs / 1000);
  largest->Close();
}

bool HttpServer::Spill() {
  return std::ranges::count_if(AllConnections(), &HttpConnection::Spill) > 0;
}

size_t HttpServer::MostUnsent() const {
  size_t most = 0;
  for (const auto& [id, connection] : connections_) most = std::max(most, connection->unsent());
  return most;
}

bool HttpServer::CloseWorstReader(size_t bytes) {
  HttpConnection* worst = nullptr;
  for (const auto& [id, connection] : connections_) {
    if (connection->unsent() <= bytes) continue;
    worst = connection.get();
    bytes = worst->unsent();
  }
  if (worst == nullptr) return false;
  log::warn(
      "an HTTP client closed: unread replies exceed twice output-memory and it holds the most, {} "
      "bytes",
      bytes);
  loop_->stats().output_limit_disconnections.Add(1);
  worst->Close();
  return true;
}

std::vector<const server::Session*> HttpServer::Sessions() const {
  std::vector<const server::Session*> sessions;
  for (const auto& [id, connection] : connections_) {
    if (connection->session() != nullptr) sessions.push_back(connection->session());
  }
  return sessions;
}

size_t HttpServer::requests() const {
  return Sum(&HttpExtension::requests) +
         static_cast<size_t>(
             std::count_if(connections_.begin(), connections_.end(),
                           [](const auto& one) { return one.second->owes_response(); }));
}

std::vector<HttpConnection*> HttpServer::AllConnections() const {
  std::vector<HttpConnection*> all;
  all.reserve(connections_.size());
  for (const auto& [id, connection] : connections_) all.push_back(connection.get());
  return all;
}

int64_t HttpServer::NowMs() const { return loop_->server().clock().BootNs() / 1'000'000; }

}  // namespace metastore::net
