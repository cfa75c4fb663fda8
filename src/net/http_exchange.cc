#include "net/http_exchange.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/algorithms/crc16.h"
#include "base/check.h"
#include "base/os/sockets.h"
#include "config/config.h"
#include "machine/membership_change.h"
#include "net/http_conditions.h"
#include "net/http_health.h"
#include "net/http_key.h"
#include "net/http_status.h"
#include "net/io_loop.h"
#include "replica/catch_up.h"
#include "replica/may_stop.h"
#include "replica/patience.h"
#include "resp/refusal.h"
#include "resp/value.h"
#include "server/dispatch/local_reads.h"
#include "server/report/overview.h"
#include "server/report/probe_alarms.h"

namespace metastore::net {
namespace {

constexpr std::string_view kNullReply = "$-1\r\n";
constexpr std::string_view kZeroReply = ":0\r\n";
constexpr std::string_view kMoved = "-MOVED ";
constexpr std::string_view kWrongType = "-WRONGTYPE";
constexpr std::string_view kConditionFailed = "the key does not satisfy If-Match or If-None-Match";

// For other clients than browsers, "/" is an empty key and an error.
bool AsksForStatusPage(const HttpRequest& request, const HttpTarget& target) {
  const bool is_browser = request.accept && request.accept->find("text/html") != std::string::npos;
  return request.is_read() && ((target.path == "/" && is_browser) || target.route() == "/-/" ||
                               target.route() == "/-/status/");
}

std::string_view WithoutQuotes(std::string_view text) {
  const bool quoted = text.size() >= 2 && text.starts_with('"') && text.ends_with('"');
  return quoted ? text.substr(1, text.size() - 2) : text;
}

}  // namespace

HttpExchange::HttpExchange(IoLoop* loop, HttpServer* http, HttpCaller* caller)
    : loop_(loop), http_(http), caller_(caller), request_(caller->request()) {}

HttpExchange::~HttpExchange() { CloseSession(); }

void HttpExchange::StartDiskRead(std::function<void()> read, bool is_large) {
  using enum server::DiskTask::Pool;
  disk_read_.Start(loop_->dispatcher().disk_threads(), std::move(read),
                   is_large ? kLargeReads : kReads);
}

template <class Read>
void HttpExchange::FinishWithState(Read read) {
  ReadState(std::move(read), [this](HttpResponse response) { Finish(std::move(response)); });
}

void HttpExchange::Advance() {
  if (after_read_ != nullptr) {
    if (!disk_read_.running()) std::exchange(after_read_, nullptr)();
  } else if (after_call_ != nullptr) {
    if (*after_call_ != nullptr) (*std::exchange(after_call_, nullptr))();
  } else if (step_ == Step::kRoute) {
    Route();
  }
  if (step_ == Step::kInRoute && !response_) route_->Advance();
  if (!command_.empty()) Offer();
}

void HttpExchange::Route() {
  const HttpTarget target = RoutedTarget(request_.method, request_.target);
  const std::string_view route = target.route();
  if (http_->stopping() && route != kLiveRoute) {
    constexpr resp::Refusal kStop = {resp::Cause::kClusterDown, "shutting down", "nothing was run"};
    return Finish(503, target.is_commands() ? kStop.Line() : std::string(kStop.reason));
  }
  if (AsksForStatusPage(request_, target)) return Finish(RedirectToStatusPage());
  server::Dispatcher& dispatcher = loop_->dispatcher();
  const bool needs_users = !target.is_status() && !caller_->peer().lacks_certificate;
  max_staleness_ = RequestedStaleness(target);
  if (needs_users && dispatcher.AwaitsUsers() &&
      !server::MayUseStoredUsers(loop_->server(), max_staleness_)) {
    return;
  }
  if (dispatcher.IsCatchingUp(caller_->catch_up)) return;
  // The users may have changed since the head was checked.
  users_were_known_ = dispatcher.KnowsUsers();
  access_ = Access();
  if (access_.login_failed()) {
    if (dispatcher.AwaitsCatchUp(&caller_->catch_up)) return;
    access_ = Access();
  }
  if (access_.refusal) {
    AuditRefusal(loop_->server(), caller_->peer(), access_);
    return Finish(*access_.refusal);
  }
  if (target.is_status()) return RouteStatus(route);
  if (!request_.is_read() && caller_->absences < dispatcher.batches().absences()) {
    return Finish(HttpResponse::Of(resp::kWasAway));
  }
  if (route.starts_with(kMembersPrefix)) return RouteMember(route.substr(kMembersPrefix.size()));
  if (target.is_keys_api()) return RouteKeysApi(route.substr(kKeysRoute.size()), target.query());
  if (route == kOpenApiRoute) {
    return Finish(request_.is_read() ? OpenApiResponse()
                                     : HttpResponse::MethodNotAllowed("GET, HEAD"));
  }
  if (route.starts_with("/-/")) {
    route_ = http_->NewRoute(target, this);
    return route_ != nullptr ? EnterRoute() : Finish(404);
  }
  RouteKey(target.path);
}

// Probes, watches and the reads that decide a write are always linearizable.
server::MaxStaleness HttpExchange::RequestedStaleness(const HttpTarget& target) const {
  if (!request_.is_read() || target.is_status()) return server::kLinearizable;
  if (const Forwarding* forwarding = caller_->forwarding()) return forwarding->max_staleness;
  const server::MaxStaleness by_default = loop_->dispatcher().settings().max_staleness;
  if (!target.is_keys_api()) return by_default;
  const bool wants_events = request_.accept && request_.accept->starts_with(kEventStreamType);
  const bool has_key = target.route().size() > kKeysRoute.size() + 1;
  const Result<KeysQuery> query =
      KeysQuery::Parse(request_.method, has_key, wants_events, target.query());
  if (!query.ok() || query->watch) return server::kLinearizable;
  return query->max_staleness.value_or(by_default);
}

void HttpExchange::RouteStatus(std::string_view route) {
  // HAProxy checks with OPTIONS unless it is told otherwise, and needs the verdict of a GET.
  const bool is_check = route == kHealthRoute || SplitTarget(route).is_probe();
  if (!request_.is_read() && !(is_check && request_.method == "OPTIONS")) {
    return Finish(HttpResponse::MethodNotAllowed(is_check ? "GET, HEAD, OPTIONS" : "GET, HEAD"));
  }
  if (route == kLiveRoute) return Finish(200, "live");
  if (route == kMayStopRoute) {
    const std::string reason = replica::ReasonToWait(loop_->server().replica().Info());
    http_->ReportWait(reason);
    if (reason.empty()) return Finish(200, "may stop");
    return Finish(503, "wait: another member is down or catching up: " + reason);
  }
  if (route.starts_with(kStatusRoute)) {
    // The page also serves users who may only read keys.
    if (std::optional<HttpResponse> file = PageFile(route)) return Finish(std::move(*file));
    if (!Require({"info"})) return;
    return FinishWithState(
        [server = &loop_->server(), user = access_.user, page = std::string(route)] {
          return StatusResponse(*server, *user, page);
        });
  }
  if (route == kMetricsRoute) {
    if (!Require({"info"})) return;
    return FinishWithState([server = &loop_->server()] {
      HttpResponse response;
      response.content_type = "text/plain; version=0.0.4";
      response.body = server::MetricsText(*server);
      return response;
    });
  }
  const replica::ReplicaInfo info = server::InfoForProbes(loop_->server());
  if (info.leader == 0 || FailsProbes(info) || (route == kLeaderRoute && info.leader != info.id)) {
    return FinishProbe(false);
  }
  deadline_ms_ = http_->NowMs() + replica::PatienceMs(loop_->server().replica(), kHealthTimeoutMs);
  // WATCH looks a key up as any read does, but counts no miss and sends no notification.
  Run(Step::kProbe, {"WATCH", kHealthRoute});
}

void HttpExchange::RouteKeysApi(std::string_view path, std::string_view query) {
  const bool has_key = path.size() > 1;
  if (!has_key && !request_.is_read() && request_.method != "DELETE") {
    return Finish(HttpResponse::MethodNotAllowed("GET, HEAD, DELETE"));
  }
  const bool wants_events = request_.accept && request_.accept->starts_with(kEventStreamType);
  Result<KeysQuery> parsed = KeysQuery::Parse(request_.method, has_key, wants_events, query);
  if (!parsed.ok()) return Finish(400, parsed.status().message());
  query_ = std::move(*parsed);
  if (db() != 0 && loop_->dispatcher().settings().cluster_enabled) {
    return Finish(400, "with cluster-enabled there is only database 0");
  }
  if (query_->ttl_ms != 0) ttl_ms_ = std::to_string(query_->ttl_ms);
  if (has_key) return RouteKey(path);
  if (!request_.is_read()) return DeletePrefix();
  if (query_->watch) return RouteWatch();
  if (!query_->key && !Require({"scan", "0"})) return;
  BeginList();
}

void HttpExchange::EnterRoute() {
  if (!users_were_known_) {
    return Finish(
        HttpResponse::Of(replica::WithActualCause(resp::kUsersUnknown, loop_->server().replica())));
  }
  if (TakeToken()) step_ = Step::kInRoute;
}

void HttpExchange::DeletePrefix() {
  if (query_->prefix.empty())
    return Finish(400, "DELETE needs a key, or a prefix that is not empty");
  if (request_.is_conditional()) {
    return Finish(400, "If-Match and If-None-Match apply only to single keys");
  }
  if (!TakeToken()) return;
  Run(Step::kDeletePrefix, {"DELPREFIX", query_->prefix});
  if (!token_.empty()) command_.insert(command_.begin(), {"ONCE", token_});
}

bool HttpExchange::TakeToken() {
  if (!request_.idempotency_key) return true;
  token_ = WithoutQuotes(*request_.idempotency_key);
  if (!token_.empty() && token_.size() <= kMaxIdempotencyKeyBytes) return true;
  Finish(400, fmt::format("Idempotency-Key must have 1 to {} bytes", kMaxIdempotencyKeyBytes));
  return false;
}

HttpAccess HttpExchange::Access() const {
  return CheckAccess(loop_->server(), caller_->peer(), request_);
}

void HttpExchange::LeaveShard(int slot) {
  CloseSession();
  HttpExchange::Forward(slot, request_, "", [this](auto response) { Finish(std::move(response)); });
}

void HttpExchange::Forward(int /*slot*/, const HttpRequest& /*request*/, std::string_view /*body*/,
                           std::function<void(HttpResponse)> done) {  // NOLINT: overrides move it
  done(HttpResponse::Text(503, "this node does not know the key's shard yet; retry"));
}

EventIdFormat HttpExchange::EventIdsOf(std::optional<int> /*slot*/) const {
  return &types::StreamId::ToString;
}

void HttpExchange::BeginList() {
  // A View that is taken after any complete read is linearizable too.
  Run(Step::kList, {"WATCH", kKeysRoute});
}

void HttpExchange::RouteWatch() {
  watch_.is_prefix = key_.empty();
  watch_.key = watch_.is_prefix ? query_->prefix : key_;
  // A browser reconnects to the same URL, so the header overrides the parameter.
  if (request_.last_event_id && !request_.last_event_id->empty()) {
    const Status parsed = query_->SetAfter(*request_.last_event_id);
    if (!parsed.ok()) return Finish(400, parsed.message());
  }
  response_ = CheckWatchPermission(*access_.user, watch_);
  if (!response_) return Run(Step::kOpenWatch, {"WATCH", kKeysRoute});
  loop_->server().audit().Denied({access_.user->name(), caller_->peer().address}, "watch of",
                                 watch_.key);
}

void HttpExchange::RouteKey(std::string_view path) {
  const bool valid = KeyOfTarget(path, &key_);
  if (!request_.is_read() && !is_put() && request_.method != "DELETE") {
    uint64_t member = 0;
    return Finish(HttpResponse::MethodNotAllowed(
        "GET, HEAD, PUT, DELETE", ParseMemberId(key_, &member)
                                      ? "this path is a key; members change under /-/members/ID"
                                      : ""));
  }
  if (!valid) return Finish(400, "malformed percent-encoding or path");
  if (key_.empty()) {
    return Finish(
        400,
        "the key is empty; use /KEY for a key, or /-/status.txt for this metaStore node's status");
  }
  if (is_put() && request_.content_range) {
    return Finish(400, "PUT does not support Content-Range; send the whole value");
  }
  if (!request_.is_read() && !HasValidConditions(request_)) {
    return Finish(400, "If-Match and If-None-Match take * or entity tags in double quotes");
  }
  if (query_ && query_->watch) return RouteWatch();
  if (!HasSlot(KeySlot(key_))) return LeaveShard(KeySlot(key_));
  if (request_.is_read()) {
    if (query_) {
      // Without a stamp, the value is read again together with the headers.
      server::FromMemory([&] {
        stamp_before_get_ = KeyStamp::Of(*loop_->server().replica().NewView(), db(), key_);
      });
    }
    return Run(Step::kGet, {"GET", key_});
  }
  if (TakeToken()) BeginWrite();
}

void HttpExchange::RouteMember(std::string_view id) {
  uint64_t member = 0;
  if (!ParseMemberId(id, &member)) return Finish(400, "a member id must be a number");
  const bool adds = request_.method == "POST";
  if (!adds && request_.method != "DELETE") {
    return Finish(HttpResponse::MethodNotAllowed("POST, DELETE"));
  }
  if (!users_were_known_) {
    return Finish(503,
                  replica::WithActualCause(resp::kUsersUnknown, loop_->server().replica()).Line());
  }
  if (!Require({"raft", adds ? "add" : "remove", std::to_string(member)})) return;
  if (request_.is_conditional())
    return Finish(400, "If-Match and If-None-Match apply only to keys");
  if (request_.idempotency_key) return Finish(400, "Idempotency-Key applies only to keys");
  replica::MembershipChange change;
  if (adds) {
    const std::string_view url = caller_->body();
    change.add.push_back(
        {member, std::string(url.substr(0, url.find_last_not_of("\r\n") + 1)), false});
  } else {
    change.remove.push_back(member);
  }
  loop_->server().audit().Write(
      "HTTP member", {access_.user->name(), caller_->peer().address},
      fmt::format("asked over HTTP to {} node {}", adds ? "add" : "remove", member));
  step_ = Step::kChangeMembership;
  auto answer = [loop = loop_, id = caller_->id()](const replica::ChangeResult& result) {
    loop->Post([loop, id, status = result.status] {
      if (loop->http() != nullptr) loop->http()->AnswerChange(id, status);
    });
  };
  loop_->server().replica().ChangeMembership(std::move(change), std::move(answer));
}

// A condition on existence alone fits into one command.
void HttpExchange::BeginWrite() {
  const bool if_exists = request_.if_match == "*" && !request_.if_none_match;
  const bool if_absent = request_.if_none_match == "*" && !request_.if_match;
  if (is_put() && (if_exists || if_absent)) {
    RunWrite(Step::kWrite, if_exists ? "XX" : "NX");
  } else if (if_exists || !request_.is_conditional()) {
    RunWrite(Step::kWrite);
  } else {
    Run(Step::kWatch, {"WATCH", key_});
  }
}

void HttpExchange::Run(Step step, std::initializer_list<std::string_view> command) {
  step_ = step;
  command_ = command;
}

std::string_view HttpExchange::WriteCommand() const {
  if (!is_put()) return "DEL";
  return puts_document() ? "JSON.REPLACE" : "SET";
}

void HttpExchange::RunWrite(Step step, std::string_view condition) {
  Run(step, {WriteCommand(), key_});
  if (is_put()) command_.push_back(caller_->body());
  if (!condition.empty()) command_.push_back(condition);
  if (!ttl_ms_.empty()) command_.insert(command_.end(), {"PX", ttl_ms_});
  if (!token_.empty() && step == Step::kWrite) command_.insert(command_.begin(), {"ONCE", token_});
}

void HttpExchange::Offer() {
  const bool may_read = users_were_known_ || max_staleness_ == server::kAnyStaleness;
  if ((step_ == Step::kGet || step_ == Step::kList) && may_read && !holds_get_slot_) {
    holds_get_slot_ = http_->TakeGetSlot(this);
    if (!holds_get_slot_) {
      if (deadline_ms_ != INT64_MAX) return;
      deadline_ms_ = http_->NowMs() + loop_->server().PatienceMs();
      return;
    }
  }
  if (session_ == nullptr) OpenSession();
  server::Dispatcher& dispatcher = loop_->dispatcher();
  if (dispatcher.MayServe(session_.get()) && dispatcher.Dispatch(session_.get(), command_)) {
    session_->account.work->bytes_in.Add(server::ArgumentBytes(command_));
    command_.clear();
    // The write makes further copies of a large value, which need this memory.
    if (step_ == Step::kWrite && is_put() && http_->IsMemoryShort() && !http_->IsSplit()) {
      tag_of_dropped_body_ = EntityTagOf(caller_->body());
      caller_->DropBody();
    }
  } else if (!users_were_known_ && step_ != Step::kProbe) {
    // The credentials must be checked again when the users are known.
    CloseSession();
    command_.clear();
    step_ = Step::kRoute;
  }
}

server::Session& HttpExchange::OpenSession() {
  session_ = std::make_unique<server::Session>(
      loop_->server().clients().NextId(), server::SessionKind::kHttp, loop_->dispatcher().now_ms());
  session_->set_owner(caller_);
  session_->login.user = access_.user;
  session_->db = db();
  session_->pipeline.OnPresent(caller_->absences);
  session_->identity.fd = caller_->fd();
  session_->identity.has_hung_up = &os::HasHungUp;
  session_->identity.peer_address = caller_->peer().address;
  session_->max_staleness = max_staleness_;
  if (users_were_known_ || step_ == Step::kProbe) return *session_;
  session_->login.came_early = access_.is_anonymous;
  session_->login.logged_in_early = !access_.is_anonymous;
  return *session_;
}

void HttpExchange::CloseSession() {
  if (std::exchange(holds_get_slot_, false)) http_->ReleaseGetSlot(this);
  if (session_ != nullptr) loop_->dispatcher().Close(std::move(session_));
}

void HttpExchange::CheckDeadline() {
  if (step_ == Step::kInRoute && !response_) route_->Tick();
  if (http_->NowMs() < deadline_ms_) return;
  if (step_ == Step::kProbe) return FinishProbe(false);
  if (http_->NowMs() < http_->get_served_ms() + loop_->server().PatienceMs()) return;
  Finish(
      HttpResponse::Of(replica::WithActualCause(resp::kWriteTimedOut, loop_->server().replica())));
}

void HttpExchange::OnReply() {
  if (step_ == Step::kInRoute) return Advance();
  if (session_->replies.has_slots() || session_->replies.output().empty()) return;
  deadline_ms_ = INT64_MAX;
  session_->account.work->bytes_out.Add(session_->replies.output().bytes());
  Handle(session_->replies.output().TakeAll());
  // A read on another thread may bring a large value too.
  if (after_read_ == nullptr && std::exchange(holds_get_slot_, false)) http_->ReleaseGetSlot(this);
}

void HttpExchange::Handle(std::string reply) {
  if (reply.starts_with(kMoved) && !tag_of_dropped_body_.empty()) {
    return Finish(503, "the key has moved to another shard; nothing was written, retry");
  }
  if (reply.starts_with(kMoved)) return LeaveShard(KeySlot(key_));
  const bool failed = reply.starts_with('-');
  if (step_ == Step::kProbe) return FinishProbe(!failed);
  if (holds_get_slot_ && !failed) http_->OnGetServed();
  // A key of another type may be a document. Otherwise it exists for PUT and DELETE, without a tag.
  const bool has_other_type = step_ == Step::kGet && reply.starts_with(kWrongType);
  if (has_other_type && query_) return OnValueWithHeaders(std::move(reply));
  if (failed && (!has_other_type || request_.is_read())) return FinishWithError(reply);
  switch (step_) {
    case Step::kList:
      return List();
    case Step::kDeletePrefix:
      return Finish(HttpResponse::Json("{\"deleted\":" + reply.substr(1, reply.size() - 3) + "}"));
    case Step::kOpenWatch:
      return FinishWatch();
    case Step::kWatch:
      return Run(Step::kGet, {"GET", key_});
    case Step::kGet:
      if (query_ && request_.is_read()) return OnValueWithHeaders(std::move(reply));
      return OnValue(std::move(reply));
    case Step::kMulti:
      return token_.empty() ? RunWrite(Step::kQueue) : Run(Step::kQueueToken, {"ONCE", token_});
    case Step::kQueueToken:
      return RunWrite(Step::kQueue);
    case Step::kQueue:
      return Run(Step::kExec, {"EXEC"});
    case Step::kExec:
      return OnExecuted(reply);
    default:
      CHECK(step_ == Step::kWrite);
      return OnWritten(reply);
  }
}

std::unique_ptr<engine::View> HttpExchange::NewView() {
  if (max_staleness_ == server::kLinearizable) return loop_->server().replica().NewView();
  staleness_ms_ = server::StalenessMs(loop_->server());
  // The read that came before has satisfied the bound, if need be by asking the cluster.
  if (max_staleness_ != server::kAnyStaleness) {
    staleness_ms_ = std::min<int64_t>(staleness_ms_.value_or(INT64_MAX), max_staleness_);
  }
  return loop_->server().NewLocalView();
}

void HttpExchange::AddStalenessHeader(HttpResponse* response) const {
  if (max_staleness_ == server::kLinearizable) return;
  response->AddHeader("MetaStore-Staleness-Ms",
                      staleness_ms_ ? std::to_string(*staleness_ms_) : "unknown");
}

void HttpExchange::List() {
  const std::shared_ptr<engine::View> view = NewView();
  ReadState(
      [view, user = access_.user, query = *query_, ids = EventIdsOf(SlotOfPrefix(query_->prefix))] {
        return ListKeys(*view, *user, query, ids);
      },
      [this](KeyPage page) { OnListed(std::move(page)); });
}

void HttpExchange::OnListed(KeyPage page) {
  if (page.is_elsewhere) return LeaveShard(FirstListedSlot(*query_));
  if (!page.overdue_key || ++attempts_ > 1) {
    if (!page.denied_command.empty()) {
      AuditDenial(page.denied_command);
      return Finish(403, fmt::format("this user may not run '{}' on this key in database {}",
                                     page.denied_command, db()));
    }
    HttpResponse response = page.json.empty() ? HttpResponse::Text(404, "no such key")
                                              : HttpResponse::Json(std::move(page.json));
    AddStalenessHeader(&response);
    return Finish(std::move(response));
  }
  // Reading that key puts the current time into the log.
  key_ = std::move(*page.overdue_key);
  Run(Step::kList, {"WATCH", key_});
}

void HttpExchange::FinishWatch() {
  const std::shared_ptr<engine::View> view = NewView();
  if (!query_->position.empty())
    return Finish(400, "this event ID belongs to a cluster with shards");
  struct Opened {
    WatchRequest watch;
    HttpResponse response;
  };
  auto open = [view, after = query_->after, watch = watch_] {
    Opened opened{watch, {}};
    opened.response = EventSource::Get().open(*view, after, &opened.watch);
    return opened;
  };
  ReadState(std::move(open), [this](Opened opened) {
    watch_ = std::move(opened.watch);
    AdmitWatcher(std::move(opened.response));
  });
}

void HttpExchange::AdmitWatcher(HttpResponse head) {
  if (http_->stopping()) return Finish(503, "shutting down");
  if (std::cmp_greater_equal(loop_->server().clients().count(),
                             loop_->dispatcher().settings().maxclients)) {
    loop_->stats().connections_rejected.Add(1);
    return Finish(503,
                  "clients and watchers have reached maxclients; raise it or use another node");
  }
  Finish(std::move(head));
}

void HttpExchange::OnValueWithHeaders(std::string reply) {
  struct Found {
    std::optional<std::string> newer_reply;
    bool is_document = false;
    bool is_elsewhere = false;
    HttpResponse with_headers;
  };
  const std::shared_ptr<engine::View> view = NewView();
  // A large value is read again rather than kept while its headers wait for the disk.
  const bool is_large = reply.size() > server::kShortReplyBytes;
  bool is_current = !is_large;
  if (is_large)
    server::FromMemory([&] { is_current = stamp_before_get_ == KeyStamp::Of(*view, db(), key_); });
  if (!is_current) std::string().swap(reply);
  auto find = [view, db = db(), key = key_, ids = EventIdsOf(KeySlot(key_)),
               before = reply.starts_with('$') ? stamp_before_get_ : KeyStamp()] {
    Found found;
    const engine::SlotStates* const states = engine::SlotStatesOf(*view);
    found.is_elsewhere = states != nullptr && !IsReadable(states->OfKey(key));
    if (found.is_elsewhere) return found;
    if (before.version == 0 || before != KeyStamp::Of(*view, db, key)) {
      found.newer_reply = DocumentReplyOn(*view, db, key);
      found.is_document = found.newer_reply.has_value();
      if (!found.is_document) found.newer_reply = GetReplyOn(*view, db, key);
    }
    AddKeyHeaders(*view, db, key, ids, &found.with_headers);
    return found;
  };
  auto respond = [this, reply = std::move(reply)](Found found) mutable {
    if (found.is_elsewhere) return LeaveShard(KeySlot(key_));
    if (found.is_document && !Require({"json.get", key_})) return;
    if (found.newer_reply) reply = std::move(*found.newer_reply);
    if (!request_.is_read()) return OnValue(std::move(reply));
    if (reply.starts_with('-')) return FinishWithError(reply);
    OnValue(std::move(reply), found.is_document);
    response_->headers += found.with_headers.headers;
    AddStalenessHeader(&*response_);
  };
  ReadState(std::move(find), std::move(respond), is_large);
}

void HttpExchange::OnValue(std::string reply, bool is_document) {
  const bool exists = reply != kNullReply;
  const size_t offset = reply.find('\n') + 1;
  std::string tag;
  if (exists && reply.starts_with('$')) {
    reply.resize(reply.size() - 2);
    tag = EntityTagOf(std::string_view(reply).substr(offset));
  }
  const int failure = FailedConditionStatus(request_, exists, tag);
  if (!request_.is_read()) {
    if (failure == 0) return Run(Step::kMulti, {"MULTI"});
    if (!(is_put() ? Require({WriteCommand(), key_, ""}) : Require({"del", key_}))) return;
  } else if (!exists) {
    return Finish(404, query_ ? "no such key" : "");
  }
  HttpResponse response;
  if (failure == 0) {
    response.content_type = is_document ? "application/json" : "application/octet-stream";
    response.body = std::move(reply);
    response.body_offset = offset;
  } else {
    response = HttpResponse::Text(failure, failure == 304 ? "" : kConditionFailed);
  }
  if (!tag.empty()) response.AddHeader("ETag", tag);
  if (token_.empty()) {
    if (!request_.is_read() && exists && request_.if_match) {
      loop_->dispatcher().ReportLostRace(*session_);
    }
    return Finish(std::move(response));
  }
  // The first attempt of this request may be what changed the key. EXEC looks the token up before
  // it checks the watch, so it returns either that attempt's reply or null, and writes nothing.
  failed_condition_ = std::move(response);
  session_->transaction->FailWatches();
  Run(Step::kMulti, {"MULTI"});
}

void HttpExchange::OnExecuted(std::string_view reply) {
  if (server::EnterReplies(&reply)) {
    if (!token_.empty() && !reply.starts_with('-')) resp::TakeEncoded(&reply);
    return OnWritten(reply);
  }
  if (failed_condition_) return Finish(std::move(*failed_condition_));
  // The key was written after the GET, but its new value may satisfy the condition too.
  if (++attempts_ < kMaxConditionalAttempts) return Run(Step::kWatch, {"WATCH", key_});
  Finish(409, "the key kept changing while the condition was checked; nothing was written, retry");
}

void HttpExchange::OnWritten(std::string_view reply) {
  if (reply.starts_with('-')) return FinishWithError(reply);
  if (reply == kNullReply || (reply == kZeroReply && request_.if_match)) {
    return Finish(412, kConditionFailed);
  }
  HttpResponse response = HttpResponse::Text(204);
  // A document is not stored byte for byte, so its body does not give its tag (RFC 9110, 9.3.4).
  if (is_put() && !puts_document()) {
    const std::string& known = tag_of_dropped_body_;
    response.AddHeader("ETag", known.empty() ? EntityTagOf(caller_->body()) : known);
  }
  Finish(std::move(response));
}

void HttpExchange::FinishWithError(std::string_view reply) {
  HttpResponse response = HttpResponse::OfCommandError(
      reply.substr(1, reply.find("\r\n") - 1),
      session_ != nullptr ? session_->first_refusal : resp::Cause::kNone);
  // The body is the only argument of JSON.REPLACE that has not been validated.
  if (puts_document() && response.status == 500 && reply.starts_with("-ERR")) response.status = 400;
  Finish(std::move(response));
}

bool HttpExchange::Require(std::initializer_list<std::string_view> command) {
  response_ = CheckPermission(*access_.user, command, db());
  if (response_) AuditDenial(*command.begin());
  return !response_;
}

void HttpExchange::AuditDenial(std::string_view command) {
  loop_->server().audit().Denied({access_.user->name(), caller_->peer().address}, "command",
                                 command);
}

void HttpExchange::FinishProbe(bool read_succeeded) {
  const replica::ReplicaInfo info = server::InfoForProbes(loop_->server());
  const HttpTarget target = RoutedTarget(request_.method, request_.target);
  if (target.is_probe() && loop_->server().is_leaving) {
    return Finish(HttpResponse::Text(503, "not ready: stopping"));
  }
  if (target.route() == kLeaderRoute) return Finish(LeaderResponse(info, read_succeeded));
  Finish(target.is_probe() ? ReadyResponse(info, read_succeeded)
                           : HealthResponse(info, read_succeeded));
}

}  // namespace metastore::net
