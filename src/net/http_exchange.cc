#include "net/http_exchange.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/check.h"
#include "config/config.h"
#include "net/http_conditions.h"
#include "net/http_connection.h"
#include "net/http_health.h"
#include "net/http_key.h"
#include "net/http_status.h"
#include "net/io_loop.h"
#include "replica/state/membership_change.h"
#include "server/node/metrics.h"

namespace metastore::net {
namespace {

constexpr std::string_view kKeysPrefix = "/-/keys/";
constexpr std::string_view kMembersPrefix = "/-/members/";
constexpr std::string_view kNullReply = "$-1\r\n";
constexpr std::string_view kZeroReply = ":0\r\n";
constexpr std::string_view kConditionFailed = "the key does not satisfy If-Match or If-None-Match";

bool ParseMemberId(std::string_view text, uint64_t* id) {
  constexpr size_t kMaxDigits = 19;
  const char* end = text.data() + text.size();
  return !text.empty() && text.size() <= kMaxDigits &&
         std::from_chars(text.data(), end, *id).ptr == end;
}

bool IsMember(const replica::ReplicaInfo& info, uint64_t id) {
  return info.id == id ||
         std::any_of(info.peers.begin(), info.peers.end(),
                     [id](const replica::PeerInfo& peer) { return peer.id == id; });
}

// For other clients, "/" is an empty key and an error.
bool IsBrowserAtRoot(const HttpRequest& request, const HttpTarget& target) {
  return target.path == "/" && request.is_read() && request.accept &&
         request.accept->find("text/html") != std::string::npos;
}

HttpResponse Ambiguous(const std::string& number) {
  return HttpResponse::Text(409, number + " names both a member and a key; use DELETE /-/members/" +
                                     number + " or DELETE /-/keys/" + number);
}

HttpResponse ErrorResponse(std::string_view reply) {
  return HttpResponse::OfCommandError(reply.substr(1, reply.find("\r\n") - 1));
}

}  // namespace

HttpExchange::HttpExchange(IoLoop* loop, HttpServer* http, HttpConnection* connection)
    : loop_(loop), http_(http), connection_(connection), request_(connection->request()) {}

HttpExchange::~HttpExchange() { CloseSession(); }

void HttpExchange::Advance() {
  if (step_ == Step::kRoute) Route();
  if (!command_.empty()) Offer();
}

void HttpExchange::Route() {
  const HttpTarget target = SplitTarget(request_.target);
  const std::string_view route = target.route();
  if (http_->stopping() && route != kLiveRoute) return Finish(503, "shutting down");
  if (IsBrowserAtRoot(request_, target)) return Finish(RedirectToStatusPage());
  server::Dispatcher& dispatcher = loop_->dispatcher();
  const bool needs_users = !target.is_status() && !connection_->peer().lacks_certificate;
  if (needs_users && dispatcher.AwaitsUsers()) return;
  // The users may have changed since the head was checked.
  users_were_known_ = dispatcher.KnowsUsers();
  access_ = CheckAccess(loop_->server(), connection_->peer(), request_);
  if (access_.refusal) return Finish(*access_.refusal);
  if (target.is_status()) return RouteStatus(route);
  if (route.starts_with(kMembersPrefix)) return RouteMember(route.substr(kMembersPrefix.size()));
  if (route.starts_with(kKeysPrefix)) {
    return RouteKey(target.path.substr(kKeysPrefix.size() - 1), /*may_name_member=*/false);
  }
  if (route.starts_with("/-/")) return Finish(404);
  RouteKey(target.path, /*may_name_member=*/true);
}

void HttpExchange::RouteStatus(std::string_view route) {
  if (!request_.is_read()) return Finish(HttpResponse::MethodNotAllowed("GET, HEAD"));
  if (route == kLiveRoute) return Finish(200, "live");
  if (route.starts_with(kStatusRoute)) {
    if (Require({"info"})) Finish(StatusResponse(loop_->server(), *access_.user, route));
    return;
  }
  if (route == kMetricsRoute) {
    if (!Require({"info"})) return;
    HttpResponse response;
    response.content_type = "text/plain; version=0.0.4";
    response.body = server::MetricsText(loop_->server());
    return Finish(std::move(response));
  }
  const replica::ReplicaInfo info = loop_->server().replica().Info();
  if (info.leader == 0 || !info.alarms.empty()) return FinishProbe(false);
  deadline_ms_ = http_->NowMs() + kHealthTimeoutMs;
  // WATCH looks a key up as any read does, but counts no miss and sends no notification.
  Run(Step::kProbe, {"WATCH", kHealthRoute});
}

void HttpExchange::RouteMember(std::string_view id) {
  if (!ParseMemberId(id, &member_)) return Finish(400, "a member id must be a number");
  if (request_.method != "POST" && request_.method != "DELETE") {
    return Finish(HttpResponse::MethodNotAllowed("POST, DELETE"));
  }
  ChangeMembership();
}

void HttpExchange::RouteKey(std::string_view path, bool may_name_member) {
  const bool valid = KeyOfTarget(path, &key_);
  const bool is_number = may_name_member && valid && ParseMemberId(key_, &member_);
  const bool is_delete = request_.method == "DELETE";
  if (is_number && request_.method == "POST") return ChangeMembership();
  if (!request_.is_read() && !is_put() && !is_delete) {
    return Finish(HttpResponse::MethodNotAllowed(is_number ? "GET, HEAD, PUT, DELETE, POST"
                                                           : "GET, HEAD, PUT, DELETE"));
  }
  if (!valid) return Finish(400, "malformed percent-encoding or path");
  if (key_.empty()) return Finish(400, "the key is empty");
  if (is_put() && request_.content_range) {
    return Finish(400, "PUT does not support Content-Range; send the whole value");
  }
  if (!HasValidConditions(request_)) {
    return Finish(400, "If-Match and If-None-Match take * or entity tags in double quotes");
  }
  if (request_.is_read()) return Run(Step::kGet, {"GET", key_});
  if (is_delete && is_number && IsMember(loop_->server().replica().Info(), member_)) {
    return CheckAmbiguity();
  }
  BeginWrite();
}

void HttpExchange::CheckAmbiguity() {
  // A user who may do neither must not learn whether the key exists.
  const bool may_delete_key = !CheckPermission(*access_.user, {"del", key_});
  if (!may_delete_key && !Require({"raft", "remove", key_})) return;
  if (request_.is_conditional()) return Finish(Ambiguous(key_));
  Run(Step::kCheckAmbiguity, {"EXISTS", key_});
}

void HttpExchange::ChangeMembership() {
  const bool adds = request_.method == "POST";
  if (!users_were_known_) return Finish(503, server::kUsersUnknownError);
  if (!Require({"raft", adds ? "add" : "remove", std::to_string(member_)})) return;
  if (request_.is_conditional())
    return Finish(400, "If-Match and If-None-Match apply only to keys");
  replica::MembershipChange change;
  if (adds) {
    const std::string_view url = connection_->body();
    change.add.push_back(
        {member_, std::string(url.substr(0, url.find_last_not_of("\r\n") + 1)), false});
  } else {
    change.remove.push_back(member_);
  }
  step_ = Step::kChangeMembership;
  auto answer = [loop = loop_, id = connection_->id()](const replica::ChangeResult& result) {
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
    Run(Step::kWrite, {"SET", key_, connection_->body(), if_exists ? "XX" : "NX"});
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

void HttpExchange::RunWrite(Step step) {
  if (is_put()) return Run(step, {"SET", key_, connection_->body()});
  Run(step, {"DEL", key_});
}

void HttpExchange::Offer() {
  if (step_ == Step::kGet && users_were_known_ && !holds_get_slot_) {
    holds_get_slot_ = http_->TakeGetSlot();
    if (!holds_get_slot_) {
      if (deadline_ms_ != INT64_MAX) return;
      deadline_ms_ = http_->NowMs() + loop_->server().config().settings()->request_timeout_ms;
      return;
    }
  }
  if (session_ == nullptr) OpenSession();
  server::Dispatcher& dispatcher = loop_->dispatcher();
  if (dispatcher.MayServe(session_.get()) && dispatcher.Dispatch(session_.get(), command_)) {
    command_.clear();
  } else if (!users_were_known_ && step_ != Step::kProbe) {
    // The credentials must be checked again when the users are known.
    CloseSession();
    command_.clear();
    step_ = Step::kRoute;
  }
}

void HttpExchange::OpenSession() {
  session_ = std::make_unique<server::Session>(
      loop_->server().clients().NextId(), server::SessionKind::kHttp, loop_->dispatcher().now_ms());
  session_->set_owner(connection_);
  session_->user = access_.user;
  if (users_were_known_ || step_ == Step::kProbe) return;
  session_->came_early = access_.is_anonymous;
  session_->logged_in_early = !access_.is_anonymous;
}

void HttpExchange::CloseSession() {
  if (std::exchange(holds_get_slot_, false)) http_->ReleaseGetSlot();
  if (session_ != nullptr) loop_->dispatcher().Close(std::move(session_));
}

void HttpExchange::CheckDeadline() {
  if (http_->NowMs() < deadline_ms_) return;
  if (step_ == Step::kProbe) return FinishProbe(false);
  Finish(503, server::kNotAppliedError);
}

void HttpExchange::OnReply() {
  if (session_->has_slots() || session_->output().empty()) return;
  if (std::exchange(holds_get_slot_, false)) http_->ReleaseGetSlot();
  deadline_ms_ = INT64_MAX;
  Handle(session_->output().TakeAll());
}

void HttpExchange::Handle(std::string reply) {
  const bool failed = reply.starts_with('-');
  if (step_ == Step::kProbe) return FinishProbe(!failed);
  // PUT and DELETE work on a key of any type. One that is not a string exists and has no tag.
  const bool untagged =
      step_ == Step::kGet && !request_.is_read() && reply.starts_with("-WRONGTYPE");
  if (failed && !untagged) return Finish(ErrorResponse(reply));
  switch (step_) {
    case Step::kCheckAmbiguity:
      return reply == kZeroReply ? ChangeMembership() : Finish(Ambiguous(key_));
    case Step::kWatch:
      return Run(Step::kGet, {"GET", key_});
    case Step::kGet:
      return OnValue(std::move(reply));
    case Step::kMulti:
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

void HttpExchange::OnValue(std::string reply) {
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
    if (!(is_put() ? Require({"set", key_, ""}) : Require({"del", key_}))) return;
  } else if (!exists) {
    return Finish(404);
  }
  HttpResponse response;
  if (failure == 0) {
    response.content_type = "application/octet-stream";
    response.body = std::move(reply);
    response.body_offset = offset;
  } else {
    response = HttpResponse::Text(failure, failure == 304 ? "" : kConditionFailed);
  }
  if (!tag.empty()) response.AddHeader("ETag", tag);
  Finish(std::move(response));
}

void HttpExchange::OnExecuted(std::string_view reply) {
  if (server::EnterReplies(&reply)) return OnWritten(reply);
  // The key was written after the GET, but its new value may satisfy the condition too.
  if (++attempts_ < kMaxConditionalAttempts) return Run(Step::kWatch, {"WATCH", key_});
  Finish(409, "the key kept changing while the condition was checked; nothing was written, retry");
}

void HttpExchange::OnWritten(std::string_view reply) {
  if (reply.starts_with('-')) return Finish(ErrorResponse(reply));
  if (reply == kNullReply || (reply == kZeroReply && request_.if_match)) {
    return Finish(412, kConditionFailed);
  }
  HttpResponse response = HttpResponse::Text(204);
  if (is_put()) response.AddHeader("ETag", EntityTagOf(connection_->body()));
  Finish(std::move(response));
}

bool HttpExchange::Require(std::initializer_list<std::string_view> command) {
  response_ = CheckPermission(*access_.user, command);
  return !response_;
}

void HttpExchange::FinishProbe(bool read_succeeded) {
  const replica::ReplicaInfo info = loop_->server().replica().Info();
  Finish(SplitTarget(request_.target).is_probe() ? ReadyResponse(info, read_succeeded)
                                                 : HealthResponse(info, read_succeeded));
}

}  // namespace metastore::net
