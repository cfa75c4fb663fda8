// Links: carries this node's messages to other shards (wire.h). One thread serves all connections
// and never waits for one, so a shard that is down or hangs delays no other. Any thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "base/mutex.h"
#include "base/os/sockets.h"
#include "base/os/thread.h"
#include "base/task_pool.h"
#include "features/sharding/node/links/route.h"
#include "machine/shards/published.h"

namespace metastore::sharding {

class Links {
 public:
  Links(const engine::Interest* interest, std::function<client::Endpoint()> defaults,
        decltype(Dialing::make_claim) make_claim = nullptr);
  ~Links();

  // The first call starts the thread. The call is answered unless it times out.
  void Send(std::shared_ptr<LinkCall> call);
  // Fails all calls, including later ones.
  void Stop();

 private:
  void Wake() const;
  void Serve();
  void FollowMap();
  void Dispatch(const std::shared_ptr<LinkCall>& call, int64_t now_ms);
  void AwaitEvents();

  const engine::Interest* const interest_;
  Mutex mutex_;
  bool stopped_ GUARDED_BY(mutex_) = false;
  std::vector<std::shared_ptr<LinkCall>> submitted_ GUARDED_BY(mutex_);
  os::Thread thread_;  // started under the mutex, as wakeup_ is opened
  std::optional<os::Wakeup> wakeup_;

  // The thread's own.
  Dialing dialing_;
  uint64_t map_version_ = 0;
  std::shared_ptr<const shards::ShardMap> map_;
  std::map<shards::ShardId, Route> routes_;
};

}  // namespace metastore::sharding
