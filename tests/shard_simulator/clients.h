// Clients: cluster clients of a World, which follow redirects, and the judge of what they see.
//
// They append unique tokens to keys, so that the final values show whether a write was lost or
// repeated, and the lengths whether a read was stale. They also check that fencing tokens and
// revisions grow, and that no expired key returns.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "resp/value.h"
#include "tests/shard_simulator/world.h"

namespace metastore::sharding {

class Clients {
 public:
  using Words = std::vector<std::string>;
  struct Counts {
    uint64_t acknowledged = 0;
    uint64_t unknown = 0;
    uint64_t reads = 0;
    uint64_t redirects = 0;
    uint64_t held = 0;
    uint64_t locks = 0;
    uint64_t expiries = 0;
  };

  // A planted fault: with `ignores_slots`, reads do not check that their shard serves the key.
  Clients(World* world, int count, bool ignores_slots = false);
  // They finish their current operations.
  void Stop() { stopping_ = true; }
  bool stopped() const { return running_ == 0; }
  // From a task, after all faults have ended.
  void Judge();
  const Counts& counts() const { return counts_; }

 private:
  struct Key {
    std::string name;
    int slot = 0;
    shards::ShardId shard = 0;  // where the clients think it is
    size_t length = 0;          // the most that was acknowledged or read
    int64_t revision = 0;       // likewise
    int64_t fencing_token = 0;  // likewise
    std::string filter_item;    // acknowledged
    std::map<std::string, size_t> placed;
    std::string seen;  // the longest value that was read
  };
  enum class Outcome : uint8_t { kRan, kNotRun, kUnknown };

  void RunClient();
  void Append(Key* key);
  void Read(Key* key);
  void ReadRevision(Key* key);
  void TakeLock(Key* key);
  void WatchExpiry(Key* key);
  void AddToFilter(Key* key);
  void JudgeValue(Key* key, const std::string& value);

  // One attempt at one node.
  Outcome Write(Key* key, const Words& words, resp::Value* reply);
  std::optional<resp::Value> Ask(Key* key, const Words& words);
  void Redirect(Key* key, Address from);
  std::string NewToken() { return "<" + std::to_string(next_token_++) + ">"; }

  World& world_;
  const bool ignores_slots_;
  std::vector<Key> keys_;
  std::set<std::string> never_ran_;
  uint64_t next_token_ = 1;
  uint64_t rounds_ = 0;
  int running_ = 0;
  bool stopping_ = false;
  Counts counts_;
};

}  // namespace metastore::sharding
