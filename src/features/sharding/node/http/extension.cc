#include "features/sharding/node/http/extension.h"

#include "features/sharding/node/http/forwarded_requests.h"
#include "features/sharding/node/http/merged_watchers.h"
#include "features/sharding/node/http/sharded_exchange.h"
#include "features/sharding/node/service.h"
#include "net/io_loop.h"

namespace metastore::sharding {
namespace {

class ShardedHttp final : public MergedWatchers {
 public:
  ShardedHttp(net::IoLoop* loop, net::HttpServer* http)
      : MergedWatchers(loop), forwarded_(loop, http, &calls_) {}

  std::unique_ptr<net::HttpExchange> NewExchange(net::IoLoop* loop, net::HttpServer* http,
                                                 net::HttpCaller* caller) override {
    return std::make_unique<ShardedExchange>(loop, http, caller, &calls_);
  }
  bool IsSplit() override { return calls_.map() != nullptr; }
  size_t requests() const override { return forwarded_.size(); }

  void Run() override {
    forwarded_.Advance();
    MergedWatchers::Run();
  }
  void Tick() override {
    MergedWatchers::Tick();
    forwarded_.CheckDeadlines();
    calls_.Tick();
  }

 private:
  ForwardedRequests forwarded_;
};

}  // namespace

std::unique_ptr<net::HttpExtension> MakeShardedHttp(net::IoLoop* loop, net::HttpServer* http) {
  if (loop->server().Find<Service>() == nullptr) return nullptr;
  return std::make_unique<ShardedHttp>(loop, http);
}

}  // namespace metastore::sharding
