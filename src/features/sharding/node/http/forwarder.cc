#include "features/sharding/node/http/forwarder.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "features/sharding/node/messages.h"
#include "machine/shards/move_requests.h"
#include "resp/refusal.h"

namespace metastore::sharding {
namespace {

using shards::EncodeFields;

// Further attempts wait for the next tick.
constexpr int kPromptAttempts = 3;

constexpr net::HttpRequest::Field net::HttpRequest::*kForwardedFields[] = {
    &net::HttpRequest::if_match, &net::HttpRequest::if_none_match,
    &net::HttpRequest::idempotency_key};
// HttpResponse only points to its type.
constexpr std::string_view kContentTypes[] = {"application/json", "application/octet-stream"};

std::string EncodeRequest(const net::HttpRequest& request, std::string_view body,
                          const net::Forwarding& forwarding) {
  std::string out =
      MessageFor(Method::kHttp, EncodeFields(forwarding.user, forwarding.user_id,
                                             forwarding.credential, forwarding.max_staleness,
                                             forwarding.event_id, request.method, request.target));
  for (const auto member : kForwardedFields) {
    const net::HttpRequest::Field& field = request.*member;
    PutFields(&out, field.has_value());
    if (field) PutFields(&out, *field);
  }
  out += body;
  return out;
}

std::optional<net::HttpResponse> DecodeResponse(std::string bytes) {
  net::HttpResponse response;
  std::string_view in = bytes, type;
  if (!TakeFields(&in, response.status, type, response.error_code, response.headers)) return {};
  const auto* const known = std::ranges::find(kContentTypes, type);
  if (known != std::end(kContentTypes)) response.content_type = *known;
  if (response.status != 200) {
    response.body = in;
    return response;
  }
  response.body_offset = bytes.size() - in.size();
  response.body = std::move(bytes);
  return response;
}

// Each call in flight shares it.
class Delivery : public std::enable_shared_from_this<Delivery> {
 public:
  Delivery(ShardCalls* calls, int slot, const net::HttpRequest& request, std::string message,
           std::function<void(net::HttpResponse)> done)
      : calls_(calls),
        slot_(slot),
        is_read_(request.is_read()),
        may_repeat_(is_read_ || request.idempotency_key),
        deadline_ms_(calls->now_ms() +
                     (may_repeat_ ? calls->request_timeout_ms() : calls->write_lifetime_ms())),
        message_(std::move(message)),
        done_(std::move(done)) {}

  void SendToOwner() { Send(calls_->map()->OwnerOf(slot_).shard); }

 private:
  void Send(shards::ShardId to) {
    calls_->Call(
        to, message_,
        [self = shared_from_this(), to](Result<std::string> reply) {
          if (reply.ok()) {
            self->OnReply(to, std::move(*reply));
          } else {
            self->OnFailure(to, reply.status());
          }
        },
        is_read_ ? 0 : deadline_ms_);
  }

  void OnReply(shards::ShardId from, std::string reply) {
    std::string_view in = reply;
    int status = 0;
    if (shards::ShardId owner = 0; TakeFields(&in, status, owner) && status == 0) {
      if (++attempts_ < kPromptAttempts) return Send(owner);
      if (calls_->now_ms() >= deadline_ms_) return Fail(from, "the slot is still moving");
      return calls_->AtNextTick([self = shared_from_this(), owner] { self->Send(owner); });
    }
    std::optional<net::HttpResponse> response = DecodeResponse(std::move(reply));
    // The reply is about this attempt alone.
    if (!response ||
        (may_have_run_ && resp::Refusal::Parse(response->error_code + " ").is_cluster_down())) {
      may_have_run_ = !is_read_;
      return Fail(from, "it could not tell the result");
    }
    done_(std::move(*response));
  }

  void OnFailure(shards::ShardId from, const Status& failure) {
    const bool is_answer = failure.code() == Code::kBusy || failure.code() == Code::kReply;
    may_have_run_ = may_have_run_ || (!is_answer && !is_read_);
    if (failure.code() == Code::kReply || (!is_answer && !may_repeat_) ||
        calls_->now_ms() >= deadline_ms_) {
      return Fail(from, failure.message());
    }
    calls_->AtNextTick([self = shared_from_this()] { self->SendToOwner(); });
  }

  void Fail(shards::ShardId shard, std::string_view cause) {
    if (!may_have_run_) return done_(ShardUnavailable(shard, cause));
    done_(net::HttpResponse::Of({resp::Cause::kUnknownOutcome,
                                 fmt::format("shard {} did not answer ({})", shard, cause),
                                 "the write may have been applied or may still be"}));
  }

  ShardCalls* const calls_;
  const int slot_;
  const bool is_read_;
  const bool may_repeat_;
  const int64_t deadline_ms_;
  const std::string message_;
  const std::function<void(net::HttpResponse)> done_;
  int attempts_ = 0;
  bool may_have_run_ = false;
};

}  // namespace

void Forward(ShardCalls* calls, int slot, const net::HttpRequest& request, std::string_view body,
             const net::Forwarding& forwarding, std::function<void(net::HttpResponse)> done) {
  std::make_shared<Delivery>(calls, slot, request, EncodeRequest(request, body, forwarding),
                             std::move(done))
      ->SendToOwner();
}

std::optional<ForwardedRequest> ForwardedRequest::Decode(std::string_view bytes) {
  ForwardedRequest result;
  net::Forwarding& forwarding = result.forwarding;
  if (!TakeFields(&bytes, forwarding.user, forwarding.user_id, forwarding.credential,
                  forwarding.max_staleness, forwarding.event_id, result.request.method,
                  result.request.target)) {
    return {};
  }
  for (const auto member : kForwardedFields) {
    bool is_present = false;
    if (!TakeFields(&bytes, is_present)) return {};
    if (is_present && !TakeFields(&bytes, (result.request.*member).emplace())) return {};
  }
  result.body = bytes;
  return result;
}

std::string EncodeResponse(const net::HttpResponse& response) {
  std::string out =
      EncodeFields(response.status, response.content_type, response.error_code, response.headers);
  out.append(response.body, response.body_offset);
  return out;
}

std::string EncodeRedirect(shards::ShardId owner) { return EncodeFields(0, owner); }

net::HttpResponse ShardUnavailable(shards::ShardId shard, std::string_view cause) {
  return net::HttpResponse::Of({resp::Cause::kClusterDown,
                                fmt::format("shard {} is not available ({})", shard, cause),
                                "the request had no effect"});
}

}  // namespace metastore::sharding
