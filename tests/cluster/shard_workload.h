// What the clients of the torture test with shards do, and how their replies are judged.
//
// A Window has keys of its own, which all clients use for a second. It is judged some seconds
// later, when its slots have moved again, and is then deleted. So neither the data nor the
// histories grow with the length of a run.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/random.h"
#include "tests/cluster/linearizability.h"
#include "tests/cluster/list_append.h"
#include "tests/cluster/sharded_cluster.h"

namespace metastore::cluster_test {

// The keys of all windows share this many hash tags, whose slots the test keeps moving.
inline constexpr uint64_t kHotTags = 6;
inline std::string HotTag(uint64_t number) { return "{" + std::to_string(number % kHotTags) + "}"; }

// The counts of a whole run. Any thread.
struct Tally {
  using Outcome = ListTransaction::Outcome;

  // What a reply says of its command. An error that a client must never get fails the test.
  Outcome Judge(const Reply& reply, const std::string& command);
  // Fails the test.
  void Anomaly(const std::string& what);

  std::atomic<int64_t> done{0}, refused{0}, unknown{0};
  std::atomic<int64_t> histories{0}, undecided{0}, anomalies{0};
};

class Window {
 public:
  Window(uint64_t number, Tally* tally) : number_(number), tally_(*tally) {}

  // Any thread.
  void Operate(Random* random, ShardClient* client);
  // After the last Operate has returned. It waits for shards that are down.
  void JudgeAndDelete(ShardClient* client);

 private:
  using Outcome = Tally::Outcome;
  enum Use : uint8_t { kRegister, kOnce, kRevision, kLock, kLists, kQueue, kExpiry, kLease };
  static constexpr uint64_t kListCount = 3;

  std::string Key(Use use, uint64_t index = 0) const;
  void Add(const std::string& key, Operation operation);
  void Add(ListTransaction transaction);

  void AcquireLease(ShardClient* client);
  void UseRegister(Random* random, ShardClient* client);
  void UseOnce(Random* random, ShardClient* client);
  // False: there was no answer.
  bool TryOnce(size_t position, ShardClient* client);
  // Adds the command to the key's history, and returns its result if that is a number.
  std::optional<int64_t> Record(const std::string& key, const Command& command,
                                const Operation::Step& step, ShardClient* client);
  void UseRevision(Random* random, ShardClient* client);
  void UseLock(Random* random, ShardClient* client);
  std::vector<ListStep> DrawSteps(Random* random);
  // `replies` are those of the last steps.
  void Conclude(ListTransaction transaction, Outcome outcome, const std::vector<Reply>& replies);
  void UsePipeline(Random* random, ShardClient* client);
  void UseTransaction(Random* random, ShardClient* client);
  void UseScript(Random* random, ShardClient* client);
  void UseQueue(Random* random, ShardClient* client);
  void UseExpiry(ShardClient* client);

  // Repeats a command until it is answered.
  Reply Insist(const std::string& key, const Command& command, ShardClient* client);
  void JudgeHistories(ShardClient* client);
  void JudgeLease(ShardClient* client);
  void JudgeLists(ShardClient* client);
  void JudgeQueue(ShardClient* client);

  const uint64_t number_;
  Tally& tally_;
  std::atomic<int64_t> next_value_{1};
  std::atomic<int64_t> last_fence_{0};
  std::atomic<bool> has_begun_{false};
  std::atomic<int64_t> lease_token_{0};
  std::mutex mutex_;
  std::map<std::string, std::vector<Operation>> histories_;  // by key
  std::vector<ListTransaction> transactions_;
  std::map<std::string, Outcome> pushed_;
  std::multiset<std::string> popped_;
  int64_t unknown_pops_ = 0;
};

}  // namespace metastore::cluster_test
