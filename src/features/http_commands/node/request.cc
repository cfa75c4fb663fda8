#include "features/http_commands/node/request.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/os/sockets.h"
#include "commands/blocking.h"
#include "commands/core/errors.h"
#include "commands/core/keys.h"
#include "commands/core/write_rules.h"
#include "config/config.h"
#include "config/memory_total.h"
#include "machine/prefix.h"
#include "machine/routing/command_slot.h"
#include "net/http_server.h"
#include "net/io_loop.h"
#include "net/listener.h"
#include "resp/refusal.h"
#include "resp/value.h"

namespace metastore::http_commands {
namespace {

using commands::Trait;
using net::HttpResponse;

// For one attempt of another shard's long poll, which needs no permission for MULTI.
constexpr std::string_view kAttemptRoute = "/-/commands/attempt";
// A node that drops a session first answers all that it has taken.
const std::string kEndedError =
    resp::Refusal{resp::Cause::kClusterDown, "this node has ended the request", resp::kNotApplied}
        .Reply();
// A request may always gather this much.
constexpr size_t kSmallReplyBytes = 64 << 10;
constexpr size_t kMaxLongPollBytes = 16 << 10;
// Each may be answered with a whole response.
constexpr size_t kMaxForwardedSlots = 8;
// An attempt is a write, so the pause after it is a tenth of the wait so far, up to this.
constexpr int64_t kMaxPollPauseMs = 1000;

// The command behind any prefixes, or null. The Dispatcher words the error for an unknown one.
const commands::CommandSpec* SpecOf(commands::Args args) {
  const commands::CommandSpec* spec = replica::SkipPrefixes(&args, server::FindCommandSpec);
  return spec == nullptr ? nullptr : commands::FindSubcommand(spec, args);
}

// Such as "config|set". It has no text of the client's, whose arguments may be secrets.
std::string FullNameOf(commands::Args args, const commands::CommandSpec& spec) {
  const commands::CommandSpec* outer = replica::SkipPrefixes(&args, server::FindCommandSpec);
  return outer == &spec ? std::string(spec.name) : fmt::format("{}|{}", outer->name, spec.name);
}

// Why this route does not run the command. Empty: it does.
std::string_view Objection(const commands::CommandSpec* spec) {
  if (spec == nullptr) return "";
  if (commands::IsAdministrative(*spec)) return commands::kAdminOverHttpError;
  if ((spec->categories & commands::kAclTransaction) != 0) {
    return "ERR this command needs a connection; use /-/commands/multi-exec for a transaction, "
           "and IFREV instead of WATCH";
  }
  if ((spec->flags & commands::kPubsub) != 0 && spec->Has(Trait::kWhileSubscribed)) {
    return "ERR subscribing needs a connection; use XREAD BLOCK, or GET /-/keys?prefix=P&watch";
  }
  if (spec->Has(Trait::kSelects)) {
    return "ERR HTTP uses database 0; use key prefixes, or SELECT in a script";
  }
  if (spec->Has(Trait::kAwaitsReplicas)) {
    return "ERR this command needs a connection; use the reply to a write, which means that a "
           "majority has it";
  }
  // Scripts, which have no connection either, may call the harmless ones.
  if ((spec->categories & commands::kAclConnection) != 0 && spec->in_script == nullptr) {
    return "ERR this command needs a connection; use the Redis port, or the Authorization header "
           "to log in";
  }
  return "";
}

// 0: without end. None: it does not wait.
std::optional<int64_t> WaitMs(commands::Args args) {
  const commands::CommandSpec* spec = server::FindCommandSpec(args[0]);
  if (spec != nullptr) spec = commands::FindSubcommand(spec, args);
  if (spec == nullptr || spec->blocking == nullptr || !commands::ArityFits(*spec, args)) return {};
  return commands::TimeoutMs(*spec->blocking, args);
}

// Upstash's libraries expect 400, but a client must be able to tell what is worth another attempt.
HttpResponse ErrorResponse(std::string_view reply, resp::Cause cause = resp::Cause::kNone) {
  HttpResponse response =
      HttpResponse::OfCommandError(reply.substr(1, reply.find("\r\n") - 1), cause);
  if (std::ranges::count(std::array{401, 422, 429, 503}, response.status) == 0) {
    response.status = 400;
  }
  return response;
}

// The first error, which says more than an EXECABORT that follows it, or else the last reply.
std::string_view DecidingReply(std::string_view replies) {
  std::string_view last;
  while (!replies.empty() && !last.starts_with('-')) last = resp::TakeEncoded(&replies);
  return last;
}

}  // namespace

net::BodyRule BodyRuleOf(net::IoLoop* loop, bool is_forwarded) {
  // The node that has forwarded a request has checked its own option.
  if (!is_forwarded && !loop->server().config().settings()->Of<OptionValues>().is_on) {
    return {0, [](uint64_t) {
              return HttpResponse::Text(404,
                                        "ERR this route is off; run CONFIG SET http-commands yes");
            }};
  }
  const uint64_t most = server::HttpBodyBytes(loop->dispatcher().settings().client_memory_bytes);
  return {most, [most](uint64_t) {
            return HttpResponse::Text(
                413, fmt::format("ERR the body exceeds {} bytes; nothing was run", most));
          }};
}

CommandRequest::CommandRequest(net::IoLoop* loop, net::HttpServer* http,
                               net::HttpExchange* exchange, std::shared_ptr<Totals> totals)
    : loop_(*loop),
      http_(*http),
      exchange_(*exchange),
      caller_(exchange->caller()),
      totals_(std::move(totals)) {}

CommandRequest::~CommandRequest() {
  totals_->long_polls -= is_long_poll_ ? 1 : 0;
  totals_->reply_bytes -= reply_bytes_;
  if (totals_->first != this) return;
  totals_->first = nullptr;
  http_.RunAgain();
}

size_t CommandRequest::MaxBytes() const {
  return server::HttpBodyBytes(loop_.dispatcher().settings().client_memory_bytes);
}

void CommandRequest::Advance() {
  if (phase_ == Phase::kNew) {
    std::optional<HttpResponse> refusal = Read();
    if (!refusal) refusal = Plan();
    if (refusal) return exchange_.Finish(std::move(*refusal));
    if (caller_.forwarding() != nullptr && parts_[0].is_remote) {
      return exchange_.LeaveShard(parts_[0].slot);
    }
    session_ = &exchange_.OpenSession();
    session_->login.chooses_commands = caller_.request().target != kAttemptRoute;
    session_->max_staleness = loop_.dispatcher().settings().max_staleness;
    // An absence of this node, and CLIENT KILL, must find the wait.
    if (is_long_poll_) loop_.server().clients().Add(session_, &loop_);
    session_->identity.user_name = session_->login.user->name();
  }
  if (phase_ == Phase::kForwarding) return TakeForwarded();
  if (session_ == nullptr) return;
  Send();
  Gather();
}

std::optional<HttpResponse> CommandRequest::Read() {
  const net::HttpRequest& request = caller_.request();
  const net::HttpTarget target = net::SplitTarget(request.target);
  const net::BodyRule rule = BodyRuleOf(&loop_, caller_.forwarding() != nullptr);
  if (rule.max_bytes == 0) return rule.refuse(0);
  const std::string_view path = target.route().substr(net::kCommandsRoute.size());
  if (path == "/pipeline") form_ = Form::kPipeline;
  if (path == "/multi-exec" ||
      (request.target == kAttemptRoute && caller_.forwarding() != nullptr)) {
    form_ = Form::kTransaction;
  }
  if ((form_ == Form::kCommand && path.size() > 1) || !target.query().empty()) {
    return HttpResponse::Text(
        400, "ERR the command belongs in the body, and the token in the Authorization header");
  }
  if (request.method != "POST") return HttpResponse::MethodNotAllowed("POST");
  if (request.is_conditional() || (request.idempotency_key && form_ == Form::kPipeline)) {
    return HttpResponse::Text(400,
                              "ERR Idempotency-Key needs a single command or multi-exec, and "
                              "conditions need IFREV");
  }
  if (caller_.body().size() > rule.max_bytes) return rule.refuse(caller_.body().size());
  Result<CommandList> commands =
      CommandList::Parse(caller_.body(), form_ != Form::kCommand, form_ == Form::kPipeline);
  if (!commands.ok()) return HttpResponse::Text(400, commands.status().message());
  commands_ = std::move(*commands);
  return std::nullopt;
}

std::optional<HttpResponse> CommandRequest::Plan() {
  const bool is_pipeline = form_ == Form::kPipeline;
  parts_.resize(is_pipeline ? commands_.size() : 1);
  for (size_t i = 0; i < commands_.size(); ++i) {
    args_.clear();
    commands_.AppendArgs(i, &args_);
    const commands::CommandSpec* spec = SpecOf(args_);
    may_write_ |= spec != nullptr && spec->handler.write != nullptr;
    if (spec != nullptr && commands::IsAdministrative(*spec) && caller_.forwarding() == nullptr) {
      exchange_.AuditDenial(FullNameOf(args_, *spec));
    }
    if (!is_pipeline && !Objection(spec).empty()) return HttpResponse::Text(400, Objection(spec));
  }
  if (const std::optional<int64_t> wait_ms =
          form_ == Form::kCommand ? WaitMs(ArgsToSend(0)) : std::nullopt) {
    // Probes and other requests need connections too, and memory for their bodies.
    if (caller_.body().size() > kMaxLongPollBytes) {
      return HttpResponse::Text(413, "ERR a blocking command may have 16 KB; nothing was run");
    }
    if (totals_->long_polls >= http_.max_connections() / 2) {
      return HttpResponse::Of({resp::Cause::kTryAgain,
                               "long polls have half of this node's HTTP connections",
                               "nothing was run"});
    }
    is_long_poll_ = true;
    ++totals_->long_polls;
    poll_began_ms_ = http_.NowMs();
    if (*wait_ms != 0) poll_ends_ms_ = poll_began_ms_ + std::min(*wait_ms, INT64_MAX / 2);
  }
  if (!http_.IsSplit()) return std::nullopt;
  std::optional<routing::Demand> demand;
  for (size_t i = 0; i < CommandsToSend(); ++i) {
    if (is_pipeline || i == 0) demand.emplace(server::FindCommandSpec, "");
    demand->Add(ArgsToSend(i));
    Part& part = parts_[is_pipeline ? i : 0];
    part.slot = demand->slot();
    if (!is_pipeline && part.slot == routing::kCrossSlot) {
      return HttpResponse::Text(400, demand->Refusal().message());
    }
    part.is_remote = part.slot >= 0 && !exchange_.HasSlot(part.slot);
  }
  return std::nullopt;
}

size_t CommandRequest::CommandsToSend() const {
  if (form_ != Form::kTransaction) return commands_.size();
  return commands_.size() + (has_token() ? 3 : 2);
}

commands::Args CommandRequest::ArgsToSend(size_t number) {
  args_.clear();
  if (form_ == Form::kTransaction) {
    if (number == 0 || number + 1 == CommandsToSend())
      return args_ = {number == 0 ? "MULTI" : "EXEC"};
    if (has_token() && number == 1) return args_ = {"ONCE", exchange_.token()};
    number -= has_token() ? 2 : 1;
  } else if (has_token()) {
    args_ = {"ONCE", exchange_.token()};
  }
  commands_.AppendArgs(number, &args_);
  return args_;
}

void CommandRequest::Send() {
  server::Dispatcher& dispatcher = loop_.dispatcher();
  const bool is_pipeline = form_ == Form::kPipeline;
  phase_ = Phase::kSending;
  for (; sent_ < CommandsToSend() && !session_->close_after_reply; ++sent_) {
    if (parts_[is_pipeline ? sent_ : 0].is_remote) continue;
    // If MULTI was refused, the commands would run one by one.
    if (form_ == Form::kTransaction && sent_ > 0 && session_->transaction == nullptr) break;
    if (!dispatcher.MayServe(session_)) return;
    const commands::Args args = ArgsToSend(sent_);
    std::string_view objection = is_pipeline ? Objection(SpecOf(args)) : "";
    if (is_pipeline && !commands_.IsValid(sent_)) objection = kBadArgumentError;
    if (is_pipeline && objection.empty() && WaitMs(args)) {
      objection = "ERR a command that blocks needs a request of its own";
    }
    if (is_long_poll_ && session_->HasLeft()) {
      dispatcher.ReplyError(session_, resp::kClientLeft.ToStatus());
    } else if (!objection.empty()) {
      dispatcher.ReplyError(session_, commands::errors::Custom(objection));
    } else if (!dispatcher.Dispatch(session_, args, /*is_last=*/sent_ + 1 == CommandsToSend())) {
      return;
    }
    session_->account.work->bytes_in.Add(server::ArgumentBytes(args));
  }
  phase_ = Phase::kWaiting;
}

// Replies that stay in the session hold back its further commands and its stream.
void CommandRequest::Gather() {
  server::ReplyQueue& queue = session_->replies;
  const bool is_whole = phase_ == Phase::kWaiting && !queue.has_slots();
  if (!is_whole && totals_->reply_bytes > MaxBytes() && reply_bytes_ > kSmallReplyBytes) {
    if (totals_->first == nullptr) totals_->first = this;
    if (totals_->first != this) {
      phase_ = Phase::kSending;
      return;
    }
  }
  if (!Count(queue.output().bytes())) return;
  if (!queue.output().empty()) {
    session_->account.work->bytes_out.Add(queue.output().bytes());
    replies_.front() += queue.output().TakeAll();
    if (phase_ == Phase::kSending) http_.RunAgain();
  }
  if (is_whole) EndLocalWork();
}

bool CommandRequest::Count(size_t bytes) {
  reply_bytes_ += bytes;
  totals_->reply_bytes += bytes;
  if (reply_bytes_ > MaxBytes()) FinishTooLarge();
  return reply_bytes_ <= MaxBytes();
}

void CommandRequest::FinishTooLarge() {
  const std::string_view outcome =
      may_write_ ? "the writes of the request may have been applied" : "nothing was written";
  const std::string reason =
      fmt::format("the response exceeds {} bytes, so ask for less at a time", MaxBytes());
  const resp::Cause cause = may_write_ ? resp::Cause::kUnknownOutcome : resp::Cause::kOtherMemory;
  exchange_.Finish(HttpResponse::Text(413, resp::Refusal{cause, reason, outcome}.Line()));
}

void CommandRequest::EndLocalWork() {
  if (session_ != nullptr) refusal_ = session_->first_refusal;
  session_ = nullptr;
  exchange_.CloseSession();
  std::vector<size_t> local;
  for (size_t i = 0; i < parts_.size(); ++i) {
    if (!parts_[i].is_remote) local.push_back(i);
  }
  Distribute(&replies_.front(), local, /*is_local=*/true);
  if (caller_.forwarding() == nullptr) return Forward();
  if (std::ranges::all_of(parts_, &Part::is_remote)) return exchange_.LeaveShard(parts_[0].slot);
  // The sender must see this error, which is untrue if it has lost the answer to an earlier
  // attempt.
  const std::string_view reply = DecidingReply(parts_[0].replies);
  if (form_ != Form::kPipeline && resp::Refusal::OfCode(reply).is_cluster_down()) {
    return exchange_.Finish(ErrorResponse(reply));
  }
  HttpResponse response;
  response.content_type = "application/octet-stream";
  response.body = std::move(replies_.front());
  exchange_.Finish(std::move(response));
}

void CommandRequest::Distribute(std::string* bytes, const std::vector<size_t>& parts,
                                bool is_local) {
  std::string_view replies = *bytes;
  for (const size_t index : parts) {
    Part& part = parts_[index];
    part.is_remote = false;
    part.replies = kEndedError;
    if (replies.empty()) continue;
    part.replies = form_ == Form::kPipeline ? resp::TakeEncoded(&replies) : replies;
    if (part.slot < 0) continue;
    const std::string moved = fmt::format("-MOVED {} ", part.slot);
    for (std::string_view rest = part.replies; !rest.empty();) {
      const std::string_view reply = resp::TakeEncoded(&rest);
      if (!reply.starts_with(moved)) continue;
      // A script can make up such an error, and no node may then run it again.
      if (is_local && exchange_.HasSlot(part.slot)) {
        bytes->replace(reply.data() - bytes->data(), 6, "-Moved");
      } else {
        part.is_remote = true;
      }
    }
  }
}

// Another shard cannot know whether the client is still there, so it is asked repeatedly instead
// of waiting itself.
void CommandRequest::Forward() {
  std::map<int, std::vector<size_t>> by_slot;
  for (size_t i = 0; i < parts_.size(); ++i) {
    if (!parts_[i].is_remote) continue;
    const int slot = parts_[i].slot;
    if (by_slot.size() < kMaxForwardedSlots || by_slot.contains(slot)) by_slot[slot].push_back(i);
  }
  if (by_slot.empty()) return Respond();
  net::HttpRequest request = caller_.request();
  if (is_long_poll_) {
    if (std::ranges::count(ArgsToSend(0), "$") > 0) {
      return exchange_.Finish(400, "ERR give an ID instead of $ for a stream of another shard");
    }
    is_polling_ = true;
    request.target = kAttemptRoute;
  }
  phase_ = Phase::kForwarding;
  http_.RunAgain();
  for (auto& [slot, parts] : by_slot) {
    std::string body(is_polling_ || form_ == Form::kPipeline ? "" : caller_.body());
    if (body.empty()) {
      for (const size_t part : parts) {
        body.append(body.empty() ? "[" : ",").append(commands_.TextOf(part, caller_.body()));
      }
      body += ']';
    }
    const auto call = std::make_shared<Forwarded>(Forwarded{std::move(parts), std::nullopt});
    forwarded_.push_back(call);
    exchange_.Forward(slot, request, body, [weak = std::weak_ptr(call)](HttpResponse response) {
      if (const auto waiting = weak.lock()) waiting->response = std::move(response);
    });
  }
}

void CommandRequest::TakeForwarded() {
  for (; !forwarded_.empty() && forwarded_.back()->response; forwarded_.pop_back()) {
    const Forwarded& call = *forwarded_.back();
    HttpResponse& response = *forwarded_.back()->response;
    if (response.status != 200 && form_ != Form::kPipeline) {
      return exchange_.Finish(std::move(response));
    }
    if (!Count(response.body.size())) return;
    std::string& replies = replies_.emplace_back(response.body, response.body_offset);
    if (response.status != 200) {
      const std::string line = "-" + replies.substr(0, replies.find_first_of("\r\n")) + "\r\n";
      replies.clear();
      for (size_t i = 0; i < call.parts.size(); ++i) replies += line;
    }
    Distribute(&replies, call.parts, /*is_local=*/false);
  }
  if (!forwarded_.empty()) return;
  if (!is_polling_) return Forward();
  std::string_view last = DecidingReply(parts_[0].replies);
  server::EnterReplies(&last);
  parts_[0].replies = last;
  if (!commands::FoundNothing(last) || http_.NowMs() >= poll_ends_ms_) return Respond();
  totals_->reply_bytes -= std::exchange(reply_bytes_, 0);
  replies_.pop_back();
  parts_[0].replies = "$-1\r\n";
  const int64_t pause_ms = std::min((http_.NowMs() - poll_began_ms_) / 10, kMaxPollPauseMs);
  next_poll_ms_ = std::min(http_.NowMs() + pause_ms, poll_ends_ms_);
  phase_ = Phase::kWaiting;
}

void CommandRequest::Respond() {
  const bool base64 = caller_.request().upstash_encoding == "base64";
  std::vector<std::string_view> results;
  for (const Part& part : parts_) results.push_back(part.replies);
  if (form_ == Form::kTransaction) {
    std::string_view last = DecidingReply(results[0]);
    if (last.starts_with('-')) return exchange_.Finish(ErrorResponse(last, refusal_));
    if (!server::EnterReplies(&last)) {
      return exchange_.Finish(ErrorResponse(kEndedError));
    }
    if (has_token()) resp::TakeEncoded(&last);
    for (results.clear(); !last.empty();) results.push_back(resp::TakeEncoded(&last));
  } else if (form_ == Form::kCommand && results[0].starts_with('-')) {
    return exchange_.Finish(ErrorResponse(results[0], refusal_));
  }
  std::string json = form_ == Form::kCommand ? "" : "[";
  for (const std::string_view result : results) {
    if (json.size() > 1) json += ',';
    if (!AppendResult(result, base64, MaxBytes(), &json)) return FinishTooLarge();
  }
  if (form_ != Form::kCommand) json += ']';
  HttpResponse response = HttpResponse::Json(std::move(json));
  if (response.body.starts_with(R"({"error")")) response.status = 400;
  exchange_.Finish(std::move(response));
}

// Unread input would hide the end of the connection, so it ends the wait as a timeout does.
void CommandRequest::OnInput() {
  if (!is_long_poll_) return;
  poll_ends_ms_ = 0;
  Tick();
}

void CommandRequest::Tick() {
  if (!is_long_poll_) return;
  if (os::HasHungUp(caller_.fd())) {
    return exchange_.Finish(
        HttpResponse::Of({resp::Cause::kUnknownOutcome, resp::kClientLeft.reason}));
  }
  const bool has_input = poll_ends_ms_ == 0;
  if (session_ == nullptr) {
    if (phase_ != Phase::kWaiting) return;
    if (http_.stopping() || has_input) return Respond();
    if (http_.NowMs() < next_poll_ms_) return;
    parts_[0].is_remote = true;
    return Forward();
  }
  server::Dispatcher& dispatcher = loop_.dispatcher();
  const bool is_killed = session_->signals.kill_requested ||
                         loop_.server().users()->Find(session_->login.user->name()) == nullptr;
  using enum server::Waiter::End;
  if (!is_killed) dispatcher.Unblock(session_);
  if (has_input) dispatcher.EndWait(session_, kTimeout);
  const bool is_cut_off = loop_.server().was_cut_off || dispatcher.batches().IsOutdated(*session_);
  if (!session_->usage.blocked || session_->is_dismissed() ||
      !(is_cut_off || http_.stopping() || is_killed)) {
    return;
  }
  session_->Dismiss("this node has ended the wait");
  dispatcher.EndWait(session_, is_cut_off ? kCutOff : kClosing);
}

}  // namespace metastore::http_commands
