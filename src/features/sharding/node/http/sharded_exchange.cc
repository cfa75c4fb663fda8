#include "features/sharding/node/http/sharded_exchange.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "base/algorithms/crc16.h"
#include "features/changes/node/events.h"
#include "features/sharding/node/http/forwarder.h"
#include "features/sharding/node/http/watch_start.h"
#include "machine/shards/removed_shard.h"
#include "net/io_loop.h"
#include "replica/catch_up.h"
#include "resp/refusal.h"

namespace metastore::sharding {
namespace {

// Its users are no longer kept up to date.
constexpr std::string_view kRemovedShardError = "this node's shard was removed; use another node";

// During an upgrade, a node of 0.8.0 sends this for a password that only it can check.
constexpr std::string_view kByRequirepass = "requirepass";
constexpr std::string_view kByCertificate = "certificate";

// The hash of the client's password, kByCertificate, or nothing if the user needs no password.
std::string CredentialOf(const net::HttpAccess& access) {
  if (access.is_certified) return std::string(kByCertificate);
  return access.user->no_password() ? std::string() : commands::HashPassword(access.password);
}

bool Admits(const commands::User& user, const net::Forwarding& forwarding) {
  return user.id() == forwarding.user_id && user.on() &&
         (user.no_password() || forwarding.credential == kByRequirepass ||
          forwarding.credential == kByCertificate ||
          std::ranges::count(user.password_hashes(), forwarding.credential) > 0);
}

}  // namespace

template <class Value>
std::function<void(Value)> ShardedExchange::AwaitShards(std::function<void(Value)> then) {
  step_ = Step::kAwaitExtension;
  deadline_ms_ = INT64_MAX;
  after_call_ = std::make_shared<std::function<void()>>();
  return [next = std::weak_ptr(after_call_), then = std::move(then)](Value value) {
    const auto waiting = next.lock();
    if (waiting == nullptr) return;
    *waiting = [then, value = std::move(value)]() mutable { then(std::move(value)); };
  };
}

net::HttpAccess ShardedExchange::Access() const {
  if (caller_->forwarding() == nullptr) return net::HttpExchange::Access();
  const net::Forwarding& forwarding = *caller_->forwarding();
  net::HttpAccess access;
  access.user = loop_->server().users()->Find(forwarding.user);
  if (access.user == nullptr || !Admits(*access.user, forwarding)) {
    access.user = nullptr;
    access.refusal =
        net::HttpResponse::Text(401, "the key's shard does not know this user or password");
  }
  return access;
}

void ShardedExchange::LeaveShard(int slot) {
  const shards::ShardMap* const map = calls_->map();
  if (map == nullptr) return net::HttpExchange::LeaveShard(slot);
  CloseSession();
  if (caller_->forwarding() != nullptr) {
    redirect_ = map->OwnerOf(slot).shard;
    return;
  }
  Forward(slot, request_, caller_->body(),
          AwaitShards<net::HttpResponse>(
              [this](net::HttpResponse response) { Finish(std::move(response)); }));
  http_->RunAgain();
}

void ShardedExchange::Forward(int slot, const net::HttpRequest& request, std::string_view body,
                              std::function<void(net::HttpResponse)> done) {
  const shards::ShardMap* const map = calls_->map();
  if (map == nullptr) return net::HttpExchange::Forward(slot, request, body, std::move(done));
  if (shards::IsRemoved(*map, map->own)) {
    return done(net::HttpResponse::Text(503, kRemovedShardError));
  }
  if (!users_were_known_ && max_staleness_ != server::kAnyStaleness) {
    return done(net::HttpResponse::Of(
        replica::WithActualCause(resp::kUsersUnknown, loop_->server().replica())));
  }
  if (!request.is_read() && calls_->WasPausedSince(caller_->connected_ms)) {
    caller_->must_reconnect = true;
    return done(net::HttpResponse::Of(resp::kWasAway));
  }
  const std::string credential = CredentialOf(access_);
  sharding::Forward(
      calls_, slot, request, body,
      {access_.user->name(), access_.user->id(), credential, max_staleness_, event_id_},
      std::move(done));
}

void ShardedExchange::BeginList() {
  if (calls_->map() == nullptr) return net::HttpExchange::BeginList();
  const auto list = [this] {
    const int slot = net::FirstListedSlot(*query_);
    if (calls_->HasSlot(slot)) {
      net::HttpExchange::BeginList();
    } else {
      LeaveShard(slot);
    }
  };
  if (const net::Forwarding* forwarding = caller_->forwarding()) event_id_ = forwarding->event_id;
  if (caller_->forwarding() != nullptr || query_->cursor != 0 || query_->key ||
      net::SlotOfPrefix(query_->prefix)) {
    return list();
  }
  // The position precedes every page, so a watch from it misses no change.
  const auto on_start = [this, list](WatchStart start) {
    if (start.refusal && start.refusal->status != 409) return Finish(std::move(*start.refusal));
    if (!start.refusal) event_id_ = start.position.ToString();
    list();
  };
  ReadState([view = std::shared_ptr(NewView())] { return changes::FindStream(*view).has_value(); },
            [this, list, on_start](bool has_stream) {
              if (!has_stream) return list();
              FindPresent(calls_, std::nullopt, AwaitShards<WatchStart>(on_start));
            });
}

void ShardedExchange::FinishWatch() {
  if (calls_->map() == nullptr) return net::HttpExchange::FinishWatch();
  ReadState([view = std::shared_ptr(NewView()),
             watch = watch_] { return changes::CheckWatchCoverage(*view, watch); },
            [this](std::optional<net::HttpResponse> refusal) {
              if (refusal) {
                Finish(std::move(*refusal));
              } else {
                OpenMergedWatch();
              }
            });
}

void ShardedExchange::OpenMergedWatch() {
  const shards::ShardMap* const map = calls_->map();
  if (map == nullptr || shards::IsRemoved(*map, map->own)) return Finish(503, kRemovedShardError);
  const std::optional<int> slot =
      watch_.is_prefix ? net::SlotOfPrefix(watch_.key) : KeySlot(watch_.key);
  std::optional<WatchPosition> after = WatchPosition::Parse(query_->position);
  if (!after && !query_->position.empty())
    return Finish(400, net::ParseEventId(query_->position).status().message());
  if (query_->after) after = WatchPosition::OfFirstShard(*query_->after);
  if (after && after->slot && after->slot != slot) {
    return Finish(400,
                  "this event ID covers only another slot; use one of a listing of these keys");
  }
  OnWatchStart then = AwaitShards<WatchStart>([this](WatchStart start) {
    if (start.refusal) return Finish(std::move(*start.refusal));
    watch_.position = start.position.ToString();
    AdmitWatcher(changes::EventStreamHead());
  });
  if (after) return CheckResumable(calls_, std::move(*after), std::move(then));
  FindPresent(calls_, slot, std::move(then));
}

net::EventIdFormat ShardedExchange::EventIdsOf(std::optional<int> slot) const {
  const shards::ShardMap* const map = calls_->map();
  if (map == nullptr) return net::HttpExchange::EventIdsOf(slot);
  if (!slot) return [text = event_id_](types::StreamId) { return text; };
  return [slot, own = map->own](types::StreamId id) {
    return WatchPosition{slot, {{own, {id, 0}}}}.ToString();
  };
}

}  // namespace metastore::sharding
