#include "features/sharding/node/http/forwarded_requests.h"

#include <optional>
#include <utility>

#include "base/queue_bytes.h"
#include "features/sharding/node/http/forwarder.h"
#include "features/sharding/node/http/sharded_exchange.h"
#include "features/sharding/node/messages.h"
#include "features/sharding/node/service.h"
#include "machine/shards/items.h"
#include "net/io_loop.h"

namespace metastore::sharding {
namespace {

// A request of this size is refused while those in progress hold the second amount.
constexpr size_t kLargeForwardedBytes = 64 << 10;
constexpr size_t kMaxForwardedBytes = 256 << 20;

}  // namespace

class ForwardedRequests::Request final : public net::HttpCaller {
 public:
  Request(ForwardedRequests* owner, uint64_t id, std::string message, Answer answer)
      : owner_(owner),
        id_(id),
        message_(std::move(message)),
        decoded_(ForwardedRequest::Decode(message_)),
        answer_(std::move(answer)) {
    absences = owner->loop_->dispatcher().batches().absences();
    if (!decoded_) return;
    if (const auto target = net::SplitTarget(request().target);
        target.is_key() || target.is_commands()) {
      exchange_.emplace(owner->loop_, owner->http_, this, owner->calls_);
    }
  }

  uint64_t id() const override { return id_; }
  const net::HttpPeer& peer() const override {
    static const net::HttpPeer kPeer = {.address = "another shard"};
    return kPeer;
  }
  const net::HttpRequest& request() const override { return decoded_->request; }
  std::string_view body() const override { return decoded_->body; }
  const net::Forwarding* forwarding() const override { return &decoded_->forwarding; }
  void OnReply() override {
    exchange_->OnReply();
    owner_->Follow(this);
  }

  // Nullopt if the message is malformed.
  std::optional<ShardedExchange>& exchange() { return exchange_; }
  const Answer& answer() const { return answer_; }

 private:
  ForwardedRequests* const owner_;
  const uint64_t id_;
  const std::string message_;
  const std::optional<ForwardedRequest> decoded_;  // points into message_
  const Answer answer_;
  std::optional<ShardedExchange> exchange_;
};

ForwardedRequests::ForwardedRequests(net::IoLoop* loop, net::HttpServer* http, ShardCalls* calls)
    : loop_(loop), http_(http), calls_(calls) {
  Service* const service = loop->server().Find<Service>();
  const auto receive = [this, door = calls->door()](std::string_view body, Answer answer) {
    auto begin = [this, message = std::string(body), answer]() mutable {
      Begin(std::move(message), std::move(answer));
    };
    if (!LoopDoor::Post(door, std::move(begin))) answer(shards::NotYet("the node is stopping"));
  };
  service->SetReceiver(Method::kHttp, receive);
}

ForwardedRequests::~ForwardedRequests() = default;

void ForwardedRequests::Begin(std::string message, Answer answer) {
  if (http_->stopping()) return answer(shards::NotYet("the node is stopping"));
  size_t held_bytes = 0;
  if (message.size() >= kLargeForwardedBytes) {
    for (const auto& [id, request] : requests_) held_bytes += request->body().size();
  }
  if (requests_.size() >= kMaxForwardedRequests || held_bytes >= QueueBytes(kMaxForwardedBytes)) {
    return answer(shards::NotYet("it is overloaded"));
  }
  auto request = std::make_unique<Request>(this, next_id_++, std::move(message), std::move(answer));
  if (!request->exchange()) return request->answer()(shards::Malformed());
  const uint64_t id = request->id();
  requests_.emplace(id, std::move(request));
}

void ForwardedRequests::Advance() {
  for (Request* request : All()) {
    if (!request->exchange()->needs_advance()) continue;
    request->exchange()->Advance();
    Follow(request);
  }
}

void ForwardedRequests::CheckDeadlines() {
  for (Request* request : All()) {
    request->exchange()->CheckDeadline();
    Follow(request);
  }
}

void ForwardedRequests::Follow(Request* request) {
  ShardedExchange& exchange = *request->exchange();
  if (const std::optional<shards::ShardId> owner = exchange.redirect()) {
    request->answer()(EncodeRedirect(*owner));
  } else if (exchange.response()) {
    request->answer()(EncodeResponse(*exchange.response()));
  } else {
    return;
  }
  requests_.erase(request->id());
}

std::vector<ForwardedRequests::Request*> ForwardedRequests::All() const {
  std::vector<Request*> all;
  all.reserve(requests_.size());
  for (const auto& [id, request] : requests_) all.push_back(request.get());
  return all;
}

}  // namespace metastore::sharding
