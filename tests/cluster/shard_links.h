// The network between shards. Each node announces a port of this relay as its client port, which is
// where other shards connect. The relay cannot tell who has dialled, so a fault applies to all
// connections that lead to one shard. Bytes that are held back wait, as TCP would send them again.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <list>
#include <string>
#include <thread>
#include <vector>

#include "tests/cluster/harness.h"

namespace metastore::cluster_test {

class ShardLinks {
 public:
  // Before the nodes start.
  explicit ShardLinks(const std::vector<Cluster*>& shards);
  ~ShardLinks();
  ShardLinks(const ShardLinks&) = delete;
  ShardLinks& operator=(const ShardLinks&) = delete;

  // The port on which the node with this announced port listens; 0 if there is none.
  int RealPort(int announced) const;

  void HoldRequests(int shard) { RuleOf(shard).holds_requests = true; }
  void HoldReplies(int shard) { RuleOf(shard).holds_replies = true; }
  void Delay(int shard, Millis delay) { RuleOf(shard).delay_ms = delay.count(); }
  // Closes the connections. What they hold is lost.
  void Reset(int shard) { ++RuleOf(shard).resets; }
  void Heal();

 private:
  struct Rule {
    std::atomic<bool> holds_requests{false};
    std::atomic<bool> holds_replies{false};
    std::atomic<int64_t> delay_ms{0};
    std::atomic<int> resets{0};
  };
  struct Listener {
    FreePort port;
    int real_port = 0;
    int shard = 0;
    int fd = -1;
  };
  // One direction of a connection. It holds one read at a time.
  struct Pipe {
    int from = -1;
    int to = -1;
    std::string bytes = {};
    int64_t due_ms = 0;
  };
  struct Connection {
    int shard = 0;
    int resets = 0;
    Pipe requests, replies;
  };

  Rule& RuleOf(int shard) { return rules_[static_cast<size_t>(shard)]; }
  void Run();
  void Accept(const Listener& listener);
  // False: the connection has ended.
  bool Pump(Connection* connection);

  std::deque<Rule> rules_;
  std::deque<Listener> listeners_;
  std::list<Connection> connections_;
  std::atomic<bool> stop_{false};
  std::thread thread_;
};

}  // namespace metastore::cluster_test
