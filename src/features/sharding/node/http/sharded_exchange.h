// ShardedExchange: an HttpExchange that involves other shards where the request needs them.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "features/sharding/node/http/shard_calls.h"
#include "net/http_exchange.h"

namespace metastore::sharding {

class ShardedExchange final : public net::HttpExchange {
 public:
  ShardedExchange(net::IoLoop* loop, net::HttpServer* http, net::HttpCaller* caller,
                  ShardCalls* calls)
      : net::HttpExchange(loop, http, caller), calls_(calls) {}

  // Set instead of the response if the request was forwarded here, and its slot belongs to this
  // other shard.
  std::optional<shards::ShardId> redirect() const { return redirect_; }

 private:
  net::HttpAccess Access() const override;
  bool HasSlot(int slot) override { return calls_->HasSlot(slot); }
  // Forwards the request, or names the owner to the node that forwarded it.
  void LeaveShard(int slot) override;
  void Forward(int slot, const net::HttpRequest& request, std::string_view body,
               std::function<void(net::HttpResponse)> done) override;
  void BeginList() override;
  void FinishWatch() override;
  net::EventIdFormat EventIdsOf(std::optional<int> slot) const override;

  void OpenMergedWatch();
  // Returns a callback that has Advance call `then`, unless the exchange has ended.
  template <class Value>
  std::function<void(Value)> AwaitShards(std::function<void(Value)> then);

  ShardCalls* const calls_;
  std::string event_id_;  // of a listing over several shards
  std::optional<shards::ShardId> redirect_;
};

}  // namespace metastore::sharding
