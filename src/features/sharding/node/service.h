// Service: runs sharding on a node. It gives Ports to the duties while the node leads, and to
// blocking work on behalf of clients, and it answers the messages of other shards. A node without a
// shard map has none of its threads. Any thread, unless a method says otherwise.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "client/endpoint.h"
#include "features/sharding/node/messages.h"
#include "features/sharding/node/port.h"
#include "features/sharding/node/recent_orders.h"
#include "replica/replica.h"

namespace metastore::sharding {

// For work of clients. Messages of other shards have as many threads of their own.
inline constexpr size_t kMaxWorkThreads = 16;

class Service {
 public:
  // Returns one encoded reply. Port::Leads is true until the node stops, also on a follower.
  using Work = std::function<std::string(Port&)>;
  // These two must not block.
  using Done = std::function<void(Result<std::string>)>;
  using Receiver = std::function<void(std::string_view body, Done answer)>;

  struct Options {
    std::function<client::Endpoint()> link_defaults;  // the TLS options, without an address
    std::function<NodeFacts()> facts;
    int64_t log_archive_interval_ms = 0;  // 0: the node does not archive its log
    std::function<std::string(std::string_view cluster)> make_claim = nullptr;  // see claim.h
  };

  // Main thread, before the replica starts. No one else uses `lane`.
  Service(replica::Replica* replica, replica::Lane lane, Options options);
  ~Service();

  // Starts watching for leadership once the shard has a map. Call it now and then while the replica
  // runs, because a map may also arrive through the log or a snapshot.
  void StartIfSharded();
  // Main thread, before the replica stops.
  void Stop();

  // Runs the work on a bounded pool, and answers the ticket of LocalContext::AnswerLater.
  void Run(Work work, replica::Lane lane, uint64_t ticket);
  // The same without an answer. False: too much work is waiting, and this will not run.
  bool Post(std::function<void(Port&)> work);
  // Answers the ticket with the reply to a message (messages.h), as links/wire.h encodes
  // it. The caller has authenticated the sender. I/O role.
  void Receive(std::string_view message, replica::Lane lane, uint64_t ticket);

  RecentOrders recent_orders;

  // Like Port::Call for a message that is not for the log, without a thread that waits. A message
  // that was never sent fails with Code::kBusy. The result abandons the call, at the caller's
  // timeout; `done` may still run afterwards.
  std::function<void()> Call(ShardId to, std::string message, Done done, int64_t expires_ms);
  // Lets an upper tier answer a method. Main thread, before the loops run.
  void SetReceiver(Method method, Receiver receiver);

 private:
  class Parts;
  const std::unique_ptr<Parts> parts_;
};

}  // namespace metastore::sharding
