// Ledger: clients for runs in which a shard loses state. They append unique tokens, and note which
// shard took each and when. Every acknowledged token must survive, unless it was excused.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <vector>

#include "tests/shard_simulator/world.h"

namespace metastore::sharding {

class Ledger {
 public:
  static constexpr int64_t kNever = INT64_MAX;
  struct Write {
    size_t key = 0;
    std::string token;
    int slot = 0;
    shards::ShardId shard = 0;
    int64_t sent_ms = 0;
    int64_t acknowledged_ms = kNever;
    bool excused = false;
  };

  explicit Ledger(World* world);
  // From a task. One attempt at one node.
  void Append();
  void Excuse(const std::function<bool(const Write&)>& may_be_lost);
  // When all is settled. Returns how many writes had to survive.
  uint64_t Judge();

 private:
  struct Key {
    std::string name;
    shards::ShardId shard = 0;  // where the clients think it is
  };

  std::string ValueOf(const std::string& key);

  World& world_;
  std::vector<Key> keys_;
  std::list<Write> writes_;
  uint64_t attempts_ = 0;
};

}  // namespace metastore::sharding
