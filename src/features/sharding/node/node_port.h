// NodePort: the Port of a real node. It belongs to one duty, or to one piece of work.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "base/task_pool.h"
#include "features/sharding/node/links/links.h"
#include "features/sharding/node/port.h"
#include "replica/log_access.h"

namespace metastore::sharding {

// The time in which some Ports may work: a term of leadership, or the life of the node. Any thread.
class Tenure {
 public:
  void End();
  bool has_ended() const { return has_ended_; }
  // False if it has ended, or ends meanwhile.
  bool Sleep(std::chrono::milliseconds time) const;

 private:
  mutable Mutex mutex_;
  mutable CondVar ended_;
  std::atomic<bool> has_ended_{false};
};

// Ends a wait of one Port, or else its next one. Any thread.
class Alarm {
 public:
  void Ring();
  void Await(std::chrono::milliseconds patience);

 private:
  Mutex mutex_;
  CondVar rung_;
  bool has_rung_ GUARDED_BY(mutex_) = false;
};

// How long each shard has lately taken to answer a message for its log. Any thread.
class WriteTimes {
 public:
  void Record(ShardId shard, int64_t ms);
  int64_t Ms(ShardId shard);

 private:
  Mutex mutex_;
  std::map<ShardId, int64_t> ms_ GUARDED_BY(mutex_);
};

// What the Ports of a node share. Any thread.
struct PortBase {
  // Answers a message that is not for the log on a thread of `answering`, and calls `done` there.
  void AnswerLater(std::string message, const std::function<void(Result<std::string>)>& done);

  replica::LogAccess log;
  Links links;
  TaskPool answering;
  std::function<NodeFacts()> facts;
  Tenure life = {};
  std::atomic<uint64_t> ports{0};  // numbers them
  // Shared with the calls in flight.
  std::shared_ptr<WriteTimes> write_times = std::make_shared<WriteTimes>();
};

// The batch for a message of Method::kLog, or why this node does not take it.
Result<replica::BatchBuilder> BatchOf(replica::ItemKind kind, std::string_view request,
                                      const replica::Replica& replica);

class NodePort final : public Port {
 public:
  NodePort(PortBase* base, const Tenure* tenure)
      : base_(base), tenure_(tenure), number_(++base->ports) {}
  ~NodePort() override;

  Result<std::string> Propose(replica::ItemKind kind, std::string_view request) override;
  Result<std::unique_ptr<engine::View>> Read() override;
  void AwaitMembers() override;
  std::unique_ptr<engine::View> Peek() override { return base_->log.replica().NewView(); }
  CallId Send(ShardId to, std::string message) override;
  Result<std::string> Await(CallId call, int64_t timeout_ms) override;
  int64_t RoundMs(ShardId to) override;
  bool MayAwait(CallId call) override;
  bool Leads() override { return !tenure_->has_ended(); }
  bool Sleep(int64_t ms) override { return tenure_->Sleep(std::chrono::milliseconds(ms)); }
  bool AwaitChange(uint64_t seen, int64_t ms) override;
  bool AwaitWake(int64_t ms) override;
  std::function<void()> Waker() override;
  int64_t now_ns() override;
  const engine::Interest& interest() override { return base_->log.replica().interest(); }
  NodeFacts facts() override { return base_->facts(); }

 private:
  // One of the futures is valid.
  struct OpenCall {
    ShardId to = 0;
    int64_t sent_ns = 0;
    replica::LogAccess::Pending applied;
    std::future<Result<std::string>> reply;
    std::shared_ptr<LinkCall> link;  // null if the call is to the own shard
  };

  OpenCall Submit(replica::ItemKind kind, std::string_view request);
  OpenCall SendToOwnShard(std::string message);
  Result<std::string> Finish(OpenCall call, int64_t timeout_ms);
  template <class Future>
  bool Wait(const Future& future, int64_t timeout_ms);

  PortBase* const base_;
  const Tenure* const tenure_;
  const uint64_t number_;
  const std::shared_ptr<Alarm> alarm_ = std::make_shared<Alarm>();  // shared with its wakers
  CallId last_call_ = 0;
  std::map<CallId, OpenCall> calls_;
};

}  // namespace metastore::sharding
