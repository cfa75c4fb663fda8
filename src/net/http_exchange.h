// HttpExchange: turns one complete HTTP request into its response. It runs ordinary commands, one
// at a time, on a session of its own, so HTTP has the ACLs and guarantees of RESP.
//
// A write that depends on an entity tag is WATCH, GET, MULTI, the write and EXEC. It is atomic, and
// the log holds nothing that an older member could not apply. Loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "net/http_access.h"
#include "net/http_caller.h"
#include "net/http_extension.h"
#include "net/http_key.h"
#include "net/http_keys_api.h"
#include "net/http_parser.h"
#include "net/http_response.h"
#include "net/keys/listing.h"
#include "net/keys/query.h"
#include "server/offload/disk_task.h"
#include "server/session/session.h"

namespace metastore::net {

class HttpServer;
class IoLoop;

// How often a condition may hold and the key still change before the write.
inline constexpr int kMaxConditionalAttempts = 32;
inline constexpr size_t kMaxIdempotencyKeyBytes = 256;

class HttpExchange {
 public:
  HttpExchange(IoLoop* loop, HttpServer* http, HttpCaller* caller);
  virtual ~HttpExchange();
  HttpExchange(const HttpExchange&) = delete;
  HttpExchange& operator=(const HttpExchange&) = delete;

  // Routes the request and offers its next command. Call it in every event-loop iteration while
  // needs_advance().
  void Advance();
  bool needs_advance() const {
    if (step_ == Step::kInRoute) return route_->needs_advance();
    return step_ == Step::kRoute || !command_.empty() || after_read_ != nullptr ||
           after_call_ != nullptr;
  }
  bool waits_for_disk() const {
    return disk_read_.running() || (session_ != nullptr && session_->in_flight.job != nullptr);
  }
  // The session's output may have grown.
  void OnReply();
  void OnInput() {
    if (step_ == Step::kInRoute && !response_) route_->OnInput();
  }
  void CheckDeadline();
  // Set when the exchange is over.
  std::optional<HttpResponse>& response() { return response_; }
  const server::Session* session() const { return session_.get(); }
  // Applies if the response is an event stream.
  const WatchRequest& watch() const { return watch_; }

  // The rest is for an HttpRoute.
  const HttpCaller& caller() const { return *caller_; }
  std::string_view token() const { return token_; }
  server::Session& OpenSession();
  void CloseSession();
  void AuditDenial(std::string_view command);
  void Finish(HttpResponse response) { response_ = std::move(response); }
  void Finish(int status, std::string_view line = "") { Finish(HttpResponse::Text(status, line)); }
  // An HttpExtension overrides these three for keys in other groups.
  virtual bool HasSlot(int /*slot*/) { return true; }
  // Hands the whole request over. Nothing has run here.
  virtual void LeaveShard(int slot);
  // Sends a request to the slot's shard in the client's name. `done` may outlive the exchange.
  virtual void Forward(int slot, const HttpRequest& request, std::string_view body,
                       std::function<void(HttpResponse)> done);

 protected:
  enum class Step : uint8_t {
    kRoute,
    kProbe,
    kChangeMembership,
    kList,
    kDeletePrefix,
    kOpenWatch,
    kWatch,
    kGet,
    kMulti,
    kQueueToken,
    kQueue,
    kExec,
    kWrite,
    kAwaitExtension,
    kInRoute,
  };

  void Route();
  server::MaxStaleness RequestedStaleness(const HttpTarget& target) const;
  void RouteStatus(std::string_view route);
  void RouteMember(std::string_view id);
  void RouteKeysApi(std::string_view path, std::string_view query);
  void RouteWatch();
  void EnterRoute();
  void RouteKey(std::string_view path);
  void DeletePrefix();
  // False: the response is a 400.
  bool TakeToken();
  void BeginWrite();

  void Run(Step step, std::initializer_list<std::string_view> command);
  void RunWrite(Step step, std::string_view condition = "");
  void Offer();
  void Handle(std::string reply);
  // For a response that follows a complete read.
  std::unique_ptr<engine::View> NewView();
  // Passes the result of `read` to `then`. If `read` would wait for the disk, it starts again on a
  // disk reader, so it must own what it uses, and Advance calls `then` later.
  template <class Read, class Then>
  void ReadState(Read read, Then then, bool is_large = false);
  template <class Read>
  void FinishWithState(Read read);
  void StartDiskRead(std::function<void()> read, bool is_large);
  void AddStalenessHeader(HttpResponse* response) const;
  void List();
  void OnListed(KeyPage page);
  void AdmitWatcher(HttpResponse head);
  void OnValueWithHeaders(std::string reply);
  void OnValue(std::string reply, bool is_document = false);
  void OnExecuted(std::string_view reply);
  void OnWritten(std::string_view reply);
  void FinishWithError(std::string_view reply);

  // An HttpExtension overrides these for keys in other groups.
  virtual HttpAccess Access() const;
  virtual void BeginList();
  virtual void FinishWatch();
  // For a response about one slot, or about all.
  virtual EventIdFormat EventIdsOf(std::optional<int> slot) const;

  // False: the response is a 403.
  bool Require(std::initializer_list<std::string_view> command);
  void FinishProbe(bool read_succeeded);
  int db() const { return query_ ? query_->db : 0; }
  bool is_put() const { return request_.method == "PUT"; }
  bool puts_document() const { return query_ && query_->is_document; }
  std::string_view WriteCommand() const;

  IoLoop* const loop_;
  HttpServer* const http_;
  HttpCaller* const caller_;
  const HttpRequest& request_;
  HttpAccess access_;
  bool users_were_known_ = false;  // when access_ was decided
  server::MaxStaleness max_staleness_ = server::kLinearizable;
  std::optional<int64_t> staleness_ms_;  // of the last NewView of a local read
  std::string key_;
  std::optional<KeysQuery> query_;  // only under /-/keys
  std::string ttl_ms_;
  std::string tag_of_dropped_body_;  // empty while the caller has the body
  std::string_view token_;           // the Idempotency-Key
  KeyStamp stamp_before_get_;
  WatchRequest watch_;
  std::optional<HttpResponse> failed_condition_;  // unless the token has been used
  Step step_ = Step::kRoute;
  std::vector<std::string_view> command_;  // until the Dispatcher has taken it
  std::unique_ptr<server::Session> session_;
  bool holds_get_slot_ = false;
  int attempts_ = 0;
  int64_t deadline_ms_ = INT64_MAX;  // of a read; a write is never abandoned
  server::DiskTask disk_read_;
  std::function<void()> after_read_;
  std::shared_ptr<std::function<void()>> after_call_;  // empty until the extension has its answer
  std::optional<HttpResponse> response_;
  std::unique_ptr<HttpRoute> route_;
};

template <class Read, class Then>
void HttpExchange::ReadState(Read read, Then then, bool is_large) {
  using Value = decltype(read());
  if (Value value{}; server::FromMemory([&] { value = read(); })) return then(std::move(value));
  const auto value = std::make_shared<Value>();
  after_read_ = [value, then = std::move(then)]() mutable { then(std::move(*value)); };
  StartDiskRead([value, read = std::move(read)] { *value = read(); }, is_large);
}

}  // namespace metastore::net
